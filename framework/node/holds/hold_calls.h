// HoldCalls: reaches the EntryHold of every member's replica, over kHoldMethod of shard 0.
#ifndef LOCKSTEP_FRAMEWORK_NODE_HOLDS_HOLD_CALLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_HOLDS_HOLD_CALLS_H_

#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/node/group_client.h"
#include "framework/replica/held_entry.h"

namespace lockstep::replica {

// Of the members that have a replica and have answered.
using EntryViews = std::map<NodeId, EntryView>;

// Answers the other members until it is unwound. `first` is of shard 0.
void ServeHoldCalls(Fiber& fiber, GroupClient& first);

// About one entry. Borrows `first`, which is of shard 0. Methods with a Fiber suspend.
class HoldCalls final {
 public:
  HoldCalls(GroupClient& first, const EntryToken& entry) : first_(first), entry_(entry) {}

  absl::StatusOr<EntryViews> Survey(Fiber& fiber, MonoTime deadline);
  // EntryHold::Decide at the group's leader, for which it waits. Fills in the decision's entry.
  absl::StatusOr<raft::Index> Decide(Fiber& fiber, EntryDecision decision, MonoTime deadline);
  // EntryHold::Retry. Errors as NodeCalls::Call.
  absl::Status Retry(Fiber& fiber, NodeId node, MonoTime deadline);
  // The member's name as of the last Survey, or its id.
  std::string NameOf(NodeId node) const;

 private:
  absl::StatusOr<std::string> Call(Fiber& fiber, NodeId node, char verb,
                                   const std::string& argument, MonoTime deadline);

  GroupClient& first_;
  const EntryToken entry_;
  std::shared_ptr<const MemberList> members_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_HOLDS_HOLD_CALLS_H_
