// The settings of `lockstep ui`.
#ifndef LOCKSTEP_CLI_CONSOLE_OPTIONS_H_
#define LOCKSTEP_CLI_CONSOLE_OPTIONS_H_

#include <string>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "server/admin/client.h"

namespace lockstep::docs {
class BlockingStore;
}

namespace lockstep::console {

struct Options final {
  std::string listen = "127.0.0.1:2370";
  std::string certificate_file;
  std::string key_file;
  Duration session_ttl{};
  bool is_read_only = false;

  bool has_cluster = true;
  server::ClientOptions client;  // with the credentials of the user that started the console
  // The client certificate for sessions that log in with a password.
  std::string login_certificate_file;
  std::string login_key_file;

  docs::BlockingStore* store = nullptr;  // borrowed
  std::string collection = "memories";

  // A console with TLS serves other machines, and accepts only passwords.
  bool is_shared() const { return !certificate_file.empty(); }
  absl::Status CheckWritable() const {
    return is_read_only ? absl::FailedPreconditionError("the console was started with --read-only")
                        : absl::OkStatus();
  }
};

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_OPTIONS_H_
