// A replica asks its leader, and has its entries stamped (leader_calls.h, stamping.h).
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/replica/mutants.h"
#include "framework/replica/premise_observer.h"
#include "framework/replica/replica.h"
#include "framework/runtime/timeline.h"

namespace lockstep::replica {

void Replica::OpenLeaderCalls() {
  if (options_.draw_stamps) {
    stamping_ = std::make_unique<Stamping>(
        *raft_, options_.draw_stamps,
        [this](NodeId from, wire::Forward forward, std::optional<int64_t> first) {
          TakeForward(from, std::move(forward), first);
        },
        [this] { Step(Core().Replicate()); }, [this] { OnStampsFail(); });
  } else if (options_.office == nullptr) {
    return;
  }
  calls_ = std::make_unique<LeaderCalls>(LeaderCalls::Parts{
      options_.group, environment_, *raft_, ids(), reads_,
      [this](NodeId to, wire::Frame frame) { peers_.SendFrame(to, std::move(frame)); },
      [this](Fiber& fiber, uint64_t count, MonoTime deadline) {
        return stamping_ != nullptr ? EndOfAccepted(fiber, deadline)
                                    : options_.office->Answer(fiber, *this, count, deadline);
      }});
}

void Replica::OnStampsFail() {
  lacks_stamps_ = true;
  UpdatePriority();
  GiveUpLeadership();
  waiters_.stamps_failed.WakeOne();
}

void Replica::AwaitStamps(Fiber& fiber) {
  constexpr Duration kProbePause = Seconds(1);
  // A link that comes and goes would otherwise cost a pause each time.
  constexpr int kProbesInARow = 10;
  for (;;) {
    while (!lacks_stamps_) waiters_.stamps_failed.Wait(fiber);
    for (int passed = 0; passed < kProbesInARow;) {
      fiber.SleepFor(kProbePause);
      passed = options_.draw_stamps(fiber, 1, fiber.now() + kProbePause).ok() ? passed + 1 : 0;
    }
    lacks_stamps_ = false;
    UpdatePriority();
  }
}

absl::StatusOr<uint64_t> Replica::EndOfAccepted(Fiber& fiber, MonoTime deadline) {
  if (mutant::Enabled(mutant::kM440ReadSkipsAccepted)) return raft_->commit().value();
  if (!stamping_->AwaitDrawn(fiber, deadline)) {
    return absl::DeadlineExceededError("the clock does not answer");
  }
  return raft_->last_index().value();
}

absl::StatusOr<uint64_t> Replica::AskLeader(Fiber& fiber, uint64_t count, MonoTime deadline) {
  if (options_.office == nullptr) return absl::FailedPreconditionError("the group has no office");
  PremiseObserver* const premises = PremisesOf(observer_, options_.group);
  const PremiseObserver::Begin begin = BeginRequest(premises);
  const runtime::StageTimer asking(fiber, runtime::Stage::kTimestamp, options_.group);
  const std::optional<LeaderAnswer> answer = calls_->Ask(fiber, count, deadline);
  if (!answer) return absl::DeadlineExceededError("no leader answered in time");
  if (premises != nullptr) premises->OnLeaderAnswer(begin, answer->term, answer->value, count);
  return answer->value;
}

absl::Status Replica::CatchUpWithAccepted(Fiber& fiber, WallTime stamp, MonoTime deadline) {
  if (stamping_ == nullptr) return absl::FailedPreconditionError("the group has no stamps");
  const raft::SnapshotMeta& applied = applier_->applied();
  PremiseObserver* const premises = PremisesOf(observer_, options_.group);
  const PremiseObserver::Begin begin = BeginRequest(premises);
  const auto caught_up = [&] {
    if (premises != nullptr) premises->OnCaughtUpWith(begin, stamp.ns, applied.index);
    return absl::OkStatus();
  };
  if (applied.timestamp_ns >= stamp.ns) return caught_up();
  const runtime::StageTimer waiting(fiber, runtime::Stage::kCatchUp, options_.group);
  const std::optional<LeaderAnswer> end = calls_->Ask(fiber, 0, deadline);
  if (!end) return absl::DeadlineExceededError("no leader confirmed the read in time");
  if (premises != nullptr) premises->OnLeaderAnswer(begin, end->term, end->value, 0);
  // The leader's last entries may never be committed. An entry of a later term settles that.
  while (std::pair(applied.term, applied.index) < std::pair(end->term, raft::Index(end->value))) {
    if (!waiters_.applied.Wait(fiber, deadline)) {
      return absl::DeadlineExceededError("earlier writes were not applied in time");
    }
  }
  return caught_up();
}

void Replica::ReceiveQuestion(NodeId from, const wire::Question& question) {
  if (calls_ != nullptr) calls_->OnQuestion(from, question);
}

void Replica::ReceiveAnswer(const wire::Answer& answer) {
  if (calls_ != nullptr) calls_->OnAnswer(answer);
}

}  // namespace lockstep::replica
