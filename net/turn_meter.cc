#include "net/turn_meter.h"

#include <ctime>
#include <utility>

#include "framework/base/check.h"
#include "net/loop.h"

namespace lockstep::net {
namespace {

constexpr Duration kCpuSamplePeriod = Milliseconds(50);
constexpr Duration kLongTurn = Milliseconds(250);
// The default election timeout.
constexpr Duration kHarmfulTurn = Seconds(1);

Duration ReadThreadCpuTime() {
  timespec used{};
  CHECK_EQ(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used), 0);
  return Seconds(used.tv_sec) + Nanoseconds(used.tv_nsec);
}

}  // namespace

TurnMeter::TurnMeter(Loop& loop, runtime::Trace& trace, std::function<void()> on_harmful)
    : loop_(loop),
      trace_(trace),
      on_harmful_(std::move(on_harmful)),
      sampled_cpu_(ReadThreadCpuTime()),
      sampled_(ReadMonotonicClock()),
      last_ended_(sampled_) {
  CHECK(loop_.meter_ == nullptr);
  loop_.meter_ = this;
}

TurnMeter::~TurnMeter() { loop_.meter_ = nullptr; }

void TurnMeter::OnTurnEnded() {
  const MonoTime now = ReadMonotonicClock();
  // The most CPU time that the other turns since the sample can have taken.
  const Duration earlier = std::exchange(last_ended_, now) - sampled_;
  if (now - sampled_ < kCpuSamplePeriod) return;
  sampled_ = now;
  const Duration cpu = ReadThreadCpuTime();
  const Duration took = cpu - std::exchange(sampled_cpu_, cpu) - earlier;
  if (took < kLongTurn) return;
  if (took >= kHarmfulTurn && on_harmful_) on_harmful_();
  trace_.Emit(took < kHarmfulTurn ? runtime::TraceLevel::kInfo : runtime::TraceLevel::kWarning,
              "loop.long_turn", {{"cpu_ms", int64_t{took / Milliseconds(1)}}});
}

}  // namespace lockstep::net
