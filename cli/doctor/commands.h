// The commands that read the members' reports.
#ifndef LOCKSTEP_CLI_DOCTOR_COMMANDS_H_
#define LOCKSTEP_CLI_DOCTOR_COMMANDS_H_

#include <vector>

#include "cli/command.h"

namespace lockstep::cli::doctor {

Command AddDoctor(CLI::App& root);
std::vector<Command> AddBackupSchedule(CLI::App& backup);

}  // namespace lockstep::cli::doctor

#endif  // LOCKSTEP_CLI_DOCTOR_COMMANDS_H_
