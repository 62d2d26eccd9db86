#include "sim/cluster/client_turns.h"

#include <algorithm>
#include <limits>

#include "framework/base/check.h"

namespace lockstep::sim {
namespace {

constexpr Stream kTurn = "client.turn";
constexpr Stream kBurst = "client.burst";
constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

}  // namespace

bool ClientTurns::Await(Fiber& fiber, Duration think) {
  if (started_ && silence_ != nullptr) silence_->Offer(client_, /*is_suggested=*/false);
  if (!started_) start_ = fiber.now();
  started_ = true;
  Draws& draws = world_.draws();
  uint64_t burst = JoinBurst(think);
  // On the tape before it is known whether the client goes on: a replay thinks for as long.
  const Duration since_start = fiber.now() + think - start_;
  CHECK_GE(since_start.count(), 0);
  uint64_t when = kNever;
  if (draws.replaying(kTurn)) {
    const uint64_t end = draws.ReplayEnd(kTurn, client_);
    while (when == kNever && next_ < end) when = draws.Given(kTurn, client_, 0, kNever), ++next_;
    if (when == kNever) return false;
  } else {
    when = draws.Given(kTurn, client_, static_cast<uint64_t>(since_start.count()), kNever);
    ++next_;
  }
  burst = draws.Given(kBurst, KeyOf(client_, next_), burst, 0);
  burst_seed_ = burst == 0 ? 0 : base::KeyedDraw(draws.seed(), kBurst.name(), burst, 0) | 1;
  const MonoTime instant = start_ + Nanoseconds(static_cast<int64_t>(when));
  if (instant > fiber.now()) fiber.SleepUntil(instant);
  WaitOutSilence(fiber);
  return go_on_();
}

uint64_t ClientTurns::JoinBurst(Duration& think) const {
  const auto period = static_cast<int64_t>(world_.rates().burst_period_ns);
  if (period == 0 || think == Duration(0)) return 0;
  const int64_t now = world_.now().ns;
  const int64_t burst = std::max((now + think.count() + period / 2) / period, now / period + 1);
  think = Nanoseconds(burst * period - now);
  return static_cast<uint64_t>(burst);
}

bool ClientTurns::TakesStep(uint64_t key, uint64_t kind) {
  return world_.draws().Given("client.step", KeyOf(client_, key), kind + 1, 0) != 0;
}

std::optional<Duration> ClientTurns::DrawRepeat(uint64_t key) {
  Draws& draws = world_.draws();
  const uint64_t request = KeyOf(client_, key);
  if (!draws.Chance("client.repeat", request, world_.rates().repeat_percent * kPercent))
    return std::nullopt;
  constexpr uint64_t kSoonNs = 100'000;
  return Duration(draws.LogUniform("client.repeat_wait", request, kSoonNs, 3'000'000'000, kSoonNs));
}

bool ClientTurns::SuggestSilence(Fiber& fiber) {
  if (silence_ != nullptr) silence_->Offer(client_, /*is_suggested=*/true);
  return WaitOutSilence(fiber);
}

bool ClientTurns::WaitOutSilence(Fiber& fiber) {
  if (silence_ == nullptr || world_.now() >= silence_->ends()) return false;
  fiber.SleepFor(silence_->ends() - world_.now());
  return true;
}

base::SequentialRandom ClientTurns::Random() const {
  CHECK_GT(next_, 0u) << "no turn yet";
  return base::SequentialRandom(
      base::KeyedDraw(world_.draws().seed(), kTurn.name(), client_, next_ - 1));
}

}  // namespace lockstep::sim
