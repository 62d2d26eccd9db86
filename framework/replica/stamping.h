// Stamping: requests that a leader has accepted and that wait for their stamps.
//
// In a stamped group an entry's time comes from a clock that all groups share, and the leader draws
// it after it has accepted the request. A request that goes to the next leader is stamped anew.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_STAMPING_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_STAMPING_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/raft/raft.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// The first of `count` consecutive stamps, all greater than every stamp that any node was given
// before this call. Suspends.
using DrawStamps =
    std::function<absl::StatusOr<int64_t>(Fiber&, uint64_t count, MonoTime deadline)>;

// Draws overlap (round_pacing.h). Invariants: a draw covers only what was accepted before it began,
// and the stamps that are delivered in a term rise.
// Owned by the Replica.
class Stamping final {
 public:
  // `first`: the stamp of the forward's first item. Nothing: there are none, so refuse it.
  using Deliver = std::function<void(NodeId from, wire::Forward, std::optional<int64_t> first)>;

  // `replicate` is called behind the forwards of each draw. `hand_over` is called when this leader
  // has had no stamps for seconds: another node may reach the clock.
  Stamping(const raft::Raft& raft, DrawStamps draw, Deliver deliver,
           std::function<void()> replicate, std::function<void()> hand_over)
      : raft_(raft),
        draw_(std::move(draw)),
        deliver_(std::move(deliver)),
        replicate_(std::move(replicate)),
        hand_over_(std::move(hand_over)) {}

  // Delivers the forward later, or at once without stamps if too much waits. Does not suspend.
  void Accept(NodeId from, wire::Forward forward);
  // Suspends until every stamp that was asked for by now is in the log or given up. False at the
  // deadline.
  bool AwaitDrawn(Fiber& fiber, MonoTime deadline);

  [[noreturn]] void Run(Fiber& fiber);

 private:
  struct Accepted final {
    NodeId from;
    wire::Forward forward;
  };

  struct Running final {
    MonoTime began;
    std::vector<Accepted> batch;
  };

  void StampBatch(Fiber& fiber, uint64_t number);
  std::optional<int64_t> Draw(Fiber& fiber, uint64_t count);
  void NoteFailure(MonoTime asked, MonoTime now);

  const raft::Raft& raft_;
  DrawStamps draw_;
  Deliver deliver_;
  std::function<void()> replicate_;
  std::function<void()> hand_over_;
  // Since when all draws of that term have failed. Term 0: the last one has not.
  raft::Term failing_term_;
  MonoTime failing_since_;
  std::vector<Accepted> waiting_;
  size_t waiting_bytes_ = 0;  // also of running_
  uint64_t draws_begun_ = 0;
  std::map<uint64_t, Running> running_;       // by number
  std::pair<raft::Term, int64_t> delivered_;  // the first stamp of the last batch
  std::optional<int64_t> spare_;              // planted bug M442
  fiber::WaitQueue work_;
  fiber::WaitQueue drawn_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_STAMPING_H_
