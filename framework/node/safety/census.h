// Census: which members have a current copy of each group, and what is therefore safe.
// Values and pure functions.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_CENSUS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_CENSUS_H_

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "framework/members/member_list.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// Where a group is meant to be.
struct GroupPlan final {
  GroupId group;
  std::string name;               // shown without a login, so it has no keys
  std::vector<NodeId> voters{};   // sorted; empty: the group follows the member list
  std::vector<NodeId> serving{};  // sorted; the voters before a move that is under way
  size_t copies = 0;              // how many voters it should have, if `voters` is set
  // For the advice after a lost quorum, as in health::Report::Group.
  std::string noun{};
  std::string rebuild_command{};
};

struct GroupCopies final {
  GroupPlan plan;
  raft::Configuration configuration{};  // the newest that was reported
  // These have applied all that was committed when the census began, and can read their state.
  std::set<NodeId> current{};
  std::set<NodeId> diverged{};  // voters or learners; they are not current
  bool has_committed = false;   // only if the census has tried it
  // Those of `current` that have the log, but have stopped at an entry that crashed them.
  std::set<NodeId> held{};
};

struct Census final {
  MemberList list;
  std::vector<GroupCopies> groups;
};

// One sentence for each group that is in the way. Empty: it is safe.
using Risks = std::vector<std::string>;

// Whether each group of `node` keeps a quorum of current copies if the node stops or loses its
// disk. Held copies count only if no other is current, so that a corrected program can roll out.
Risks RisksOfStopping(const Census& census, NodeId node);

// Whether each group of `nodes` can drop them, and then has a quorum of current copies.
// `hands_over`: the nodes will run until they have left, so a healthy group may still depend on
// them.
Risks RisksOfRemoving(const Census& census, const std::set<NodeId>& nodes, bool hands_over);

// The groups that have fewer current voters than they should. Held copies do not count.
Risks MissingCopies(const Census& census);

// The sentence of MissingCopies, or nothing. Held copies count, because `doctor` reports holds.
std::string DescribeMissingCopies(const MemberList& list, const GroupCopies& group);

// The groups that `self`, a voter of the first group, has to wait for before it is ready.
// `is_new`: it has started for the first time.
Risks AwaitedCopies(const Census& census, NodeId self, bool is_new);

// The first few risks on one line.
std::string Summarize(const Risks& risks);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_CENSUS_H_
