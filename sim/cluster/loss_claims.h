// LossClaims: compares what a node says that it has lost with what the simulator has taken from it.
//
// Other oracles excuse a replica that abstains or awaits its state, and its peers repair it. So a
// bug that loses data would pass for a disk fault.
#ifndef LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_
#define LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_

#include <functional>
#include <string_view>
#include <utility>

#include "framework/runtime/trace.h"
#include "sim/cluster/disk_history.h"

namespace lockstep::sim {

// Passes all events on to `trace`.
class LossClaims final : public runtime::Trace {
 public:
  using Report = std::function<void(const char* verdict)>;
  static constexpr char kLostState[] = "it lost a group's state, although no fault took it";

  LossClaims(Trace& trace, World& world, DiskHistory& disk, bool is_in_fault_budget, Report report)
      : trace_(trace),
        world_(world),
        disk_(disk),
        is_in_fault_budget_(is_in_fault_budget),
        report_(std::move(report)) {}

  bool enabled(runtime::TraceLevel level) const override { return trace_.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override;

 private:
  bool MayLoseLog() const;
  bool MayLoseState() const;

  Trace& trace_;
  World& world_;
  DiskHistory& disk_;
  const bool is_in_fault_budget_;
  const Report report_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_
