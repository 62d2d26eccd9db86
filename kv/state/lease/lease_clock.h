// LeaseClock: how lease time passes on this machine between two ticks.
//
// Any replica may come to lead, so each has one. It begins at the lease time that was stored last,
// so that time in which no replica ran does not count, and follows the monotonic clock from there.
// The leader takes back what it counted during an outage.
// It is never ahead of true time: measured from the first time that a tick was applied anywhere, it
// comes to no more than the tick's `until` and what passed since.
#ifndef LOCKSTEP_KV_STATE_LEASE_LEASE_CLOCK_H_
#define LOCKSTEP_KV_STATE_LEASE_LEASE_CLOCK_H_

#include <cstdint>
#include <limits>

#include "framework/base/time.h"

namespace lockstep::kv {

// Times without a unit are lease times (leases.h), in milliseconds. A value; memory only.
class LeaseClock final {
 public:
  // It shows `time` now.
  void Set(int64_t time, MonoTime now) {
    time_ = time;
    at_ = now;
  }
  int64_t Read(MonoTime now) const { return time_ + (now - at_) / Milliseconds(1); }
  // Drops the time that it has counted beyond `time`.
  void Limit(int64_t time, MonoTime now) {
    if (Read(now) > time) Set(time, now);
  }
  // When it will show `time`, or did.
  MonoTime When(int64_t time) const {
    constexpr int64_t kFar = std::numeric_limits<int64_t>::max() / 2;
    const int64_t rest = time - time_;
    return rest >= kFar / 1'000'000 ? MonoTime{kFar} : at_ + Milliseconds(rest);
  }
  // A tick is applied now. If this clock has lagged it catches up; if the tick took longer than
  // whoever proposed it thought, that time is lost: leases may count from `until`, and nobody knows
  // which were renewed while the tick was under way.
  void OnTick(int64_t to, int64_t until, MonoTime now) {
    if (Read(now) < to) Set(to, now);
    Limit(until, now);
  }

 private:
  int64_t time_ = 0;
  MonoTime at_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_LEASE_CLOCK_H_
