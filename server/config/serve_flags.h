// ServeFlags: the flags of every node, from the command line, the environment or a file.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_
#define LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/node/config/node_config.h"
#include "lockstep/serve.h"
#include "server/config/config_file.h"
#include "server/config/telemetry_settings.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockstep::server {

struct BackupSettings final {
  std::vector<std::string> targets;
  std::vector<std::string> schedules;
  std::string key_file;
  bool is_unencrypted = false;
};

struct ServeSettings final {
  replica::NodeSettings node;
  std::string data_dir;   // "": NAME.lockstep
  std::string wal_dir;    // "": in data_dir
  std::string join;       // client URLs, separated by commas
  std::string join_user;  // NAME:PASSWORD
  std::string discovery_srv;
  std::string discovery_srv_name;
  std::string log_level = "info";
  std::string log_outputs;  // "": standard error
  std::string logger = "zap";
  std::string log_format;  // "": auto
  TelemetrySettings telemetry;
  std::string client_threads = "auto";
  std::string config_file;
  std::string memory_limit;  // "": auto
  bool force_new_cluster = false;
  bool hold_outbox = false;  // at a restore or with force_new_cluster
  bool check_config = false;
  BackupSettings backups;
  std::vector<std::string> skip_entries;
  std::optional<Duration> divergence_check_interval;  // overrides the service's
  int64_t fiber_stack_bytes = 0;                      // overrides the service's, unless it is 0
  // What was given and has no effect here: for one line of the log.
  std::vector<std::string> ignored;
  // Why these flags cannot start a member without data. A member with data ignores it.
  absl::Status bootstrap_error{};
  std::vector<std::string> accepted_replays;
};

// Owned by the command; the app keeps pointers into it.
class ServeFlags final {
 public:
  using Target = decltype(ServeOptions::Flag::value);
  struct Flag {
    std::string name;
    std::optional<Target> target;  // none: it is accepted and has no effect
    bool is_switch = false;        // may be given without a value
    std::string help{};            // "": --help leaves it out
    std::string group = "Node";
    std::string typed{};
    std::vector<std::string> typed_list{};
    std::optional<std::string> value{};  // that counts, wherever it stood
    std::string source{};                // where that was; "": on the command line
    CLI::Option* option = nullptr;
  };
  enum class FileRule {
    kReplaces,   // as in etcd: a file replaces flags and variables, and may have unknown keys
    kUnderlies,  // flags and variables override the file
  };

  // A flag overrides its variable, which is the prefix and its name in UPPER_SNAKE.
  ServeFlags(std::string variable_prefix, FileRule file_rule);
  ServeFlags(const ServeFlags&) = delete;
  ServeFlags& operator=(const ServeFlags&) = delete;

  // Call it before AddTo. --help lists the flags in front of `before`, or else last.
  void Add(const std::vector<Flag>& flags, std::string_view before = "");
  // Null if there is none.
  Flag* Find(std::string_view name);
  void AddTo(CLI::App& app);
  // After the command line was parsed. INVALID_ARGUMENT names what is wrong.
  absl::Status Resolve(const std::vector<std::string>& environment);
  ServeSettings& settings() { return settings_; }

 private:
  void AddNodeFlags();
  void AddTlsFlags();
  void AddBackupFlags();
  std::string VariableOf(const std::string& flag) const;
  absl::Status Set(Flag& flag, const std::string& value, const std::string& source);
  absl::Status ReadEnvironment(const std::vector<std::string>& environment);
  absl::Status ReadConfigFile();
  absl::Status NoteUnknown(const FlagValue& value);
  void Settle();

  const std::string variable_prefix_;
  const FileRule file_rule_;
  ServeSettings settings_;
  bool is_debug_ = false;
  Duration divergence_check_interval_{};
  std::vector<Flag> flags_;
};

// INVALID_ARGUMENT that begins with `source`, unless that is empty.
absl::Status BadFlag(const std::string& source, const std::string& text);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_
