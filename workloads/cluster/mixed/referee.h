// Referee: what all oracles of a run share, and what may have delayed its cluster so far.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "checkers/violation.h"
#include "workloads/kv/delay_witness.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {

inline constexpr marks::Mark kLeaderMoved{"exemption.kv_leader_moved"};
// Slow devices explain nothing until a call or a log entry has taken so long.
inline constexpr Duration kLateAfter = Milliseconds(200);

struct Referee final {
  // Nothing has got in the cluster's way yet, so oracles may demand that things happen soon.
  bool IsUndisturbed() const { return !kv::WasFaultInjected(world) && !FindDisturbance(); }
  // The opposite. It counts the use, so ask it last.
  bool IsExempt(const marks::Mark& exemption) const {
    if (kv::WasFaultInjected(world)) return sim::Exempts(true, exemption);
    const std::optional<marks::Mark> cause = FindDisturbance();
    if (cause) marks::Reach(*cause);
    return sim::Exempts(cause.has_value(), exemption);
  }
  std::optional<marks::Mark> FindDisturbance() const {
    if (disturbance) return disturbance;
    if (leader_moves > 0) return kLeaderMoved;
    if (sim::WasReached(world, {"tls.certificate_expired"}))
      return marks::Mark{"exemption.kv_short_certificates"};
    if (has_slow_devices && (was_late || kv::HasMetDelay(world)))
      return marks::Mark{"exemption.kv_slow_devices"};
    return std::nullopt;
  }

  sim::World& world;
  std::function<int64_t()> now_ns;  // true time
  sim::ClockBudget clocks{};
  // The profile has no faults, so clients wait long and cause no elections. It waives no check.
  bool is_patient = false;
  bool has_slow_devices = false;
  // A call or an entry has taken kLateAfter, or a replica has lost its leader.
  bool was_late = false;
  int leader_moves = 0;  // calls in flight
  // A cause of delays that the simulator does not count as a fault.
  std::optional<marks::Mark> disturbance{};
  std::optional<checkers::Violation> violation{};  // the first
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_
