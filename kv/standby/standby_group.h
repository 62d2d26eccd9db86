// StandbyGroup: the standby's own keyspace, as the member that follows etcd sees it.
#ifndef LOCKSTEP_KV_STANDBY_STANDBY_GROUP_H_
#define LOCKSTEP_KV_STANDBY_STANDBY_GROUP_H_

#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "kv/standby/etcd_source.h"
#include "kv/state/command.h"
#include "kv/state/standby/standby_row.h"
#include "lockstep/group.h"

namespace lockstep::kv {

// A step takes versions until it has so many bytes.
inline constexpr limits::Tunable<size_t> kStandbyStepBytes{"standby.step_bytes", size_t{256} << 10,
                                                           16, 1024};

std::string EncodeStandbyStep(const StandbyStep& step);
std::string EncodeStandbyStateQuery();
// The answer to either. A refusal becomes an error with its code and text.
absl::StatusOr<StandbyState> DecodeStandbyState(const absl::StatusOr<std::string>& outcome);
StandbyLeases EncodeStandbyLeases(const LeaseTtlMap& ttls);

// Lives for one epoch, and serves any number of fibers. After an error, the outcome of a step may
// be unknown; the next claim settles it. Functions with a fiber suspend.
class StandbyGroup final {
 public:
  explicit StandbyGroup(Group group) : group_(std::move(group)) {}

  // Applies the step in the epoch of the claim, which must be the first step.
  absl::Status Propose(Fiber& fiber, StandbyStep step);
  // Of each later entry.
  void set_timeout(Duration timeout) { timeout_ = timeout; }
  // As of the last step.
  const StandbyState& state() const { return state_; }
  // False at the deadline.
  bool AwaitRevision(Fiber& fiber, int64_t revision, MonoTime deadline);

  // What this member has applied by now, an operator's steps included.
  absl::StatusOr<StandbyState> ReadState(Fiber& fiber);
  // The response of a query of this member's state.
  absl::StatusOr<std::string> Query(Fiber& fiber, CommandKind kind,
                                    const google::protobuf::MessageLite& request);

 private:
  absl::Status ProposeEntry(Fiber& fiber, StandbyStep& step);

  const Group group_;
  StandbyState state_;
  uint64_t epoch_ = 0;
  Duration timeout_ = Seconds(60);  // a revision that deletes a million keys is one entry
  fiber::Semaphore turn_{1};        // the parts of a step must not mix with another
  fiber::WaitQueue changed_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_STANDBY_GROUP_H_
