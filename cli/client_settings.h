// Where commands that talk to nodes find what their command lines leave out.
#ifndef LOCKSTEP_CLI_CLIENT_SETTINGS_H_
#define LOCKSTEP_CLI_CLIENT_SETTINGS_H_

#include <string>
#include <vector>

#include "framework/arguments/arguments.h"

namespace CLI {
class App;
}

namespace lockstep::cli {

// The group of the options that these places may set. The help lists them under this name.
inline constexpr char kConnectionOptions[] = "Connection";

// For an option NAME, the first that there is of: the variable LOCKSTEP_NAME, the variable
// ETCDCTL_NAME, the line `NAME: value` of a file. The file is --config, LOCKSTEP_CONFIG, or
// lockstep/config.yaml where the user's configuration is, if that exists. Empty variables are not
// there. `root` has all commands: a name in the file that none of them knows is an error.
// `environment`: "NAME=value", the process's.
Settings ClientSettings(CLI::App& root, const std::vector<std::string>& environment);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_CLIENT_SETTINGS_H_
