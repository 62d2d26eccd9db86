// Client: calls to a cluster, for the commands that talk to one.
#ifndef LOCKSTEP_SERVER_ADMIN_CLIENT_H_
#define LOCKSTEP_SERVER_ADMIN_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/connection.h"
#include "server/admin/command_loop.h"

namespace google::protobuf {
class MessageLite;
}

namespace lockstep::server {

// As typed; the names and meanings are those of etcdctl's flags.
struct ClientOptions final {
  std::vector<std::string> endpoints = {"127.0.0.1:2379"};
  std::string discovery_domain;  // its SRV records name the endpoints instead
  std::string discovery_service;
  bool trusts_plain_records = true;  // also those that lead to endpoints without TLS
  std::string dial_timeout = "2s";
  std::string command_timeout = "5s";
  std::string keepalive_time = "10s";
  std::string keepalive_timeout = "6s";
  int64_t request_bytes_max = 0;  // 0: as much as the servers take
  int64_t answer_bytes_max = 0;   // 0: 2 GiB, which is more than any server sends
  std::string user;               // NAME or NAME:PASSWORD; "": nobody logs in
  std::string password;
  std::string token_file;   // has the admin token
  std::string token;        // read from token_file, if that is set
  std::string config_file;  // read by ClientSettings
  bool is_debug = false;
  bool names_endpoints = true;    // in what went wrong
  std::string trusted_file;       // --cacert; "": the system's
  std::string peer_trusted_file;  // trusted beside the system's
  std::string certificate_file;   // --cert
  std::string key_file;           // --key
  bool skips_verification = false;
  bool is_plain = true;  // --insecure-transport: no TLS unless something else asks for it
  // Called after each unary call, if set.
  std::function<void(const std::string& endpoint, std::string_view method, const edge::GrpcResult&)>
      on_call;

  bool has_tls() const {
    return !is_plain || !trusted_file.empty() || !certificate_file.empty() || skips_verification;
  }
};

// "5s", "500ms"; a number alone is seconds. INVALID_ARGUMENT names the flag.
absl::StatusOr<Duration> ParseTimeout(const std::string& flag, const std::string& text);

// A connection as command-line flags describe it.
//
// etcd's Status, MemberList and MoveLeader work with every service: where a server lacks them, the
// client calls those of framework/node/admin_service.h, over HTTP/1.1 if necessary.
class Client final : public client::Connection {
 public:
  // INVALID_ARGUMENT: the options make no sense; nothing was asked. The loop outlives the client.
  // Suspends.
  static absl::StatusOr<std::unique_ptr<Client>> Open(Fiber& fiber, CommandLoop& loop,
                                                      const ClientOptions& options);

  // Has as much time as --command-timeout says. Suspends.
  Answer Ask(Fiber& fiber, std::string_view method, const google::protobuf::MessageLite& request,
             Retry retry);

  // The same with a request in bytes, until `deadline`.
  Answer AskAll(Fiber& fiber, std::string_view method, const std::string& request, Retry retry,
                MonoTime deadline);
  // Asks this endpoint alone, within the time of all calls. Suspends.
  edge::GrpcResult AskOne(Fiber& fiber, size_t at, std::string_view method,
                          const std::string& request) {
    return endpoint(at).Call(fiber, method, request, deadline_);
  }
  // How an endpoint is dialed for HTTP/1.1.
  struct HttpRoute final {
    std::unique_ptr<edge::TlsNetwork> tls;
    runtime::Network* network = nullptr;  // `tls`, or the loop's
    runtime::Address address;
  };
  // Suspends.
  absl::StatusOr<HttpRoute> RouteOfHttp(Fiber& fiber, const client::Target& target);
  // GET over HTTP/1.1, from the same port. Anything but 200 is an error. Suspends.
  absl::StatusOr<std::string> GetPage(Fiber& fiber, size_t at, const std::string& path);

  CommandLoop& loop() { return loop_; }
  fiber::Scheduler& scheduler() { return loop_.devices().scheduler; }
  const std::vector<std::string>& endpoints() const { return options_.endpoints; }
  const ClientOptions& options() const { return options_; }
  Duration command_timeout() const { return command_timeout_; }
  // When --command-timeout ends the whole command.
  MonoTime deadline() const { return deadline_; }

 private:
  Client(CommandLoop& loop, const ClientOptions& options, client::Settings resolved,
         Duration command_timeout);
  std::shared_ptr<client::Endpoint> MakeEndpoint(fiber::Scheduler& scheduler,
                                                 runtime::Network& network,
                                                 const client::Target& target) override;

  CommandLoop& loop_;
  const ClientOptions options_;
  const Duration command_timeout_;
  const MonoTime deadline_;
};

// Runs `work` on an event loop of this thread. INVALID_ARGUMENT: bad options; it did not run.
// Blocks.
absl::Status RunWithClient(const ClientOptions& options, Interrupts interrupts,
                           const std::function<void(Fiber&, Client&)>& work);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_CLIENT_H_
