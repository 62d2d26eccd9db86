// The log tail: the entries of a group that follow its stored state.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_LOG_TAIL_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_LOG_TAIL_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/state_machine.h"
#include "framework/members/member_list.h"
#include "framework/raft/entry.h"
#include "framework/replica/replica.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// Returns the last entry that the rows reflect; its index is 0 if there is none. Suspends.
absl::StatusOr<raft::SnapshotMeta> ReadApplied(Fiber& fiber, machine::GroupStore& rows);

// Applies the tail's member changes to `list`. `configuration` is the one before the tail.
void ApplyMemberChanges(const std::vector<raft::Entry>& tail, raft::Configuration configuration,
                        MemberList& list);

// Returns an entry that has the same effect on the state machine and on client sessions, and none
// on the members.
raft::Entry WithoutMemberChange(raft::Entry entry);

// Drops the entries after `last`. A skip among them still holds for the entry that it names, so
// the tail may go on with entries that do not reach the state machine.
void CutLogTail(std::vector<raft::Entry>& tail, raft::Index last);

// Applies the tail to the rows as a replica would, so a retried command takes effect once.
// Suspends. REQUIRES: the rows have an applied index, and the tail follows it.
absl::Status ApplyLogTail(Fiber& fiber, runtime::Environment& environment, GroupId group,
                          machine::GroupStore& rows, machine::StateMachine& machine,
                          std::vector<raft::Entry> tail,
                          const std::vector<std::string>& skip_entries = {},
                          const ReplayOptions& replay = {});

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_LOG_TAIL_H_
