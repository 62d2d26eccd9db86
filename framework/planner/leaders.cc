// Preferred leaders. A change for balance lowers the sum of the squares of what each node leads.
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/planner/rules.h"

namespace lockstep::planner {
namespace {

// Per call and new leader, since each transfer pauses a partition briefly.
constexpr size_t kTransfersMax = 8;

// Partitions that have the same replicas, and are to have one leader.
using Bundle = std::vector<Part*>;

std::vector<Bundle> Bundles(Draft& draft) {
  std::vector<Bundle> bundles;
  std::map<HostSet, size_t> places;
  for (Part& part : draft.parts) {
    if (!part.IsIdle()) continue;
    const size_t place = draft.policy.gathers_leaders
                             ? places.try_emplace(part.hosts, bundles.size()).first->second
                             : bundles.size();
    if (place == bundles.size()) bundles.emplace_back();
    bundles[place].push_back(&part);
  }
  return bundles;
}

// Takes the bundle's weight off its leaders, and returns the usable one that leads most of it. One
// that is merely silent is usable: Raft elects another meanwhile.
Host* Unassign(Draft& draft, const Bundle& bundle) {
  std::map<NodeId, size_t> counts;
  Host* most = nullptr;
  for (const Part* part : bundle) {
    Host* const leader = draft.LeaderOf(*part);
    if (leader == nullptr) continue;
    leader->led -= part->LeaderWeight();
    const size_t count = ++counts[leader->id];
    if (leader->Stays() && (most == nullptr || count > counts[most->id])) most = leader;
  }
  return most;
}

// With the reason for a change; that is empty if all leaders should stay.
std::pair<Host*, std::string> ChooseLeader(Draft& draft, const Bundle& bundle) {
  Host* const from = Unassign(draft, bundle);
  if (draft.policy.has_oracle && draft.IsFullyReplicated()) {
    return {nullptr,
            absl::StrCat("all ", draft.staying,
                         " nodes have every partition, so leaders gather at the timestamp oracle")};
  }
  Host* const to = draft.BestLeader(bundle.front()->hosts);
  if (to == nullptr) return {};
  if (from == nullptr)
    return {to, absl::StrCat("it has no usable preferred leader, and ", to->name,
                             " leads the least load")};
  if (from->IsFull() && !to->IsFull()) return {to, from->name + " is full"};
  if (to->IsFull() && !from->IsFull()) return {from, ""};
  const bool is_known =
      from->IsKnown() && to->IsKnown() &&
      std::ranges::all_of(bundle, [](const Part* part) { return part->given->is_measured; });
  if (is_known && CertainGap(from->led, to->led) > 0)
    return {to, absl::StrCat(to->name, " leads less other load than ", from->name)};
  return {from, absl::StrCat(from->name, " leads the other partitions with these replicas")};
}

}  // namespace

void PlanLeaders(Draft& draft) {
  std::map<NodeId, size_t> transfers;
  for (const Bundle& bundle : Bundles(draft)) {
    const auto [to, reason] = ChooseLeader(draft, bundle);
    const NodeId id = to == nullptr ? NodeId() : to->id;
    for (Part* part : bundle) {
      part->is_taken =
          !reason.empty() && part->given->leader != id && ++transfers[id] <= kTransfersMax;
      if (Host* leader = part->is_taken ? to : draft.LeaderOf(*part))
        leader->led += part->LeaderWeight();
      if (!part->is_taken) continue;
      draft.plan.steps.push_back(
          {.kind = Step::Kind::kLead, .group = part->given->group, .leader = id, .reason = reason});
    }
  }
}

}  // namespace lockstep::planner
