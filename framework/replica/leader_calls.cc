#include "framework/replica/leader_calls.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/raft/configuration.h"
#include "framework/raft/quorum.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/replica/round_pacing.h"

namespace lockstep::replica {
namespace {

// A question or its answer may be lost; it is asked again after this.
constexpr Duration kQuestionTimeout = Milliseconds(500);
constexpr Duration kQuestionRetryPause = Milliseconds(20);
// Each peer has about 16 questions under way while it is busy.
constexpr size_t kOpenQuestionsMax = 2048;

}  // namespace

// An answer may outlive the process that asked, so each process starts with an id of its own.
LeaderCalls::LeaderCalls(Parts parts)
    : parts_(std::move(parts)), first_id_(parts_.environment.random.Draw("question.id")) {}

std::optional<LeaderAnswer> LeaderCalls::Ask(Fiber& fiber, uint64_t count, MonoTime deadline) {
  if (!running_.empty() && mutant::Enabled(mutant::kM441LatecomerSharesAnswer)) {
    const std::shared_ptr<Round> round = running_.begin()->second.round;
    if (round->done.Wait(fiber, deadline) && round->answer) return round->answer;
  }
  for (;;) {
    if (waiting_ == nullptr) {
      waiting_ = std::make_shared<Round>();
      work_.WakeOne();
    }
    const std::shared_ptr<Round> round = waiting_;
    const uint64_t offset = round->count;
    round->count += count;
    if (!round->done.Wait(fiber, deadline)) return std::nullopt;
    if (round->answer) return LeaderAnswer{round->answer->term, round->answer->value + offset};
  }
}

void LeaderCalls::Run(Fiber& fiber) {
  fiber::Scope answering(parts_.environment.scheduler);
  answering_ = &answering;
  const absl::Cleanup forget = [this] { answering_ = nullptr; };
  fiber::Scope asking(parts_.environment.scheduler);
  for (uint64_t number = 1;; ++number) {
    while (work_.Wait(fiber,
                      waiting_ ? std::max(paused_until_, NextRoundAt(running_)) : kNoDeadline)) {
    }
    // Others that are ready may have a question too.
    fiber.Yield();
    Running& running = running_[number];
    running.began = fiber.now();
    running.round = std::exchange(waiting_, nullptr);
    asking.Spawn("replica.question", [this, number](Fiber& own) { RunRound(own, number); });
  }
}

void LeaderCalls::RunRound(Fiber& fiber, uint64_t number) {
  Round& round = *running_.at(number).round;
  round.answer = AskOnce(fiber, number);
  if (!round.answer) paused_until_ = fiber.now() + kQuestionRetryPause;
  round.done.Set();
  running_.erase(number);
  work_.WakeOne();
}

void LeaderCalls::OnLeaderChanged() {
  for (auto& [number, running] : running_) running.news.WakeAll();
  paused_until_ = {};
  work_.WakeOne();
}

std::optional<LeaderAnswer> LeaderCalls::AskOnce(Fiber& fiber, uint64_t number) {
  Running& running = running_.at(number);
  const uint64_t count = running.round->count;
  const raft::Raft& raft = parts_.raft;
  const ReplicaId leader = raft.leader();
  const ReplicaId self = parts_.ids.ReplicaAt(parts_.environment.node);
  if (leader == NodeId(0)) return std::nullopt;
  if (leader == self) return AnswerHere(fiber, count, NodeId(0));
  const raft::Term confirms = raft.hard_state().abstains ? raft::Term(0) : raft.term();
  parts_.send(parts_.ids.NodeOf(leader),
              wire::Question{parts_.group, first_id_ + number, confirms, count, self});
  const MonoTime deadline = fiber.now() + kQuestionTimeout;
  while (!running.answer && raft.leader() == leader && running.news.Wait(fiber, deadline)) {
  }
  if (!running.answer || running.answer->term == raft::Term(0)) return std::nullopt;
  return LeaderAnswer{running.answer->term, running.answer->value};
}

// As for a read index, the leader must have committed an entry of its term: only then is its
// configuration the newest.
bool LeaderCalls::IsQuorumWith(NodeId witness) const {
  const raft::Raft& raft = parts_.raft;
  if (witness == NodeId(0) || raft.TermAt(raft.commit()) != raft.term()) return false;
  const auto confirms = [&](ReplicaId voter) -> std::optional<bool> {
    const NodeId node = parts_.ids.NodeOf(voter);
    return node == witness || node == parts_.environment.node;
  };
  return raft::Outcome(raft.configuration(), confirms) == raft::VoteOutcome::kWon;
}

std::optional<LeaderAnswer> LeaderCalls::AnswerHere(Fiber& fiber, uint64_t count, NodeId witness) {
  const raft::Raft& raft = parts_.raft;
  const raft::Term term = raft.term();
  const auto leads = [&] { return raft.role() == raft::Role::kLeader && raft.term() == term; };
  if (!leads()) return std::nullopt;
  const MonoTime deadline = fiber.now() + kQuestionTimeout;
  const bool is_confirmed = IsQuorumWith(witness);
  marks::Sometimes(is_confirmed, kMarkConfirmedByQuestion);
  if (!is_confirmed) {
    if (!parts_.reads.Await(fiber, deadline) || !leads()) return std::nullopt;
  }
  const absl::StatusOr<uint64_t> value = parts_.answer(fiber, count, deadline);
  if (!value.ok() || !leads()) return std::nullopt;
  return LeaderAnswer{term, *value};
}

void LeaderCalls::OnQuestion(NodeId from, const wire::Question& question) {
  if (answering_ == nullptr || answering_->size() >= kOpenQuestionsMax) return;
  const ReplicaId asker = question.replica == ReplicaId(0) ? from : question.replica;
  if (parts_.ids.NodeOf(asker) != from) return;
  answering_->Spawn("replica.answer", [this, from, asker, question](Fiber& fiber) {
    const NodeId witness = question.term == parts_.raft.term() ? from : NodeId(0);
    LeaderAnswer answer = AnswerHere(fiber, question.count, witness).value_or(LeaderAnswer());
    // A node that was dropped gets no stamps, so the replicas that it kept take no more writes.
    if (question.count > 0 &&
        std::ranges::count(raft::Members(parts_.raft.configuration()), asker) == 0)
      answer = {};
    parts_.send(from, wire::Answer{parts_.group, question.id, answer.term, answer.value});
  });
}

void LeaderCalls::OnAnswer(const wire::Answer& answer) {
  const auto asked = running_.find(answer.id - first_id_);
  if (asked == running_.end()) return;
  asked->second.answer = answer;
  asked->second.news.WakeAll();
}

}  // namespace lockstep::replica
