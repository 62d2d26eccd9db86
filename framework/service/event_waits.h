// EventWaits: the calls of one node that wait for the events of one group.
//
// Notifications are rows, so a snapshot or a reopened store loses none. While there are waiters,
// one fiber reads the rows of their buckets whenever the state has changed.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/calls/call_format.h"
#include "framework/fiber/sync.h"
#include "framework/service/group_link.h"

namespace lockstep::service {

class EventWaits final {
 public:
  static constexpr size_t kWaitersMax = 10'000;

  EventWaits(fiber::Scheduler& scheduler, GroupLink& group)
      : scheduler_(scheduler), group_(group) {}

  // Calls `retry` once the event was notified again. Waiters of one event take turns, so those that
  // come too late for it find out without a proposal. Returns false at `until`.
  // UNAVAILABLE: this node has lost the quorum. RESOURCE_EXHAUSTED: too many calls wait.
  absl::StatusOr<bool> Await(Fiber& fiber, const Wait& wait, MonoTime until,
                             absl::FunctionRef<void()> retry);

 private:
  struct Bucket {
    uint64_t notified_at = 0;
    size_t waiters = 0;
    fiber::WaitQueue changed;
    fiber::Semaphore turn{1};
  };

  absl::Status Refresh(Fiber& fiber, const std::vector<uint16_t>& buckets);
  // Returns only an error.
  absl::Status Watch(Fiber& fiber);
  void StartWatcher();

  fiber::Scheduler& scheduler_;
  GroupLink& group_;
  std::map<uint16_t, Bucket> buckets_;  // never erased; kEventBucketCount at most
  size_t waiters_ = 0;
  uint64_t failures_ = 0;
  bool is_watching_ = false;
  // It ends with the last waiter, because this object outlives the shard that it calls.
  std::optional<fiber::Scope> watcher_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_
