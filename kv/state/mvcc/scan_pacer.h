// ScanPacer: lets other fibers run during a long scan, so that a leader still sends heartbeats.
#ifndef LOCKSTEP_KV_STATE_MVCC_SCAN_PACER_H_
#define LOCKSTEP_KV_STATE_MVCC_SCAN_PACER_H_

#include <cstddef>

#include "framework/base/tunable.h"
#include "framework/fiber/client_limit.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::kv {

class ScanPacer final {
 public:
  // Call it after each row. Suspends about once per millisecond of work.
  void Pass(Fiber& fiber, size_t row_bytes) {
    cost_ += row_bytes + kRowCost;
    if (cost_ < kTurnCost()) return;
    cost_ = 0;
    fiber::YieldTurn(fiber);
  }

 private:
  static constexpr size_t kRowCost = 1024;
  static constexpr limits::Tunable<size_t> kTurnCost{"kv.scan_turn_cost", size_t{2} << 20, kRowCost,
                                                     8 * kRowCost};

  size_t cost_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_SCAN_PACER_H_
