// LogOutputs: where the lines of a node's log go: --log-outputs.
#ifndef LOCKSTEP_SERVER_CONFIG_LOG_OUTPUTS_H_
#define LOCKSTEP_SERVER_CONFIG_LOG_OUTPUTS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "net/log_relay.h"
#include "net/unique_fd.h"

namespace lockstep::server {

// What etcd calls standard error: "default", "stderr" and "systemd/journal" (whose lines systemd
// takes from there).
inline constexpr char kStandardError[] = "stderr";
inline constexpr char kStandardOutput[] = "stdout";

// As typed, separated by commas; nothing stands for standard error. Each output is there once:
// kStandardError, kStandardOutput or the path of a file. INVALID_ARGUMENT: one that is neither.
absl::StatusOr<std::vector<std::string>> ParseLogOutputs(absl::string_view text);

// The files are open as long as this lives.
class LogOutputs final {
 public:
  // `names` are of ParseLogOutputs. A file is made if it is not there, and lines are added to its
  // end, so that others may cut or read it meanwhile. Fails with the file's name. Blocks.
  static absl::StatusOr<LogOutputs> OpenBlocking(const std::vector<std::string>& names);

  const std::vector<int>& descriptors() const { return descriptors_; }
  // Those of them that lead to a terminal.
  const std::vector<int>& terminals() const { return terminals_; }

 private:
  LogOutputs() = default;

  std::vector<net::UniqueFd> files_;
  std::vector<std::unique_ptr<net::LogRelay>> relays_;
  std::vector<int> descriptors_;
  std::vector<int> terminals_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_LOG_OUTPUTS_H_
