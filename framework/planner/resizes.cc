// Splits and merges.
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/planner/placement.h"
#include "framework/planner/rules.h"

namespace lockstep::planner {
namespace {

constexpr size_t kBusyPartitionsPerNode = 4;

class Resizer final {
 public:
  explicit Resizer(Draft& draft)
      : draft_(draft),
        policy_(draft.policy),
        spread_(policy_.replication_factor == 0 ? 1 : std::max<size_t>(draft.staying, 1)) {
    for (const Part& part : draft.parts) {
      if (part.given->is_resizing) ++resizing_;
      if (static_cast<uint64_t>(part.weight.load) >= policy_.split_load / 2) ++busy_;
      load_ += part.weight.load;
    }
  }

  void PlanSplits() {
    std::vector<Part*> queue;
    for (Part& part : draft_.parts) {
      if (IsReady(part) && (IsLarge(part) || IsHot(part))) queue.push_back(&part);
    }
    std::ranges::stable_sort(queue, std::greater(), [&](const Part* part) {
      return std::pair(IsLarge(*part) ? part->bytes : 0, part->weight.load);
    });
    for (Part* part : queue) ConsiderSplit(*part);
  }

  void PlanMerges() {
    for (size_t index = 1; index < draft_.parts.size() && HasBudget(2); ++index) {
      Part& left = draft_.parts[index - 1];
      Part& right = draft_.parts[index];
      if (!ShouldMerge(left, right)) continue;
      if (left.bytes < right.bytes) {
        Merge(left, right);
      } else {
        Merge(right, left);
      }
    }
  }

 private:
  static bool IsReady(const Part& part) { return part.IsIdle() && part.given->is_measured; }
  bool IsLarge(const Part& part) const {
    return policy_.split_bytes != 0 && part.given->bytes > policy_.split_bytes;
  }
  bool IsHot(const Part& part) const {
    return policy_.split_load != 0 && part.given->load > policy_.split_load;
  }
  bool HasBudget(size_t partitions) const { return resizing_ + partitions <= 2 + spread_ / 2; }

  // Beyond a few busy partitions per node, a split only helps one that dwarfs the others.
  bool CanSpreadLoad(const Part& part) const {
    const size_t enough = kBusyPartitionsPerNode * spread_;
    return busy_ + resizing_ < enough ||
           part.weight.load > 3 * load_ / static_cast<int64_t>(enough);
  }

  void ConsiderSplit(Part& part) {
    const Partition& given = *part.given;
    if (IsHot(part) && given.has_hot_key) {
      draft_.Report(absl::StrCat(draft_.NameOf(part), " gets ", given.load,
                                 " requests/s, mostly for one hot key, which no split divides: "
                                 "spread them over more keys"));
    }
    if (IsLarge(part) && given.has_one_key) {
      draft_.Report(absl::StrCat(
          draft_.NameOf(part), " has ", SizeText(part.bytes),
          ", mostly in one key, which no split divides: use more keys or keep less history"));
    }
    if (IsLarge(part) && !given.has_one_key) {
      Split(part, Step::Kind::kSplitBySize,
            absl::StrCat("it has ", SizeText(part.bytes), ", over the limit of ",
                         SizeText(static_cast<int64_t>(policy_.split_bytes))));
    } else if (IsHot(part) && !given.has_hot_key && CanSpreadLoad(part)) {
      Split(part, Step::Kind::kSplitByLoad,
            absl::StrCat("it gets ", given.load, " requests/s, over the limit of ",
                         policy_.split_load));
    }
  }

  bool HaveRoom(const HostSet& set, int64_t bytes) const {
    return std::ranges::all_of(set, [&](size_t at) {
      return !draft_.hosts[at].is_live || draft_.hosts[at].HasRoom(bytes);
    });
  }

  // Returns whether the copy can start. If not, it still holds its place, or moves for balance
  // would take each slot as it frees up.
  bool Reserve(const HostSet& set, int64_t bytes) {
    bool can_start = true;
    for (const size_t at : set) {
      if (draft_.hosts[at].IsBusy()) can_start = false;
      draft_.hosts[at].Receive(bytes);
    }
    return can_start;
  }

