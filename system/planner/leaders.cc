// Preferred leaders. A change for balance lowers the sum of the squares of what each node leads.
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "system/planner/rules.h"

namespace lockstep::system::planner {
namespace {

// Per call and new leader, since each transfer pauses a partition briefly.
constexpr size_t kTransfersMax = 8;

// Empty if the leader should stay. One that is merely silent does: Raft elects another meanwhile.
std::string TransferReason(const Draft& draft, const Part& part, const Host* from, const Host* to) {
  if (draft.IsFullyReplicated() && part.given->leader != NodeId()) {
    return absl::StrCat("all ", draft.staying,
                        " nodes have every partition, so leaders gather at the timestamp oracle");
  }
  if (to == nullptr) return "";
  if (from == nullptr || !from->Stays()) {
    return absl::StrCat("it has no usable preferred leader, and ", to->name,
                        " leads the least load");
  }
  if (!part.given->is_measured || !from->IsKnown() || !to->IsKnown()) return "";
  if (CertainGap(from->led - part.LeaderWeight(), to->led) <= 0) return "";
  return absl::StrCat(to->name, " leads ", 100 * to->led / from->led, " % of the load that ",
                      from->name, " leads");
}

}  // namespace

void PlanLeaders(Draft& draft) {
  std::map<NodeId, size_t> transfers;
  for (Part& part : draft.parts) {
    if (!part.IsIdle()) continue;
    Host* from = draft.LeaderOf(part);
    Host* to = draft.BestLeader(part.hosts);
    std::string reason = TransferReason(draft, part, from, to);
    const NodeId leader = to == nullptr ? NodeId() : to->id;
    if (reason.empty() || ++transfers[leader] > kTransfersMax) continue;
    if (from != nullptr) from->led -= part.LeaderWeight();
    if (to != nullptr) to->led += part.LeaderWeight();
    part.is_taken = true;
    draft.plan.steps.push_back({.kind = Step::Kind::kLead,
                                .group = part.given->group,
                                .leader = leader,
                                .reason = std::move(reason)});
  }
}

}  // namespace lockstep::system::planner
