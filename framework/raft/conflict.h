// Messages that contradict what a replica knows to be committed.
//
// Raft rules them out, and the core aborts on them, but a peer whose disk has lost acknowledged
// data can cause one. So the driver asks here before it passes a message to the core.
#ifndef LOCKSTEP_FRAMEWORK_RAFT_CONFLICT_H_
#define LOCKSTEP_FRAMEWORK_RAFT_CONFLICT_H_

#include <optional>
#include <span>

#include "framework/raft/raft.h"

namespace lockstep::raft {

struct Conflict final {
  Index index;  // the logs differ here or earlier
  // Both sides have committed their entry, or both lead the same term. Otherwise the sender may
  // only be a deposed leader, and it is enough to drop the message.
  bool is_proven = false;
};

struct EntryId final {
  Index index;
  Term term;
};

// `applied_before`: an earlier process applied the log up to here. The core may not know that,
// because the commit index is not durable.
// `covered`: for a snapshot, any of the entries that it stands for.
std::optional<Conflict> FindConflict(const Raft& raft, const Message& message, Index applied_before,
                                     std::span<const EntryId> covered = {});

}  // namespace lockstep::raft

#endif  // LOCKSTEP_FRAMEWORK_RAFT_CONFLICT_H_
