// SweepPace: decides when a leader proposes the next sweep.
//
// Every request waits behind a sweep that is being applied, so sweeps take turns with clients. But
// they must outrun the writes, or a busy node would fill its disk.
#ifndef LOCKSTEP_KV_STATE_MVCC_SWEEP_PACE_H_
#define LOCKSTEP_KV_STATE_MVCC_SWEEP_PACE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "framework/base/time.h"

namespace lockstep::kv {

// `writes` is a running count of the puts and deletions that the leader has applied.
class SweepPace final {
 public:
  SweepPace(size_t changes_per_sweep, size_t in_flight_max)
      : writes_per_sweep_((changes_per_sweep + 1) / 2), in_flight_max_(in_flight_max) {}

  // Earlier writes ask for no haste.
  void Restart(uint64_t writes) { matched_writes_ = writes; }

  // True: the caller proposes a sweep, and calls OnEnded after it.
  bool TryStart(MonoTime now, uint64_t writes) {
    const uint64_t unmatched = writes - matched_writes_;
    const bool has_turn = in_flight_ == 0 && (unmatched == 0 || now >= rests_until_);
    if (in_flight_ == in_flight_max_ || (!has_turn && unmatched < writes_per_sweep_)) return false;
    matched_writes_ += std::min(unmatched, writes_per_sweep_);
    ++in_flight_;
    return true;
  }
  void OnEnded(MonoTime began, MonoTime now) {
    --in_flight_;
    rests_until_ = now + std::min(kRestFactor * (now - began), kRestMax);
  }

 private:
  static constexpr int64_t kRestFactor = 3;
  static constexpr Duration kRestMax = Milliseconds(100);

  const uint64_t writes_per_sweep_;
  const size_t in_flight_max_;
  size_t in_flight_ = 0;
  uint64_t matched_writes_ = 0;
  MonoTime rests_until_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_SWEEP_PACE_H_
