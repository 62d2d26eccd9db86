// TickPace: how long ticks of lease time take, as the leader that proposes them has seen.
#ifndef LOCKSTEP_KV_STATE_LEASE_TICK_PACE_H_
#define LOCKSTEP_KV_STATE_LEASE_TICK_PACE_H_

#include <algorithm>

#include "framework/base/time.h"

namespace lockstep::kv {

// A value.
class TickPace final {
 public:
  // What the next one may take before lease time is lost. Leases last longer by that, so one that
  // took long among others that did not changes nothing.
  Duration allowance() const {
    return std::clamp(2 * std::min(last_, before_), kAllowanceMin, kAllowanceMax);
  }
  // After that another one is proposed, which tells the time better: an overloaded leader may not
  // have taken the first.
  Duration patience() const { return patience_; }

  // The tick that is due has waited so much longer, for the leader or for a quorum. Returns whether
  // the waits now add up to an outage.
  bool AddStall(Duration time) {
    stalled_ += time;
    if (stalled_ <= kOutageMin + allowance()) return false;
    stalled_ = {};
    return true;
  }
  void OnApplied(Duration took) {
    stalled_ = {};
    before_ = last_;
    last_ = took;
    patience_ = std::clamp(4 * took, kPatienceMin, kPatienceMax);
  }
  void OnFailed() { patience_ = std::min(2 * patience_, kPatienceMax); }

 private:
  static constexpr Duration kOutageMin = Seconds(1);
  static constexpr Duration kAllowanceMin = Milliseconds(20);
  static constexpr Duration kAllowanceMax = Seconds(2);
  static constexpr Duration kPatienceMin = Milliseconds(400);
  static constexpr Duration kPatienceMax = Seconds(5);

  Duration stalled_{0};
  Duration last_ = kAllowanceMin;
  Duration before_ = kAllowanceMin;
  Duration patience_ = kPatienceMin;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_LEASE_TICK_PACE_H_
