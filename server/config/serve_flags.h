// ServeFlags: fills tables of settings from the command line, the environment or a file.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_
#define LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/config/config_file.h"
#include "server/config/next_program.h"
#include "server/config/serve_settings.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockstep::server {

// Owned by the command; the app keeps pointers into it.
class ServeFlags final {
 public:
  struct Flag {
    Setting row;
    std::string group{};  // its heading in --help
    bool has_effect = true;
    bool shows_default = true;
    bool overrides_file = false;  // even with FileRule::kReplaces
    std::string typed{};
    std::vector<std::string> typed_list{};
    std::optional<std::string> value{};  // that counts, wherever it stood
    std::string source{};                // where that was; "": on the command line
    CLI::Option* option = nullptr;
    bool is_retyped = false;
  };
  enum class FileRule {
    kReplaces,   // as in etcd: a file replaces flags and variables, and may have unknown keys
    kUnderlies,  // flags and variables override the file
  };

  // Starts with the tables of every server. A flag overrides its variable, which is the prefix and
  // its name in UPPER_SNAKE.
  ServeFlags(std::string variable_prefix, FileRule file_rule);
  ServeFlags(const ServeFlags&) = delete;
  ServeFlags& operator=(const ServeFlags&) = delete;

  // Call these three before AddTo. The variables must outlive Resolve.
  void Add(const std::string& group, const std::vector<Setting>& table);
  // Another name for a flag, which --help leaves out.
  void AddAlias(const std::string& alias, std::string_view name);
  // Unless a table has claimed the name, accepts it and reports that it has no effect.
  void Accept(const std::string& name, bool is_switch);
  // Null if there is none.
  Flag* Find(std::string_view name);
  void AddTo(CLI::App& app);
  // In place of AddTo and parsing: takes the command line that `parsed` has got. For a replaced
  // program, no key of the file is refused as unknown.
  void Retype(const ServeFlags& parsed, NextProgram next);
  // After parsing: sets the variables and runs the checks. INVALID_ARGUMENT names what is wrong.
  absl::Status Resolve(const std::vector<std::string>& environment, const HostInputs& host = {});
  ServeSettings& settings() { return settings_; }

 private:
  std::string VariableOf(const std::string& flag) const;
  absl::Status Set(Flag& flag, const std::string& value, const std::string& source);
  absl::Status ReadEnvironment(const std::vector<std::string>& environment);
  absl::Status ReadConfigFile(const HostInputs& host);
  absl::Status NoteUnknown(const FlagValue& value);
  void Settle();

  const std::string variable_prefix_;
  const FileRule file_rule_;
  bool knows_all_keys_ = true;
  ServeSettings settings_;
  // The variables of the flags without effect.
  bool unused_switch_ = false;
  std::string unused_text_;
  std::vector<Flag> flags_;
};

// INVALID_ARGUMENT that begins with `source`, unless that is empty.
absl::Status BadFlag(const std::string& source, const std::string& text);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVE_FLAGS_H_
