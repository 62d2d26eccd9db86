// lockstep top: who causes the load.
#ifndef LOCKSTEP_CLI_TOP_COMMAND_H_
#define LOCKSTEP_CLI_TOP_COMMAND_H_

#include "cli/command.h"

namespace lockstep::cli {

Command AddTop(CLI::App& root);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_TOP_COMMAND_H_
