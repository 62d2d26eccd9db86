// `lockstep entry`: decides about an entry at which a group is held.
#ifndef LOCKSTEP_CLI_ENTRY_COMMAND_H_
#define LOCKSTEP_CLI_ENTRY_COMMAND_H_

#include <vector>

#include "cli/command.h"

namespace lockstep::cli {

std::vector<Command> AddEntryCommands(CLI::App& root);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ENTRY_COMMAND_H_
