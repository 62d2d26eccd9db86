// ServeFlags: the flags of `lockstep serve`, from the command line, the environment or a file.
//
// Names, defaults, values and precedence are etcd's: a flag beats its variable ETCD_UPPER_SNAKE,
// and a configuration file replaces both. What etcd 3.4 to 3.6 starts with is accepted; only what
// would be relied on and is not there is refused.
#ifndef LOCKSTEP_CLI_SERVE_FLAGS_H_
#define LOCKSTEP_CLI_SERVE_FLAGS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "framework/node/config/node_config.h"
#include "kv/kv_settings.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockstep::cli {

struct ServeSettings final {
  replica::NodeSettings node;
  kv::KvSettings kv;
  std::string data_dir;   // "": NAME.lockstep
  std::string wal_dir;    // "": in data_dir
  std::string join;       // client URLs, separated by commas
  std::string join_user;  // NAME:PASSWORD
  std::string log_level = "info";
  std::string log_outputs;  // "": standard error
  std::string logger = "zap";
  std::string config_file;
  bool force_new_cluster = false;
  bool check_config = false;
  // What was given and has no effect here: for one line of the log.
  std::vector<std::string> ignored;
  // Why these flags cannot start a member without data. A member with data ignores it.
  absl::Status bootstrap_error{};
};

// One line of a configuration file, or one variable.
struct FlagValue final {
  std::string name;
  std::string value;
  std::string source;  // "line 3 of node.yml", for messages
};

// Owned by the command; the app keeps pointers into it.
class ServeFlags final {
 public:
  ServeFlags();
  ServeFlags(const ServeFlags&) = delete;
  ServeFlags& operator=(const ServeFlags&) = delete;

  void AddTo(CLI::App& app);
  // After the command line was parsed. INVALID_ARGUMENT names what is wrong.
  absl::Status Resolve(const std::vector<std::string>& environment);
  const ServeSettings& settings() const { return settings_; }

 private:
  struct NoEffect {};  // etcd_flags.h
  using Target = std::variant<std::string*, int64_t*, bool*, Duration*, NoEffect>;
  struct Flag {
    std::string name;
    Target target;
    bool is_switch = false;  // may be given without a value
    std::string help{};
    std::string typed{};
    std::optional<std::string> value{};  // that counts, wherever it stood
    std::string source{};                // where that was; "": on the command line
    CLI::Option* option = nullptr;
  };

  void AddNodeFlags();
  void AddTlsFlags();
  Flag* Find(std::string_view name);
  absl::Status Set(Flag& flag, const std::string& value, const std::string& source);
  absl::Status ReadEnvironment(const std::vector<std::string>& environment);
  absl::Status ReadConfigFile();
  absl::Status NoteUnknown(const FlagValue& value);
  absl::Status ApplyFeatureGates();
  absl::Status Settle();

  ServeSettings settings_;
  bool is_debug_ = false;
  std::string feature_gates_;
  bool has_hash_check_ = false;
  // etcd hashes at each compaction, which Kubernetes asks for every 5 minutes.
  std::string hash_check_time_ = "5m";
  std::vector<Flag> flags_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_FLAGS_H_
