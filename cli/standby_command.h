// `lockstep standby`: shows and promotes the members that run with --standby-of.
#ifndef LOCKSTEP_CLI_STANDBY_COMMAND_H_
#define LOCKSTEP_CLI_STANDBY_COMMAND_H_

#include <vector>

#include "cli/command.h"

namespace lockstep::cli {

std::vector<Command> AddStandby(CLI::App& root);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_STANDBY_COMMAND_H_
