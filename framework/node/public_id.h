// PublicId: the cluster id that a node's shards and client threads put into their answers, and
// whether they may answer for that cluster.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_
#define LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_

#include <atomic>
#include <cstdint>

#include "framework/base/ids.h"

namespace lockstep::replica {

// Atomic, because a client thread may read the first group's state before a message could reach it.
class PublicId final {
 public:
  void Set(ClusterId id) { value_.store(id.value()); }
  ClusterId ValueOr(ClusterId fallback) const {
    const uint64_t value = value_.load();
    return value != 0 ? ClusterId(value) : fallback;
  }

  // See safety/giving_way.h.
  void SetGivesWay(bool gives_way) { gives_way_.store(gives_way); }
  bool gives_way() const { return gives_way_.load() || is_standby(); }
  // A standby always gives way.
  void SetIsStandby() { is_standby_.store(true); }
  bool is_standby() const { return is_standby_.load(); }
  // Until then, gives_way() may be false only because this node has just started.
  void SetLookedForRivals() { has_looked_for_rivals_.store(true); }
  bool has_looked_for_rivals() const { return has_looked_for_rivals_.load(); }
  // A standby may have taken over while this node was down, and only a backup target can tell.
  // Clients wait from AwaitFenceCheck until EndFenceCheck. After that, the former does nothing.
  void AwaitFenceCheck() {
    FenceCheck expected = FenceCheck::kNotNeeded;
    fence_check_.compare_exchange_strong(expected, FenceCheck::kAwaited);
  }
  void EndFenceCheck() { fence_check_.store(FenceCheck::kEnded); }
  bool awaits_fence_check() const { return fence_check_.load() == FenceCheck::kAwaited; }

  // Counts a client's write while it lives. Create it before asking gives_way(). Then whoever sets
  // that and sees no write afterwards knows that none will be acknowledged any more.
  class RunningWrite final {
   public:
    explicit RunningWrite(PublicId& id) : count_(id.running_writes_) { ++count_; }
    RunningWrite(const RunningWrite&) = delete;
    RunningWrite& operator=(const RunningWrite&) = delete;
    ~RunningWrite() { --count_; }

   private:
    std::atomic<uint64_t>& count_;
  };
  bool has_running_writes() const { return running_writes_.load() > 0; }

 private:
  enum class FenceCheck : uint8_t { kNotNeeded, kAwaited, kEnded };

  std::atomic<FenceCheck> fence_check_{FenceCheck::kNotNeeded};
  std::atomic<bool> has_looked_for_rivals_{false};
  std::atomic<bool> gives_way_{false};
  std::atomic<bool> is_standby_{false};
  std::atomic<uint64_t> value_{0};
  // In a cache line of its own, because every read loads the others.
  alignas(64) std::atomic<uint64_t> running_writes_{0};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PUBLIC_ID_H_
