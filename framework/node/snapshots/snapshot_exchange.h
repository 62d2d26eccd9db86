// SnapshotExchange: the snapshots that a shard sends to followers and takes in from leaders.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_EXCHANGE_H_
#define LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_EXCHANGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/log/log.h"
#include "framework/log/pace.h"
#include "framework/machine/ordered_store.h"
#include "framework/node/peers/peer_transport.h"
#include "framework/node/snapshots/snapshot_transfer.h"
#include "framework/node/snapshots/snapshot_turns.h"
#include "framework/replica/replica.h"
#include "framework/replica/snapshot_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// Invariants: one stream at a time is taken in for a group; of two snapshots for one follower the
// older is given up.
// Owned by the Shard. Everything that it is given outlives it.
class SnapshotExchange final {
 public:
  struct Parts {
    runtime::Environment& environment;
    machine::OrderedStore& store;
    SnapshotStore& staged;
    Log& log;
    PeerTransport& transport;
    std::function<Replica*(GroupId)> group;  // null: it is not here
  };
  SnapshotExchange(Parts parts, const SnapshotOptions& options)
      : parts_(std::move(parts)),
        options_(options),
        pace_(options.bytes_per_second),
        turns_(options.sent_at_once) {}

  // Brings the follower what it lacks, from the log if that still has it (log_feed.h), as soon as
  // it is its turn, in fibers of the scope. Then calls Replica::SnapshotSent.
  void Send(fiber::Scope& scope, GroupId group, NodeId to);

  // Takes in what a peer streams, hands it to the group's replica and answers. Suspends.
  void Receive(Fiber& fiber, const wire::Hello& from, runtime::Stream& stream,
               wire::FrameDecoder& decoder);

 private:
  void SendNext(fiber::Scope& scope, NodeId to);
  void SendOne(Fiber& fiber, const SnapshotOrder& order);
  absl::StatusOr<raft::SnapshotMeta> Stream(Fiber& fiber, Replica& replica,
                                            const SnapshotOrder& order,
                                            const std::function<bool()>& is_wanted);
  absl::Status ReceiveInTurn(Fiber& fiber, const wire::SnapshotBegin& begin,
                             runtime::Stream& stream, wire::FrameDecoder& decoder);
  absl::Status Install(NodeId from, const wire::SnapshotBegin& begin);

  const Parts parts_;
  const SnapshotOptions options_;
  Pace pace_;
  SnapshotTurns turns_;
  // The newest snapshot that is or was sent, by group and follower.
  std::map<std::pair<GroupId, NodeId>, uint64_t> sending_;
  // Who sends a snapshot of the group just now.
  std::map<GroupId, runtime::Stream*> receiving_;
  fiber::WaitQueue received_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_EXCHANGE_H_
