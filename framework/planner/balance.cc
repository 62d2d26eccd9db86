// Moves that even out size and load. Each lowers the sum over all nodes of
//   (size / mean size)^2 + (load / mean load)^2 / 2
// for any true loads within 10 % of the measured ones, so no placement comes back.
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/planner/placement.h"
#include "framework/planner/rules.h"

namespace lockstep::planner {
namespace {

using Gain = __int128;
using Measure = int64_t Weight::*;

// Two nodes that have both been searched in vain so often are not compared, which keeps the search
// of a call linear in the number of replicas.
constexpr size_t kMissesMax = 6;

// Moves replicas from the nodes of a pool that are above its mean in one measure to those below.
class Balancer final {
 public:
  Balancer(Draft& draft, const std::vector<size_t>& pool, Measure measure)
      : draft_(draft),
        measure_(measure),
        margin_(draft.scale.*measure / 25),
        misses_(draft.hosts.size()),
        is_source_(draft.hosts.size()) {
    mean_ = MeanOf(pool);
    // While much emptier nodes are being filled, a copy to another one would have to move again.
    int64_t ceiling = mean_;
    for (const size_t at : pool) {
      if (draft.hosts[at].incoming > 0) ceiling = std::min(ceiling, (Level(at) + mean_) / 2);
    }
    for (const size_t at : pool) {
      if (!draft.hosts[at].IsKnown()) continue;
      is_source_[at] = Level(at) > mean_;
      if (is_source_[at]) sources_.push_back(at);
      if (Level(at) <= ceiling) targets_.push_back(at);
    }
    std::ranges::sort(targets_, {}, [&](size_t at) { return std::pair(Level(at), at); });
    SortSources();
  }

  void Run() {
    for (size_t slot = 0; slot < Host::kIncomingMax; ++slot) {
      for (const size_t target : targets_) {
        if (draft_.hosts[target].incoming == slot && Level(target) < mean_) Fill(target);
      }
    }
  }

 private:
  int64_t Level(size_t host) const { return draft_.hosts[host].weight.*measure_; }

  // A node whose disk cannot hold its share counts for nothing, or all others would seem too full.
  int64_t MeanOf(const std::vector<size_t>& pool) const {
    int64_t sum = 0;
    int64_t count = 0;
    for (const size_t at : pool) {
      const Host& host = draft_.hosts[at];
      const int64_t typical = host.parts.empty() ? 0 : draft_.parts[host.parts.front()].bytes;
      if (host.weight.size < draft_.scale.size && host.free_bytes <= 2 * typical) continue;
      sum += Level(at);
      ++count;
    }
    return count == 0 ? 0 : sum / count;
  }

  void SortSources() {
    std::ranges::sort(sources_, {}, [&](size_t at) { return std::pair(-Level(at), at); });
  }

  // How far the source is above the target, not counting `amount` that moves.
  int64_t Gap(size_t source, size_t target, int64_t amount) const {
    const int64_t left = Level(source) - amount;
    return measure_ == &Weight::load ? CertainGap(left, Level(target)) : left - Level(target);
  }

  // Positive if `target` may and should replace `source` in `set`.
  Gain GainOf(const Part& part, const HostSet& set, size_t source, size_t target) const {
    const int64_t amount = part.weight.*measure_;
    if (amount == 0 || Gap(source, target, amount) <= std::max(margin_, amount / 4)) return 0;
    const Host& from = draft_.hosts[source];
    const Host& to = draft_.hosts[target];
    if (!to.HasRoom(part.bytes) || Contains(set, target)) return 0;
    if (from.zone != to.zone &&
        draft_.CountInZoneOf(target, set) >= draft_.CountInZoneOf(source, set))
      return 0;
    const Weight scale = draft_.scale;
    const Gain size = Gain{Share(part.weight.size, scale.size)} *
                      Share(from.weight.size - part.weight.size - to.weight.size, scale.size);
    const Gain load =
        Gain{Share(part.weight.load, scale.load)} *
        Share(CertainGap(from.weight.load - part.weight.load, to.weight.load), scale.load);
    // Noise in the partition's load and in the mean changes that term by a factor of 2/3 to 3/2.
    return 12 * size + (load > 0 ? 4 : 9) * load;
  }

