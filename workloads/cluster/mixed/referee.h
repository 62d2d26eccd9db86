// Referee: what all oracles of a run share, and what may have delayed its cluster so far.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "checkers/violation.h"
#include "workloads/kv/exemptions.h"

namespace lockstep::mixed {

struct Referee final {
  // Nothing has got in the cluster's way yet, so oracles may demand that things happen soon.
  bool IsUndisturbed() const { return !disturbance && !kv::WasFaultInjected(world); }
  // The opposite. It counts the use, so ask it last.
  bool IsExempt(const marks::Mark& exemption) const {
    if (IsUndisturbed()) return false;
    if (!kv::WasFaultInjected(world)) marks::Reach(*disturbance);
    return sim::Exempts(true, exemption);
  }

  sim::World& world;
  std::function<int64_t()> now_ns;  // true time
  sim::ClockBudget clocks{};
  // The profile has no faults, so clients wait long and cause no elections. It waives no check.
  bool is_patient = false;
  // A cause of delays that the simulator does not count as a fault.
  std::optional<marks::Mark> disturbance{};
  std::optional<checkers::Violation> violation{};  // the first
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_REFEREE_H_
