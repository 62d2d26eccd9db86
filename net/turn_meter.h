// TurnMeter: logs `loop.long_turn` when one turn of an event loop takes much CPU time. During a
// turn the loop polls no socket and no timer, so its node answers nobody.
#ifndef LOCKSTEP_NET_TURN_METER_H_
#define LOCKSTEP_NET_TURN_METER_H_

#include <functional>

#include "framework/base/time.h"
#include "framework/runtime/trace.h"

namespace lockstep::net {

class Loop;

// It counts the thread's CPU time, so a busy machine or a paused process causes no report. That
// clock needs a system call, and is read at most 20 times a second. A report may therefore be up to
// 50 ms too low, but is never too high.
//
// Measures while it lives, on the thread that runs the loop. Borrows the loop and the trace.
class TurnMeter final {
 public:
  // `on_harmful` is called after a turn of a second or more, which can cause an election.
  TurnMeter(Loop& loop, runtime::Trace& trace, std::function<void()> on_harmful = nullptr);
  TurnMeter(const TurnMeter&) = delete;
  TurnMeter& operator=(const TurnMeter&) = delete;
  ~TurnMeter();

  void OnTurnEnded();

 private:
  Loop& loop_;
  runtime::Trace& trace_;
  const std::function<void()> on_harmful_;
  Duration sampled_cpu_;
  MonoTime sampled_;
  MonoTime last_ended_;
};

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_TURN_METER_H_
