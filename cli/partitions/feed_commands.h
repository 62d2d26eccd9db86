// `lockstep ranges changes`, `hold`, `backup`, `verify` and `restore`.
#ifndef LOCKSTEP_CLI_PARTITIONS_FEED_COMMANDS_H_
#define LOCKSTEP_CLI_PARTITIONS_FEED_COMMANDS_H_

#include <vector>

#include "cli/command.h"

namespace lockstep::cli {

void AddFeedCommands(CLI::App& ranges, std::vector<Command>& commands);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_FEED_COMMANDS_H_
