// Logins, and the credentials that each one acts with.
#ifndef LOCKSTEP_CLI_CONSOLE_SESSIONS_H_
#define LOCKSTEP_CLI_CONSOLE_SESSIONS_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cli/console/cluster.h"
#include "cli/console/options.h"
#include "net/system_devices.h"

namespace lockstep::console {

struct Session final {
  // "" is the keyspace of the endpoints. Finding another needs root there. Suspends.
  absl::StatusOr<Cluster*> Keyspace(Fiber& fiber, const std::string& name);

  std::string user;
  bool is_owner = false;  // logged in with the link that the console printed
  MonoTime expires;
  std::map<int, std::unique_ptr<Cluster>> by_port_offset;  // only grows; empty without a cluster
};

class Sessions final {
 public:
  // Both are borrowed.
  Sessions(server::CommandLoop& loop, const Options& options)
      : loop_(loop), options_(options), link_token_(NewToken()) {}

  const std::string& link_token() const { return link_token_; }

  // Both return the new session's token, and suspend.
  absl::StatusOr<std::string> LogInWithLink(Fiber& fiber, std::string_view token);
  absl::StatusOr<std::string> LogInWithPassword(Fiber& fiber, const std::string& user,
                                                const std::string& password);
  // Null if the token is unknown or has expired.
  std::shared_ptr<Session> Find(std::string_view token, MonoTime now);
  // Frees their passwords and connections.
  void DropExpired(MonoTime now);

 private:
  std::string NewToken();
  absl::Status AwaitLoginSlot(Fiber& fiber);
  absl::StatusOr<std::string> Add(Session session, MonoTime now);

  server::CommandLoop& loop_;
  const Options& options_;
  net::SystemRandom random_;
  const std::string link_token_;
  // By the token's hash, so that the time of a lookup reveals no token.
  std::map<std::string, std::shared_ptr<Session>> sessions_;
  MonoTime next_login_;
};

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_SESSIONS_H_
