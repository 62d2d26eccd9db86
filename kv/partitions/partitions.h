// Partitions: a node's way to the partitions and to their clock.
#ifndef LOCKSTEP_KV_PARTITIONS_PARTITIONS_H_
#define LOCKSTEP_KV_PARTITIONS_PARTITIONS_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/node/group_client.h"
#include "kv/partitions/partition_map.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/router.h"
#include "kv/partitions/stamp_history.h"

namespace lockstep::ranges {

inline constexpr uint32_t kLargeRangesVersion = 7;  // of the peer protocol

// UNAVAILABLE, with a text that tells clients that nothing happened.
absl::Status Unavailable(const std::string& why);

// For a request whose deadline came during a transfer.
absl::Status StillMoving(const Partition& partition);

// Runs `work(fiber, i)` for every i below `count` at the same time, and waits for all. Suspends.
void InParallel(Fiber& fiber, size_t count, absl::FunctionRef<void(Fiber&, size_t)> work);

// Used on shard 0. Methods with a Fiber suspend, and their errors name the partition.
class Partitions final {
 public:
  // Has Router::SetMap called, or says why there is no map. May suspend.
  using FindMap = std::function<absl::Status(Fiber&, MonoTime deadline)>;

  // `clock`: a client of the group whose office hands out stamps.
  Partitions(runtime::Environment& environment, const replica::GroupClient& clock, FindMap find_map)
      : environment_(environment), clock_(clock), find_map_(std::move(find_map)) {}

  absl::StatusOr<std::shared_ptr<const PartitionMap>> Map(Fiber& fiber, MonoTime deadline);
  Router& router() { return router_; }
  bool LeadsHere(Fiber& fiber, const Partition& partition) const;
  replica::GroupClient Group(const Partition& partition) const {
    return clock_.Of(partition.group);
  }

  // UNAVAILABLE, RESOURCE_EXHAUSTED: nothing happened. DEADLINE_EXCEEDED: it may still be applied.
  absl::StatusOr<internal::Result> Propose(Fiber& fiber, const Partition& partition,
                                           const internal::Command& command, MonoTime deadline,
                                           machine::Purpose purpose = machine::Purpose::kRequest);
  // Asks this node's replica as it is. UNAVAILABLE.
  absl::StatusOr<internal::Answer> Query(Fiber& fiber, const Partition& partition,
                                         const internal::Query& query);
  // Asks any replica, after CatchUp unless the stamp is 0. UNAVAILABLE.
  absl::StatusOr<internal::Answer> Read(Fiber& fiber, const Partition& partition,
                                        const internal::Query& query, Stamp stamp,
                                        MonoTime deadline);
  // Likewise. With `node`, it asks that node's replica.
  absl::StatusOr<internal::ReplicaDescription> Describe(Fiber& fiber, const Partition& partition,
                                                        Stamp stamp, MonoTime deadline,
                                                        NodeId node = NodeId(0));
  // Afterwards this node's replica has all that the partition will ever have up to the stamp.
  // UNAVAILABLE. REQUIRES: the stamp was handed out, or is kNewest.
  absl::Status CatchUp(Fiber& fiber, const Partition& partition, Stamp stamp, MonoTime deadline);

  // Whether the partition's log may have the commands of protocol 7, as far as this node knows.
  bool AllowsLargeRanges(Fiber& fiber, const Partition& partition);

  // A stamp that is greater than all that were handed out before this call. UNAVAILABLE.
  absl::StatusOr<Stamp> Draw(Fiber& fiber, MonoTime deadline);
  // One that is a moment old at most.
  absl::StatusOr<Stamp> Recent(Fiber& fiber, MonoTime deadline);
  // INVALID_ARGUMENT: the clock has not handed out that stamp yet. `what` names it.
  absl::Status CheckIsPast(Fiber& fiber, Stamp stamp, const char* what, MonoTime deadline);
  // Likewise, and OUT_OF_RANGE if a restore has lost the state at that stamp.
  absl::Status CheckIsOfHistory(Fiber& fiber, Stamp stamp, const char* what, MonoTime deadline);
  // Borrows it. Call it before the first request.
  void set_history(StampHistory& history) { history_ = &history; }
  StampHistory& history() { return *history_; }
  // The greatest that this node has seen; 0 at first.
  Stamp known() const { return known_; }
  // Roughly the present stamp, once this node has seen any.
  Stamp Estimate() const { return known_ + (now() - known_at_).count(); }
  // Led by this node, and with locks that have outlasted their gateways (upkeep.h).
  std::set<GroupId>& with_old_locks() { return with_old_locks_; }
  MonoTime now() const { return environment_.scheduler.now(); }

 private:
  void Note(Stamp stamp, MonoTime asked);

  runtime::Environment& environment_;
  replica::GroupClient clock_;
  FindMap find_map_;
  StampHistory* history_ = nullptr;
  Router router_{environment_, clock_};
  std::set<GroupId> upgraded_;
  std::set<GroupId> with_old_locks_;
  Stamp known_ = 0;
  MonoTime known_at_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_PARTITIONS_H_
