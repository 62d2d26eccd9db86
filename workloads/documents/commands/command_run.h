// One client sends every command and MCP tool to a store whose power fails after durable writes.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_COMMAND_RUN_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_COMMAND_RUN_H_

#include "sim/scenario/stage.h"

namespace lockstep::docs::queries {

sim::RunOptions CommandRun();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_COMMAND_RUN_H_
