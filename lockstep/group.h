// Group: a module's handle to one Raft group of its node.
#ifndef LOCKSTEP_LOCKSTEP_GROUP_H_
#define LOCKSTEP_LOCKSTEP_GROUP_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep {
namespace replica {
class GroupClient;
}  // namespace replica

// Cheap to copy, and valid while its module exists. It works on leaders and followers alike.
// Methods with a Fiber suspend. They fail with DEADLINE_EXCEEDED, or with UNAVAILABLE while this
// replica is starting, is fetching its state or has diverged.
class Group final {
 public:
  // What this replica knows.
  struct State final {
    NodeId leader;  // 0: none is known
    uint64_t applied_index = 0;
    uint32_t protocol_version = 0;  // on which the members have agreed
    bool is_disk_full = false;
    bool awaits_state = false;  // it is fetching the leader's
    bool has_diverged = false;  // it refuses commands and queries
  };
  struct Time final {
    WallTime clock;    // by a majority of the voters
    WallTime settled;  // `clock`, less the jumps that a corrected clock can still undo
  };
  // A longer gap between the times of two entries counts as a jump.
  static constexpr Duration kTimeStepMax = Seconds(900);

  // Borrows the client.
  explicit Group(replica::GroupClient& client) : client_(std::shared_ptr<void>(), &client) {}

  // Another group of this node.
  Group Of(GroupId other) const;

  // Applies the command once on every replica, and returns its result. RESOURCE_EXHAUSTED: it had
  // no effect. DEADLINE_EXCEEDED, ABORTED: the outcome is unknown.
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime deadline) const;
  // A linearizable query.
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string request, MonoTime deadline) const;
  // Queries this replica's state, which may be stale unless CatchUp came first.
  absl::StatusOr<std::string> QueryLocally(Fiber& fiber, std::string request,
                                           MonoTime deadline) const;
  // Waits until this replica has every write that was acknowledged before the call.
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline) const;
  // Returns this replica's applied index once it has reached `at_least`.
  absl::StatusOr<uint64_t> AwaitApplied(Fiber& fiber, uint64_t at_least, MonoTime deadline) const;
  // False if no leader is known at the deadline.
  bool AwaitLeader(Fiber& fiber, MonoTime deadline) const;
  // These three need neither a leader nor a readable state.
  absl::StatusOr<State> GetState(Fiber& fiber, MonoTime deadline) const;
  absl::StatusOr<Time> GetTime(Fiber& fiber, MonoTime deadline) const;
  absl::StatusOr<uint64_t> StoreBytes(Fiber& fiber, MonoTime deadline) const;  // on this disk

  // Has the members agree on a protocol version, which shuts out older programs permanently.
  // FAILED_PRECONDITION: a member is older, or is not connected.
  absl::Status AgreeOnProtocol(Fiber& fiber, uint32_t version, MonoTime deadline) const;
  // For ModuleSpec::predates_versions. Raises the state machine version from 1 once the node's
  // first group has agreed on protocol 7. Returns when it is raised, which needs every member.
  // A typed service with slots is raised only by `lockstep upgrade finish`.
  void RaiseFirstVersion(Fiber& fiber) const;

  // The framework's full interface, with membership and storage (framework/node/group_client.h).
  replica::GroupClient& client() const { return *client_; }

 private:
  std::shared_ptr<replica::GroupClient> client_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_GROUP_H_
