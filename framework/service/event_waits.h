// EventWaits: the calls of one node that wait for events.
//
// Notifications are rows, so a snapshot or a reopened store loses none. While there are waiters,
// one fiber reads the rows of their buckets whenever the state has changed.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/calls/call_format.h"
#include "framework/fiber/sync.h"
#include "framework/node/group_client.h"

namespace lockstep::service {

class EventWaits final {
 public:
  static constexpr size_t kWaitersMax = 10'000;

  EventWaits(fiber::Scheduler& scheduler, replica::GroupClient& client)
      : client_(client), watcher_(scheduler) {}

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
  // Returns OK when nobody waits.
  absl::Status Watch(Fiber& fiber);
  void StartWatcher();

  replica::GroupClient& client_;
  std::map<uint16_t, Bucket> buckets_;  // never erased; kEventBucketCount at most
  size_t waiters_ = 0;
  uint64_t failures_ = 0;
  bool is_watching_ = false;
  fiber::Scope watcher_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_EVENT_WAITS_H_
