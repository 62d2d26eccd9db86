// LeaderCalls: questions that a group's leader answers from its memory, such as the next stamps.
//
// The leader answers only when a quorum has confirmed it after the question was asked, so no later
// leader can have answered an earlier question. A follower's question is that follower's
// confirmation. With three voters it therefore needs no round of heartbeats.
//
// Callers that arrive while a question is under way share the next (round_pacing.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LEADER_CALLS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LEADER_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/raft/raft.h"
#include "framework/replica/reads.h"
#include "framework/replica/replica_ids.h"
#include "framework/runtime/environment.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

struct LeaderAnswer final {
  raft::Term term;  // of the leader
  uint64_t value = 0;
};

// Owned by the Replica. Everything in Parts outlives it.
class LeaderCalls final {
 public:
  struct Parts final {
    GroupId group;
    runtime::Environment& environment;
    const raft::Raft& raft;
    const ReplicaIds& ids;
    Reads& reads;
    std::function<void(NodeId to, wire::Frame)> send;
    // At a confirmed leader: the first of `count` consecutive values. May suspend.
    std::function<absl::StatusOr<uint64_t>(Fiber&, uint64_t count, MonoTime deadline)> answer;
  };

  explicit LeaderCalls(Parts parts);
  LeaderCalls(const LeaderCalls&) = delete;
  LeaderCalls& operator=(const LeaderCalls&) = delete;

  // The first of `count` values that are the caller's alone; with 0, a value that others may get
  // too. Suspends. Nothing: no leader answered before the deadline.
  std::optional<LeaderAnswer> Ask(Fiber& fiber, uint64_t count, MonoTime deadline);

  // Sends questions and answers those of peers, until it is unwound.
  [[noreturn]] void Run(Fiber& fiber);

  // These do not suspend.
  void OnQuestion(NodeId from, const wire::Question& question);
  void OnAnswer(const wire::Answer& answer);
  void OnLeaderChanged();

 private:
  struct Round final {
    uint64_t count = 0;
    std::optional<LeaderAnswer> answer;
    fiber::Event done;
  };

  struct Running final {
    MonoTime began;
    std::shared_ptr<Round> round;
    std::optional<wire::Answer> answer;
    fiber::WaitQueue news;
  };

  void RunRound(Fiber& fiber, uint64_t number);
  std::optional<LeaderAnswer> AskOnce(Fiber& fiber, uint64_t number);
  // `witness` followed this leader after the question was asked; 0: nobody is known to.
  std::optional<LeaderAnswer> AnswerHere(Fiber& fiber, uint64_t count, NodeId witness);
  bool IsQuorumWith(NodeId witness) const;

  Parts parts_;
  std::shared_ptr<Round> waiting_;       // the callers of the next question
  std::map<uint64_t, Running> running_;  // by number
  const uint64_t first_id_;              // a question's id is this plus its number
  MonoTime paused_until_;                // after a failure
  fiber::WaitQueue work_;
  fiber::Scope* answering_ = nullptr;  // on the stack of Run
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LEADER_CALLS_H_
