#include "framework/placement/mover.h"

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/parallel.h"
#include "framework/node/timeouts.h"

namespace lockstep::placement {
namespace {

constexpr Duration kMoverPause = Milliseconds(100);
constexpr Duration kMoverTimeout = Seconds(3);
constexpr Duration kArrivalTimeout = Seconds(1);
constexpr uint32_t kLeadersAdvanceVersion = 9;
constexpr size_t kMovesPerWrite = 64;
constexpr marks::Mark kMarkPlannerAdvanced{"placement.advanced_for_older_leader"};

}  // namespace

bool Mover::Leads(Fiber& fiber, GroupId group) {
  const auto leads = [](Fiber&, replica::Replica& replica) {
    return replica.raft().role() == raft::Role::kLeader;
  };
  return set_.main()
      .Of(group)
      .Ask(fiber, fiber.now() + replica::kLocalTimeout, leads)
      .value_or(false);
}

Arrival Mover::Probe(Fiber& fiber, GroupId group, const Place& place) {
  const MonoTime deadline = fiber.now() + kArrivalTimeout;
  // A deposed leader may believe that a configuration is the last one.
  const auto is_placed = [version = place.placement.version, deadline](Fiber& own,
                                                                       replica::Replica& replica) {
    return replica.IsPlaced(version) && replica.CatchUp(own, deadline).ok() &&
           replica.IsPlaced(version);
  };
  Arrival arrival{set_.main().Of(group).Ask(fiber, deadline, is_placed).value_or(false)};
  if (!arrival.is_placed) return arrival;
  const std::vector<NodeId>& voters = place.placement.voters;
  fiber::RunInParallel(fiber, "placement.probe", voters.size(), [&](Fiber& own, size_t i) {
    if (set_.IsCurrent(own, group, voters[i], deadline)) arrival.current.insert(voters[i]);
  });
  return arrival;
}

absl::Status Mover::Advance(Fiber& fiber, GroupId group, const Place& place,
                            const Arrival& arrival) {
  if (!place.HasArrived(arrival)) return absl::UnavailableError("the new replicas are not ready");
  CHECK(place.is_moving());
  arrived_[group] = place.placement.version;
  const absl::Cleanup forget = [&] { arrived_.erase(group); };
  Map written;
  // Every node reads the whole map after a write, so the moves that wait share one.
  const auto advance = [&](Map& rows) {
    for (const auto& [one, version] : arrived_) {
      const Place newest = set_.map().Of(one);
      if (newest.placement.version == version && rows.placements.size() < kMovesPerWrite)
        rows.placements[one] = newest.Advanced();
    }
    written = rows;
    return rows.placements.empty() ? absl::AbortedError("the move was advanced or replaced")
                                   : absl::OkStatus();
  };
  RETURN_IF_ERROR(set_.Write(fiber, fiber.now() + kMoverTimeout, advance));
  for (const auto& [one, next] : written.placements) {
    CHECK(next.serving == next.placement.voters);
    if (next.is_moving()) continue;
    ++moves_;
    trace_.Emit(runtime::TraceLevel::kInfo, set_.wording().moved_event,
                {{"group", one.value()}, {"reason", next.reason}});
  }
  return absl::OkStatus();
}

void Mover::AdvanceForOlderLeaders(Fiber& fiber, const Survey& survey) {
  for (const GroupId group : set_.Groups()) {
    const Place place = set_.map().Of(group);
    if (!place.is_moving()) continue;
    Survey::Heard heard = survey.Of(group);
    const uint32_t version = set_.main().node_calls().VersionOf(heard.leader);
    if (version == 0 || version >= kLeadersAdvanceVersion) continue;
    const absl::Status status =
        Advance(fiber, group, place, heard.arrivals[place.placement.version]);
    marks::Sometimes(status.ok(), kMarkPlannerAdvanced);
    // The next round tries again.
    if (absl::IsDeadlineExceeded(status)) return;
  }
}

void Mover::Run(Fiber& fiber, Duration grace) {
  fiber::Scope work(fiber.scheduler());
  // Whatever fails is tried again, here or by the next leader.
  const auto start = [&](std::set<GroupId>& running, GroupId group, GroupSet::Task task) {
    if (!running.insert(group).second) return;
    work.Spawn("placement.step", [this, &running, group, task = std::move(task)](Fiber& own) {
      if (Leads(own, group)) task(own).IgnoreError();
      running.erase(group);
    });
  };
  for (;;) {
    for (const auto& entry : set_.map().placements) {
      if (!entry.second.is_moving()) continue;
      start(moving_, entry.first,
            [this, group = entry.first, place = entry.second, grace](Fiber& own) {
              if (place.serving == place.placement.voters) own.SleepFor(grace);
              return Advance(own, group, place, Probe(own, group, place));
            });
    }
    for (auto& [group, task] : set_.Resizes()) start(resizing_, group, std::move(task));
    set_.changed().Wait(fiber, work.size() == 0 ? kNoDeadline : fiber.now() + kMoverPause);
  }
}

}  // namespace lockstep::placement
