// `lockstep service` and `lockstep outbox`: the administration of a typed service.
#ifndef LOCKSTEP_CLI_SERVICE_COMMAND_H_
#define LOCKSTEP_CLI_SERVICE_COMMAND_H_

#include <vector>

#include "cli/command.h"

namespace lockstep::cli {

std::vector<Command> AddServiceCommands(CLI::App& root);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVICE_COMMAND_H_
