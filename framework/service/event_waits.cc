#include "framework/service/event_waits.h"

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/runtime/timeline.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "lockstep/method.h"

namespace lockstep::service {
namespace {

// A node that applies nothing may be cut off. It asks the leader, and allows for an election.
constexpr Duration kQuorumCheckInterval = Seconds(1);
constexpr Duration kQuorumCheckTimeout = Seconds(3);
// Several times what it takes to read a row, which bounds the watcher's share of the CPU.
constexpr Duration kPausePerBucket = Microseconds(20);
constexpr limits::TunableCap kWaitersCap{"service.waiters", 64, 128};

}  // namespace

absl::StatusOr<bool> EventWaits::Await(Fiber& fiber, const Wait& wait, MonoTime until,
                                       absl::FunctionRef<void()> retry) {
  if (fiber.now() >= until) return false;
  const runtime::StageTimer long_poll(fiber, runtime::Stage::kWait);
  if (waiters_ == kWaitersCap(kWaitersMax)) {
    return absl::ResourceExhaustedError(
        absl::StrCat(waiters_, " calls already wait for events on this node"));
  }
  Bucket& bucket = buckets_[wait.bucket];
  ++waiters_;
  ++bucket.waiters;
  const absl::Cleanup leave = [&] {
    --bucket.waiters;
    if (--waiters_ > 0) return;
    CHECK(bucket.waiters == 0) << "a bucket counts a call that has left";
    watcher_.reset();
    is_watching_ = false;
  };
  const uint64_t failures = failures_;
  if (!is_watching_) StartWatcher();
  // The event may have come before the watcher knew of this bucket.
  RETURN_IF_ERROR(Refresh(fiber, {wait.bucket}));
  while (bucket.notified_at <= wait.notified_at) {
    if (failures != failures_) {
      return absl::UnavailableError("this node lost the quorum while the call waited");
    }
    if (!bucket.changed.Wait(fiber, until)) return false;
  }
  if (!bucket.turn.Acquire(fiber, until)) return false;
  const absl::Cleanup release = [&] { bucket.turn.Release(); };
  retry();
  return true;
}

void EventWaits::StartWatcher() {
  is_watching_ = true;
  watcher_.emplace(scheduler_).Spawn("service.events", [this](Fiber& fiber) {
    Watch(fiber).IgnoreError();
    ++failures_;
    is_watching_ = false;
    for (auto& [number, bucket] : buckets_) bucket.changed.WakeAll();
  });
}

absl::Status EventWaits::Refresh(Fiber& fiber, const std::vector<uint16_t>& buckets) {
  std::string query;
  std::vector<uint64_t> known;
  for (const uint16_t bucket : buckets) {
    query += Pack(bucket);
    known.push_back(buckets_.at(bucket).notified_at);
  }
  ASSIGN_OR_RETURN(const std::string indexes, group_.QueryStale(fiber, kEventsQuery, query,
                                                                fiber.now() + kQuorumCheckTimeout));
  for (size_t i = 0; i < buckets.size(); ++i) {
    uint64_t index = 0;
    Unpack(indexes.substr(i * sizeof(index), sizeof(index)), index);
    Bucket& bucket = buckets_.at(buckets[i]);
    // Another read has overtaken this one.
    if (bucket.notified_at != known[i] && index < bucket.notified_at) continue;
    // It goes back while a reopened store replays the log.
    if (std::exchange(bucket.notified_at, index) < index) bucket.changed.WakeAll();
  }
  return absl::OkStatus();
}

absl::Status EventWaits::Watch(Fiber& fiber) {
  for (uint64_t seen = 0;;) {
    const auto applied = group_.AwaitApplied(fiber, seen + 1, fiber.now() + kQuorumCheckInterval);
    if (applied.ok()) {
      seen = *applied;
    } else {
      // On behalf of the waiting clients, so it also fails on a side that gives way to a rival.
      const GroupCall check{.bytes = internal::EncodeRequest(kEventsQuery, ""),
                            .staleness_ns = 0,
                            .is_of_client = true};
      RETURN_IF_ERROR(group_.Run(fiber, check, fiber.now() + kQuorumCheckTimeout).status());
    }
    std::vector<uint16_t> awaited;
    for (const auto& [number, bucket] : buckets_) {
      if (bucket.waiters > 0) awaited.push_back(number);
    }
    RETURN_IF_ERROR(Refresh(fiber, awaited));
    fiber.SleepFor(kPausePerBucket * std::ssize(awaited));
  }
}

}  // namespace lockstep::service
