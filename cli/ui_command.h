// lockstep ui: the web console.
#ifndef LOCKSTEP_CLI_UI_COMMAND_H_
#define LOCKSTEP_CLI_UI_COMMAND_H_

#include "cli/command.h"

namespace lockstep::cli {

Command AddUi(CLI::App& root);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_UI_COMMAND_H_
