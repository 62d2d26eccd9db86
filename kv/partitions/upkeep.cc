#include "kv/partitions/upkeep.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/timeouts.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {
namespace {

// A vote that two looks in a row have seen counts as forgotten.
constexpr Duration kVoteLookPause = Seconds(2);
constexpr limits::Tunable<uint32_t> kVotesPerLook{"ranges.recovery_page", 1000, 1, 4};
constexpr limits::Tunable<size_t> kSettledAtOnce{"ranges.recoveries_at_once", 16, 1, 3};
constexpr Duration kUpkeepTimeout = Seconds(3);
// Between two searches for garbage, so that a pass takes little of the disk and of the thread.
constexpr Duration kSweepPause = Milliseconds(5);
constexpr Duration kHistoryLookPause = Seconds(1);
constexpr Duration kTombstoneLookPause = Seconds(1);
constexpr Duration kExpansionPause = Milliseconds(1);
constexpr Duration kUpgradePauseMin = Milliseconds(20);
constexpr Duration kUpgradePauseMax = Seconds(1);

absl::Status ProposeSweep(Fiber& fiber, Partitions& partitions, const Partition& partition,
                          const internal::Command& command) {
  for (;;) {
    ASSIGN_OR_RETURN(const internal::Result result,
                     partitions.Propose(fiber, partition, command, fiber.now() + kUpkeepTimeout,
                                        machine::Purpose::kUpkeep));
    if (result.code() == internal::Result::FROZEN) return StillMoving(partition);
    if (result.code() != internal::Result::MORE) return absl::OkStatus();
  }
}

absl::Status SweepPartition(Fiber& fiber, Partitions& partitions, const Partition& partition,
                            const UpkeepPolicy& policy) {
  ASSIGN_OR_RETURN(const Stamp now, partitions.Draw(fiber, fiber.now() + kUpkeepTimeout));
  ASSIGN_OR_RETURN(const Stamp horizon, policy.horizon(fiber, now));
  internal::Query query;
  internal::Query::Garbage& search = *query.mutable_garbage();
  search.set_horizon(horizon);
  for (bool ends = false; !ends; fiber.SleepFor(kSweepPause)) {
    ASSIGN_OR_RETURN(internal::Answer found, partitions.Query(fiber, partition, query));
    ends = found.next().empty() && search.of_records();
    search.set_from(found.next());
    if (found.next().empty()) search.set_of_records(true);
    if (!ends && found.garbage().keys().empty() && found.garbage().records().empty()) continue;
    internal::Command command;
    command.mutable_sweep()->Swap(found.mutable_garbage());
    command.mutable_sweep()->set_horizon(horizon);
    command.mutable_sweep()->set_ends_pass(ends);
    RETURN_IF_ERROR(ProposeSweep(fiber, partitions, partition, command));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<internal::Facts> FactsOf(Fiber& fiber, Partitions& partitions,
                                        const Partition& partition, uint32_t votes_max) {
  internal::Query query;
  query.set_facts(votes_max);
  ASSIGN_OR_RETURN(internal::Answer answer, partitions.Query(fiber, partition, query));
  return std::move(*answer.mutable_facts());
}

void SettleForgottenVotes(Fiber& fiber, Partitions& partitions, Settler& settler) {
  std::map<GroupId, std::set<std::string>> seen;
  for (;;) {
    fiber.SleepFor(kVoteLookPause);
    const std::shared_ptr<const PartitionMap> map = partitions.router().map();
    std::set<GroupId> with_old_locks;
    for (const Partition& partition : map->partitions()) {
      const std::set<std::string> before = std::exchange(seen[partition.group], {});
      if (!partitions.LeadsHere(fiber, partition)) continue;
      const auto facts = FactsOf(fiber, partitions, partition, kVotesPerLook());
      if (!facts.ok()) continue;
      seen[partition.group] = {facts->votes().begin(), facts->votes().end()};
      // One partition without a leader must not hold up the votes that do not concern it.
      const MonoTime deadline = fiber.now() + kUpkeepTimeout;
      std::vector<std::string> forgotten;
      std::ranges::copy_if(facts->votes(), std::back_inserter(forgotten),
                           [&](const std::string& id) { return before.contains(id); });
      const bool has_backlog = std::cmp_greater(facts->unfinished_votes(), facts->votes_size()) &&
                               partitions.with_old_locks().contains(partition.group);
      if (facts->locks() > 0 && (!forgotten.empty() || has_backlog))
        with_old_locks.insert(partition.group);
      InParallel(fiber, std::min(forgotten.size(), kSettledAtOnce()),
                 [&](Fiber& own, size_t first) {
                   for (size_t i = first; i < forgotten.size() && own.now() < deadline;
                        i += kSettledAtOnce()) {
                     settler.SettleVote(own, partition, forgotten[i], deadline).IgnoreError();
                   }
                 });
    }
    partitions.with_old_locks() = std::move(with_old_locks);
  }
}

void SweepOldRows(Fiber& fiber, Partitions& partitions, const UpkeepPolicy& policy) {
  for (;;) {
    // In steps, because the history may be set anew.
    for (const MonoTime since = fiber.now(); fiber.now() - since < policy.history() / 2;) {
      fiber.SleepFor(kHistoryLookPause);
    }
    const std::shared_ptr<const PartitionMap> map = partitions.router().map();
    for (const Partition& partition : map->partitions()) {
      if (!partitions.LeadsHere(fiber, partition)) continue;
      const auto facts = FactsOf(fiber, partitions, partition);
      if (!facts.ok() || !facts->has_unswept()) continue;
      SweepPartition(fiber, partitions, partition, policy).IgnoreError();
    }
  }
}

void ExpandTombstones(Fiber& fiber, Partitions& partitions) {
  internal::Command command;
  command.set_expand(true);
  for (;;) {
    const MonoTime next_look = fiber.now() + kTombstoneLookPause;
    std::vector<const Partition*> due;
    const std::shared_ptr<const PartitionMap> map = partitions.router().map();
    for (const Partition& partition : map->partitions()) {
      if (!partitions.LeadsHere(fiber, partition)) continue;
      const auto facts = FactsOf(fiber, partitions, partition);
      if (facts.ok() && facts->tombstones() > 0) due.push_back(&partition);
    }
    // They take turns, so that a huge deletion holds up no other partition.
    while (!due.empty()) {
      std::erase_if(due, [&](const Partition* partition) {
        fiber.SleepFor(kExpansionPause);
        const auto result = partitions.Propose(
            fiber, *partition, command, fiber.now() + kUpkeepTimeout, machine::Purpose::kUpkeep);
        return !result.ok() || result->code() != internal::Result::MORE;
      });
      if (fiber.now() >= next_look) break;
    }
    fiber.SleepUntil(next_look);
  }
}

void UpgradePartitions(Fiber& fiber, Partitions& partitions, const UpkeepPolicy& policy) {
  while (policy.agreed_version(fiber) < kLargeRangesVersion) fiber.SleepFor(kUpgradePauseMax);
  for (Duration pause = kUpgradePauseMin;; pause = std::min(pause * 5 / 4, kUpgradePauseMax)) {
    bool is_done = true;
    const std::shared_ptr<const PartitionMap> map = partitions.router().map();
    for (const Partition& partition : map->partitions()) {
      if (partitions.AllowsLargeRanges(fiber, partition)) continue;
      is_done = false;
      if (!partitions.LeadsHere(fiber, partition)) continue;
      partitions.Group(partition)
          .EnsureAgreed(fiber, kLargeRangesVersion, fiber.now() + kUpkeepTimeout)
          .IgnoreError();
    }
    if (is_done) return;
    fiber.SleepFor(pause);
  }
}

}  // namespace lockstep::ranges
