// The commands of etcdctl. `root` is the program, `lockstep` or `etcdctl`; `manner` says which, and
// outlives the commands.
#ifndef LOCKSTEP_CLI_ETCDCTL_COMMANDS_H_
#define LOCKSTEP_CLI_ETCDCTL_COMMANDS_H_

#include <vector>

#include "cli/command.h"

namespace CLI {
class App;
}

namespace lockstep::cli {

struct Manner;

// All whose names `lockstep` has for nothing else.
std::vector<Command> AddEtcdctl(CLI::App& root, const Manner& manner);
// range, delete and batch, which etcdctl lacks.
std::vector<Command> AddMoreKeyCommands(CLI::App& root, const Manner& manner);
// Lockstep's forms of get, put, del, txn, member, move-leader and endpoint status.
std::vector<Command> AddKv(CLI::App& root, const Manner& manner);
std::vector<Command> AddMember(CLI::App& root, const Manner& manner);
Command AddLeader(CLI::App& root, const Manner& manner);
Command AddStatus(CLI::App& root, const Manner& manner);

// get, put, del, txn, compaction
std::vector<Command> AddKeyCommands(CLI::App& root, const Manner& manner);
// watch
std::vector<Command> AddWatchCommand(CLI::App& root, const Manner& manner);
// lease ...
std::vector<Command> AddLeaseCommands(CLI::App& root, const Manner& manner);
// lock, elect
std::vector<Command> AddLockCommands(CLI::App& root, const Manner& manner);
// auth ..., user ..., role ...
std::vector<Command> AddAuthCommands(CLI::App& root, const Manner& manner);

// endpoint ..., defrag, move-leader
std::vector<Command> AddEndpointCommands(CLI::App& root, const Manner& manner);
// alarm ..., downgrade ...
std::vector<Command> AddClusterCommands(CLI::App& root, const Manner& manner);
// member ...: for etcdctl alone, as `lockstep member` answers in its own way
std::vector<Command> AddMemberCommands(CLI::App& root, const Manner& manner);

// make-mirror
std::vector<Command> AddMirrorCommand(CLI::App& root, const Manner& manner);
// perf, datascale: below `check`, which both programs have
std::vector<Command> AddCheckCommands(CLI::App& group, const Manner& manner);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_COMMANDS_H_