  Part* BestPart(size_t source, size_t target) {
    Part* best = nullptr;
    Gain best_gain = 0;
    for (const size_t index : draft_.hosts[source].parts) {
      Part& part = draft_.parts[index];
      const Gain gain = GainOf(part, part.hosts, source, target);
      if (gain <= best_gain || !part.IsIdle() || !part.is_healthy) continue;
      if (!part.given->is_measured || part.given->moved_ago < draft_.policy.cooldown) continue;
      best = &part;
      best_gain = gain;
    }
    return best;
  }

  void Fill(size_t target) {
    for (const size_t source : sources_) {
      if (Level(source) <= mean_ || Gap(source, target, 0) <= margin_) return;
      if (std::min(misses_[source], misses_[target]) >= kMissesMax) continue;
      if (Part* part = BestPart(source, target)) {
        Move(*part, source, target);
        SortSources();
        return;
      }
      ++misses_[source];
      ++misses_[target];
    }
  }

  // Where the replica on `source` can go along with those that go to `added`.
  std::optional<size_t> FurtherTarget(const Part& part, const HostSet& set, size_t source,
                                      const HostSet& added) const {
    const std::vector<bool> companions = Companions(draft_, added);
    const auto rank = [&](size_t at) {
      return std::tuple(!companions[at], draft_.hosts[at].incoming, Level(at));
    };
    std::optional<size_t> best;
    for (const size_t at : targets_) {
      if (draft_.hosts[at].IsBusy() || Level(at) >= mean_ || (best && rank(at) >= rank(*best)))
        continue;
      if (GainOf(part, set, source, at) > 0) best = at;
    }
    return best;
  }

  // Takes along every other replica whose move pays off by itself. Nodes that are filled together
  // thus form a replica set of their own.
  void Move(Part& part, size_t source, size_t target) {
    HostSet set = part.hosts;
    std::ranges::replace(set, source, target);
    HostSet added{target};
    // A node that fell far below the mean would have to be filled again.
    const int64_t level_min = std::min(Level(source), mean_ + part.weight.*measure_ / 2);
    for (const size_t other : Without(part.hosts, source)) {
      if (!is_source_[other] || Level(other) < level_min) continue;
      if (const auto further = FurtherTarget(part, set, other, added)) {
        std::ranges::replace(set, other, *further);
        added.push_back(*further);
      }
    }
    draft_.Move(part, set,
                absl::StrCat(Describe(part, source), " and ", Describe(part, target), "; its ",
                             SizeText(part.bytes), " go to ", draft_.Names(added)));
  }

  std::string Describe(const Part& part, size_t at) const {
    const Host& host = draft_.hosts[at];
    if (measure_ == &Weight::load)
      return absl::StrCat(host.name, " serves ", Level(at), " requests/s");
    if (part.bytes < part.weight.size)
      return absl::StrCat(host.name, " has ", host.parts.size(), " replicas");
    return absl::StrCat(host.name, " has ", 100 * Level(at) / mean_, " % of the mean size");
  }

  Draft& draft_;
  const Measure measure_;
  const int64_t margin_;
  int64_t mean_ = 0;
  std::vector<size_t> misses_;   // by host
  std::vector<bool> is_source_;  // by host
  std::vector<size_t> sources_;  // the highest first
  std::vector<size_t> targets_;  // the lowest first
};

void BalancePool(Draft& draft, const std::vector<size_t>& pool) {
  for (const Measure measure : {&Weight::load, &Weight::size}) Balancer(draft, pool, measure).Run();
}

}  // namespace

void PlanBalance(Draft& draft) {
  std::vector<size_t> all;
  for (const auto& zone : draft.zones) all.insert(all.end(), zone.begin(), zone.end());
  const size_t planned = draft.plan.steps.size();
  BalancePool(draft, all);
  if (draft.plan.steps.size() > planned) return;
  // The zone rule can hold a whole zone above or below the cluster's mean.
  for (const auto& zone : draft.zones) {
    if (zone.size() > 1 && zone.size() < all.size()) BalancePool(draft, zone);
  }
}

}  // namespace lockstep::planner
