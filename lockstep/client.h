// Client: calls a service, with failover. A command is carried out once, however often the client
// has to send it.
//
//   lockstep::Client client({.endpoints = {"10.0.0.1:7001", "10.0.0.2:7001"}});
//   absl::StatusOr<Total> total = client.Call(kAdd(request));
#ifndef LOCKSTEP_LOCKSTEP_CLIENT_H_
#define LOCKSTEP_LOCKSTEP_CLIENT_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/runtime/environment.h"
#include "lockstep/method.h"  // IWYU pragma: export

namespace lockstep {

struct CallOptions final {
  std::optional<Duration> timeout{};  // replaces Client::Options::timeout
  // For commands: a later call with the same key gets the first call's answer, also from another
  // process. Up to 256 printable ASCII characters.
  std::string idempotency_key{};
  // For queries: the answer may be this old, which saves a round trip to the leader.
  Duration max_staleness{0};
};

// After DEADLINE_EXCEEDED or UNAVAILABLE, a command may or may not take effect, but at most once.
// Bad options make every call fail with INVALID_ARGUMENT. The client must outlive its calls.
class Client final {
 public:
  struct Options {
    // PEM files, read once. Without `ca_file`, the system's CAs are trusted.
    struct Tls {
      std::string ca_file{};
      std::string cert_file{};
      std::string key_file{};
    };

    // "HOST:PORT" or "http[s]://HOST:PORT", or several with commas. Any member will do.
    std::vector<std::string> endpoints{};
    Duration timeout = Seconds(10);  // of a call with all its attempts
    // The client tries the next node if one is silent or has no quorum for about this long.
    Duration failover_after = Seconds(1);
    std::string token{};  // sent as "authorization: Bearer TOKEN"
    Tls tls{};            // a file here, or an https:// endpoint, turns TLS on
  };

  // For ordinary threads, any number at a time. The client starts threads of its own.
  explicit Client(Options options);
  // For the fibers of `environment`, in a simulation or inside a node.
  Client(runtime::Environment& environment, Options options);
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;
  ~Client();

  // These block. REQUIRES: the first constructor.
  template <typename Response>
  absl::StatusOr<Response> Call(const Request<Response>& request, const CallOptions& options = {}) {
    return Decode<Response>(Send(nullptr, request.is_query, request.bytes, options));
  }
  // For a plain state machine: the bytes that Apply or Query gets and returns.
  absl::StatusOr<std::string> Propose(std::string_view command, const CallOptions& options = {}) {
    return Send(nullptr, false, command, options);
  }
  absl::StatusOr<std::string> Query(std::string_view request, const CallOptions& options = {}) {
    return Send(nullptr, true, request, options);
  }

  // These suspend. REQUIRES: the second constructor.
  template <typename Response>
  absl::StatusOr<Response> Call(Fiber& fiber, const Request<Response>& request,
                                const CallOptions& options = {}) {
    return Decode<Response>(Send(&fiber, request.is_query, request.bytes, options));
  }
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string_view command,
                                      const CallOptions& options = {}) {
    return Send(&fiber, false, command, options);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const CallOptions& options = {}) {
    return Send(&fiber, true, request, options);
  }

 private:
  struct State;

  template <typename Response>
  static absl::StatusOr<Response> Decode(const absl::StatusOr<std::string>& result) {
    if (!result.ok()) return result.status();
    return Request<Response>::Decode(*result);
  }
  absl::StatusOr<std::string> Send(Fiber* fiber, bool is_query, std::string_view bytes,
                                   const CallOptions& options);

  std::unique_ptr<State> state_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_CLIENT_H_
