#include "framework/node/holds/held_groups.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/holds/hold_calls.h"
#include "framework/node/main_group_news.h"
#include "framework/replica/entry_hold.h"

namespace lockstep::replica {
namespace {

constexpr Duration kHoldLookPause = Milliseconds(250);
// Longer than `lockstep entry retry` takes from one member to the next.
constexpr Duration kHoldRepairPause = Seconds(1);
constexpr Duration kHoldRepairTimeout = Seconds(3);

// If another member has applied the entry, the crash was this member's alone, or the other one has
// a corrected program. A snapshot repairs both, and cannot crash this member again.
absl::Status FollowOthersPast(Fiber& fiber, GroupClient& first, NodeId self,
                              const EntryToken& entry) {
  const MonoTime deadline = fiber.now() + kHoldRepairTimeout;
  HoldCalls calls(first, entry);
  ASSIGN_OR_RETURN(const EntryViews views, calls.Survey(fiber, deadline));
  const auto own = views.find(self);
  if (own == views.end()) return absl::OkStatus();
  for (const auto& [node, view] : views) {
    // A skip that this replica has yet to hear of ends the hold by itself.
    if (!view.has_begun || view.skipped_at > own->second.commit) continue;
    if (own->second.prepared_at > raft::Index(0))
      return calls.Decide(fiber, {EntryDecision::Verb::kAbort}, deadline).status();
    if (node == self || !view.has_applied || !view.is_serving) continue;
    // It may have applied an entry that was skipped by force, and notices that at the decision.
    if (view.applied < own->second.last_skip) continue;
    return first.Of(entry.group).Ask(fiber, deadline, [voter = node, entry](Fiber&, Replica& here) {
      EntryHold::Of(here).FetchStateOf(voter, entry);
      return absl::OkStatus();
    });
  }
  return absl::OkStatus();
}

}  // namespace

void WatchHolds(Fiber& fiber, runtime::Environment& environment, ShardDirectory& directory,
                GroupClient& first, Shard& shard) {
  fiber::Scope work(environment.scheduler);
  if (environment.shard == ShardId(0)) {
    work.Spawn("holds.serve", [&](Fiber& own) { ServeHoldCalls(own, first); });
    work.Spawn("holds.repair", [&](Fiber& own) {
      for (;;) {
        own.SleepFor(kHoldRepairPause);
        // The next round tries again.
        for (const HeldEntry& held : HeldEntriesOf(first))
          FollowOthersPast(own, first, environment.node, held.entry).IgnoreError();
      }
    });
  }
  for (std::optional<std::vector<HeldEntry>> told;; fiber.SleepFor(kHoldLookPause)) {
    std::vector<HeldEntry> entries;
    for (const GroupId group : shard.group_ids()) {
      if (const auto& held = EntryHold::Of(*shard.group(group)).held()) entries.push_back(*held);
    }
    if (std::exchange(told, entries) == entries) continue;
    environment.mailbox.Post(ShardId(0), [&directory, from = environment.shard, entries] {
      directory.slot(ShardId(0)).news->held[from] = entries;
    });
  }
}

std::vector<HeldEntry> HeldEntriesOf(const GroupClient& client) {
  std::vector<HeldEntry> all;
  if (!client.is_on_shard()) return all;
  for (const auto& [shard, entries] : client.local().news->held)
    all.insert(all.end(), entries.begin(), entries.end());
  return all;
}

Condition DescribeHold(const HeldEntry& held) {
  const std::string token = held.entry.ToString();
  const char* const wider =
      held.handler.empty() ? "" : " If the handler would crash for other calls too, add --all.";
  return {Condition::Severity::kCritical,
          "entry_held",
          held.Explain(),
          {{absl::StrCat("Start the members that are down. To serve the group again now, let what "
                         "crashed fail. That is refused if a member has applied the entry.",
                         wider),
            "lockstep entry skip " + token},
           {absl::StrCat("To apply the entry instead, restart the members with a corrected "
                         "program. If the cause was outside the program, remove it and run "
                         "`lockstep entry retry ",
                         token, "`.")}},
          /*is_of_cluster=*/true};
}

void WriteHoldMetrics(const std::vector<HeldEntry>& entries, edge::MetricText& text) {
  text.Gauge("lockstep_held_groups", "Groups that this node holds at an entry that has crashed",
             entries.size());
  for (const HeldEntry& held : entries) {
    text.Gauge("lockstep_held_index", "The entry at which a group is held",
               held.entry.index.value(),
               {{"group", std::to_string(held.entry.group.value())},
                {"entry", held.entry.ToString()},
                {"handler", held.handler}});
  }
}

}  // namespace lockstep::replica
