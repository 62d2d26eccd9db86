// Mirror: the rows that a standby has copied from its primary's log archive.
//
// A replica with a mirror shows these in place of its own state, which stays empty. It never has a
// leader, so it runs no duty, and it refuses all proposals.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_MIRROR_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_MIRROR_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// UNAVAILABLE, so that clients try another endpoint.
inline absl::Status StandbyError() {
  return absl::UnavailableError(
      "this node is a standby, and serves only stale reads: send this request to the primary");
}

// Used on one thread, and outlives its replicas and their views. Methods with a Fiber suspend.
class Mirror {
 public:
  struct Position final {
    raft::Index applied;  // 0: the group has no rows here
    uint32_t agreed_version = 0;
    uint32_t machine_version = machine::kFirstMachineVersion;
  };

  virtual ~Mirror() = default;
  virtual Position PositionOf(GroupId group) const = 0;
  // False at the deadline.
  virtual bool AwaitApplied(Fiber& fiber, GroupId group, raft::Index index, MonoTime deadline) = 0;
  // These two REQUIRE that the group has rows here. The machine's exceptions pass through.
  virtual absl::StatusOr<std::string> Query(Fiber& fiber, GroupId group, std::string_view request,
                                            MonoTime deadline) = 0;
  virtual std::unique_ptr<machine::StoreView> Snapshot(GroupId group) = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_MIRROR_H_
