// LossClaims: compares what a node says that it has lost with what the simulator has taken from it.
//
// Other oracles excuse a replica that abstains or awaits its state, and its peers repair it. So a
// bug that loses data would pass for a disk fault.
#ifndef LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_
#define LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_

#include <cstddef>
#include <functional>
#include <string_view>
#include <utility>

#include "framework/runtime/trace.h"
#include "sim/cluster/atlas.h"

namespace lockstep::sim {

// Passes all events on to `trace`.
class LossClaims final : public runtime::Trace {
 public:
  using Report = std::function<void(const char* verdict)>;

  LossClaims(Trace& trace, World& world, const Atlas& atlas, size_t target, Report report)
      : trace_(trace), world_(world), atlas_(atlas), target_(target), report_(std::move(report)) {}

  bool enabled(runtime::TraceLevel level) const override { return trace_.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override;

 private:
  bool HasRead(const marks::Mark& corruption) const;
  bool MayLoseLog() const;
  bool MayLoseState() const;

  Trace& trace_;
  World& world_;
  const Atlas& atlas_;
  const size_t target_;
  const Report report_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_LOSS_CLAIMS_H_
