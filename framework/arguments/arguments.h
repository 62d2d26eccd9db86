// Command lines as Go's programs read theirs (etcd's by `flag`, etcdctl's by `pflag`), on CLI11.
//
//   --name VALUE  --name=VALUE  --name=      one value, which may be empty or begin with a dash
//   --switch  --switch=true                  a switch never takes the next word
//   -w VALUE  -wVALUE  -w=VALUE  -name ...   one dash does for long names, too
//   --                                       what follows are words, whatever they look like
//
// What follows `--` is another program's command line for a command with an option kBehindDashes,
// which then has those words. A command with both words of its own and commands below it enters one
// of these only if it is the first word.
//
// CLI11 by itself takes the next word as the value of `--name=`, goes on taking words for an option
// that is a list, and splits `[a,b]` at its commas: all in silence. So every word is checked and
// marked here before CLI11 sees it, and CLI11 declares, converts, requires and helps.
#ifndef LOCKSTEP_FRAMEWORK_ARGUMENTS_ARGUMENTS_H_
#define LOCKSTEP_FRAMEWORK_ARGUMENTS_ARGUMENTS_H_

#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockstep::cli {

inline constexpr char kBehindDashes[] = "--behind-dashes";

// What an option is where the command line leaves it out.
struct Setting final {
  std::string value;
  std::string source;  // a variable's name, or a place in a file: errors name it
};
// Asked for each option of the command that was not typed; nothing: it keeps its default. `typed`
// has the values that were, by long name without dashes.
using Settings = std::function<absl::StatusOr<std::optional<Setting>>(
    const CLI::Option& option, const std::map<std::string, std::string>& typed)>;

// Parses what follows the program's name, once for an `app`. Nothing: go on with what the options
// hold now. Otherwise everything is said (help to standard output, an error as a line on standard
// error), and the process ends with this code: 0, or 2 for a command line that makes no sense.
std::optional<int> ParseArguments(CLI::App& app, const std::vector<std::string>& words,
                                  const Settings& settings = {});
// The same, said elsewhere.
std::optional<int> ParseArguments(CLI::App& app, const std::vector<std::string>& words,
                                  std::ostream& output, std::ostream& errors,
                                  const Settings& settings = {});

}  // namespace lockstep::cli

#endif  // LOCKSTEP_FRAMEWORK_ARGUMENTS_ARGUMENTS_H_
