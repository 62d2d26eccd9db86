#include "framework/planner/placement.h"

#include <tuple>

namespace lockstep::planner {

std::vector<bool> Companions(const Draft& draft, const HostSet& set) {
  std::vector<bool> companions(draft.hosts.size());
  if (set.empty()) return companions;
  for (const size_t index : draft.hosts[set.front()].parts) {
    const HostSet& other = draft.parts[index].hosts;
    if (!std::ranges::all_of(set, [&](size_t at) { return Contains(other, at); })) continue;
    for (const size_t at : other) companions[at] = true;
  }
  return companions;
}

std::optional<size_t> ChooseTarget(const Draft& draft, const HostSet& set, int64_t bytes,
                                   Urgency urgency) {
  constexpr int64_t kCompanionBonus = kWhole / 20;
  std::vector<bool> companions;
  std::optional<size_t> best;
  std::tuple<size_t, bool, int64_t> best_rank;
  for (size_t at = 0; at < draft.hosts.size(); ++at) {
    const Host& host = draft.hosts[at];
    if (!host.HasRoom(bytes) || !host.IsTarget() || Contains(set, at)) continue;
    if (!best) companions = Companions(draft, set);
    const std::tuple rank(draft.CountInZoneOf(at, set),
                          urgency == Urgency::kUrgent && host.IsBusy(),
                          draft.Fullness(at) - (companions[at] ? kCompanionBonus : 0));
    if (!best || rank < best_rank) {
      best = at;
      best_rank = rank;
    }
  }
  return best;
}

size_t ChooseSurplus(const Draft& draft, const HostSet& set) {
  return *std::ranges::max_element(set, {}, [&](size_t at) {
    return std::tuple(!draft.hosts[at].is_live, draft.CountInZoneOf(at, set), draft.Fullness(at));
  });
}

}  // namespace lockstep::planner
