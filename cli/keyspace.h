// --keyspace: which keyspace a command works on.
#ifndef LOCKSTEP_CLI_KEYSPACE_H_
#define LOCKSTEP_CLI_KEYSPACE_H_

#include <string>

#include "cli/client_command.h"

namespace lockstep::cli {

inline constexpr char kPartitionsKeyspace[] = "partitions";

// It is a connection option, so LOCKSTEP_KEYSPACE and the configuration file set it too. `keyspace`
// stays empty if nothing does. `by_default` is for the help.
void AddKeyspaceFlag(CLI::App& app, std::string& keyspace, const char* by_default = "main");

// Changes `options` from the endpoints of main to those of an etcd keyspace, and refuses the
// partitions. Returns kExitOk, or prints the error as `what` and returns its exit code. Blocks.
int EnterEtcdKeyspace(const std::string& what, const std::string& keyspace, ClientOptions& options);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_KEYSPACE_H_
