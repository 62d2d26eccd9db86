// StandbyPhases: the machine's part of a standby of etcd. It applies the steps of standby.proto,
// and keeps clients out until the promotion. kv/standby talks to etcd and proposes the steps.
#ifndef LOCKSTEP_KV_STATE_STANDBY_STANDBY_PHASES_H_
#define LOCKSTEP_KV_STATE_STANDBY_STANDBY_PHASES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/machine/state_machine.h"
#include "kv/state/alarms.h"
#include "kv/state/standby/etcd_copy.h"

namespace lockstep::kv {

// Of the peer protocol. Earlier programs do not know kStandbyStep.
inline constexpr uint32_t kEtcdStandbyVersion = 9;
// A promotion later than this after the fence is refused: an operator may have lifted it by hand.
inline constexpr Duration kFencedTimeMax = Seconds(120);

// Invariant: state_ is what the store holds after everything that was applied.
// Borrows the alarms. Functions with a fiber may suspend.
class StandbyPhases final {
 public:
  // `awaits_etcd`: this node has --standby-of, so it does not answer from an empty keyspace.
  StandbyPhases(const EtcdCopy& copy, const Alarms& alarms, bool awaits_etcd)
      : copy_(copy), alarms_(alarms), awaits_etcd_(awaits_etcd) {}

  absl::Status Load(Fiber& fiber, const machine::StoreView& view);

  // From the first claim until the promotion.
  bool is_standby() const {
    return state_.phase() != StandbyState::NONE && state_.phase() != StandbyState::PROMOTED;
  }
  // Both take the bytes with their kind, and without the actor. They return null or kIsStandby.
  Verdict RefusalOfCommand(std::string_view command) const;
  absl::StatusOr<Verdict> RefusalOfQuery(Fiber& fiber, std::string_view query,
                                         const machine::StoreView& view);

  // The outcome of kStandbyStep. A refused step changes no key, lease or user.
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view body,
                                    machine::StoreTransaction& store,
                                    const machine::ApplyContext& context);
  // The outcome of kStandbyState.
  static absl::StatusOr<std::string> Query(Fiber& fiber, const machine::StoreView& view);

 private:
  // One step, and where it is applied.
  struct Applied final {
    const StandbyStep& step;
    machine::StoreTransaction& store;
    int64_t now_ms = 0;
    bool has_more = false;
  };

  // True: the step is whole, and `step` is that.
  absl::StatusOr<bool> JoinParts(Fiber& fiber, StandbyStep& step, machine::StoreTransaction& store);
  void DropParts(machine::StoreTransaction& store);
  absl::StatusOr<Verdict> Dispatch(Fiber& fiber, Applied& applied);
  absl::StatusOr<Verdict> ApplyLoadStep(Fiber& fiber, Applied& applied);
  absl::StatusOr<Verdict> ApplyFollowingStep(Fiber& fiber, const Applied& applied);
  Verdict Claim(const Applied& applied);
  Verdict RequestSwitch(const Applied& applied);
  absl::StatusOr<Verdict> Force(Fiber& fiber, const Applied& applied);
  absl::StatusOr<Verdict> Promote(Fiber& fiber, const Applied& applied);
  // Ends the epoch, and with it any switch.
  void EndEpoch(const std::string& why, machine::StoreTransaction& store);

  const EtcdCopy copy_;
  const Alarms& alarms_;
  const bool awaits_etcd_;
  StandbyState state_;
  bool has_serving_view_ = false;  // a query has seen a state that serves clients for good
};

// Whether a standby in this state has all that etcd had a few seconds ago, with equal hashes.
bool IsStandbyCurrent(const StandbyState& state, int64_t now_ms);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_STANDBY_STANDBY_PHASES_H_