  // Empty if there are too few nodes. No row may end up with fewer live copies than it has.
  HostSet PlaceHalf(const Part& part) const {
    if (policy_.replication_factor == 0)
      return HaveRoom(part.hosts, part.bytes / 2) ? part.hosts : HostSet();
    const size_t count = std::max(draft_.WantedReplicas(), std::min(policy_.replication_factor,
                                                                    draft_.CountLive(part.hosts)));
    HostSet set;
    while (set.size() < count) {
      const auto target = ChooseTarget(draft_, set, part.bytes / 2, Urgency::kCanWait);
      if (!target) return {};
      set.push_back(*target);
    }
// Abseil moves the unused part of an InlinedVector too.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
    return set;
#pragma GCC diagnostic pop
  }

  void Split(Part& part, Step::Kind kind, std::string reason) {
    if (policy_.partitions_max != 0 && draft_.parts.size() + resizing_ >= policy_.partitions_max) {
      if (draft_.parts.size() < policy_.partitions_max) return;
      draft_.Report(absl::StrCat("splits have stopped at the limit of ", policy_.partitions_max,
                                 " partitions: raise the thresholds for splits, or delete data"));
      return;
    }
    // A split places half of the rows for free, so a move before it would be wasted.
    part.is_taken = !HasBudget(1);
    if (part.is_taken) return;
    const Weight half{part.weight.size / 2, part.weight.load / 2};
    draft_.Charge(part.hosts, half, -1);
    const HostSet set = PlaceHalf(part);
    draft_.Charge(set.empty() ? part.hosts : set, half, 1);
    if (set.empty()) {
      draft_.Report(absl::StrCat(draft_.NameOf(part),
                                 " cannot split, as too few usable nodes answer and have room for ",
                                 SizeText(part.bytes), ": add a node or free disk space"));
      return;
    }
    part.is_taken = true;
    ++resizing_;
    if (!Reserve(set, part.bytes / 2)) return;
    if (Host* leader = draft_.LeaderOf(part)) leader->led -= half.load;
    draft_.plan.steps.push_back(
        {.kind = kind,
         .group = part.given->group,
         .replicas = policy_.replication_factor == 0 ? std::vector<NodeId>() : draft_.Ids(set),
         .leader = draft_.AssignLeader(set, part.LeaderWeight() - half.load),
         .reason = std::move(reason)});
  }

  static uint64_t PeakLoad(const Part& part) {
    return std::max(part.given->peak_load, part.given->load);
  }

  bool ShouldMerge(const Part& left, const Part& right) const {
    if (!IsReady(left) || !IsReady(right) || right.given->is_pinned) return false;
    if (std::min(left.given->resized_ago, right.given->resized_ago) < policy_.cooldown)
      return false;
    if (policy_.split_load != 0 && 4 * (PeakLoad(left) + PeakLoad(right)) >= policy_.split_load)
      return false;
    const int64_t margin = left.bytes == 0 || right.bytes == 0 ? 2 : 4;
    return static_cast<uint64_t>(margin * (left.bytes + right.bytes)) < policy_.split_bytes;
  }

  void Merge(Part& from, Part& into) {
    if (!into.is_healthy || into.hosts.size() < from.hosts.size() ||
        !HaveRoom(into.hosts, from.bytes))
      return;
    from.is_taken = into.is_taken = true;
    resizing_ += 2;
    if (!Reserve(into.hosts, from.bytes)) return;
    draft_.Charge(from.hosts, from.weight, -1);
    draft_.Charge(into.hosts, {from.bytes, from.weight.load}, 1);
    draft_.plan.steps.push_back(
        {.kind = Step::Kind::kMerge,
         .group = from.given->group,
         .into = into.given->group,
         .reason = absl::StrCat("together with ", draft_.NameOf(into), " it has only ",
                                SizeText(from.bytes + into.bytes), " and at most ",
                                PeakLoad(from) + PeakLoad(into), " requests/s")});
  }

  Draft& draft_;
  const Policy& policy_;
  const size_t spread_;  // over how many nodes work can be divided
  size_t resizing_ = 0;  // partitions; each may turn into two
  size_t busy_ = 0;
  int64_t load_ = 0;
};

}  // namespace

void PlanResizes(Draft& draft) {
  Resizer resizer(draft);
  resizer.PlanSplits();
  resizer.PlanMerges();
}

}  // namespace lockstep::planner
