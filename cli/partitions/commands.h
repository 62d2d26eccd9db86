// The commands for keyspaces and partitions.
#ifndef LOCKSTEP_CLI_PARTITIONS_COMMANDS_H_
#define LOCKSTEP_CLI_PARTITIONS_COMMANDS_H_

#include <string>
#include <vector>

#include "cli/command.h"

namespace lockstep::cli {

// `lockstep admin ...`
std::vector<Command> AddAdmin(CLI::App& root);
// The part of AddAdmin that splits, merges and places partitions, below these two commands.
std::vector<Command> AddLayoutCommands(CLI::App& partitions, CLI::App& node);
// Below `admin partitions`.
Command AddPartitionRepair(CLI::App& partitions);
// `lockstep ranges ...`
std::vector<Command> AddRanges(CLI::App& root);
// `lockstep txn begin ...`, below the command `txn` of etcdctl. `environment`: "NAME=value".
std::vector<Command> AddTxnSteps(CLI::App& txn, const std::vector<std::string>& environment);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_COMMANDS_H_
