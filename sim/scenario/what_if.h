// WhatIf: tries what else could have happened around a call, on a copy of the state.
//
// A test's own checks may rightly assume that no operator drops a message or restores a backup,
// and that a call does not take a week. The handlers may not. So only they and CheckInvariants see
// these histories.
#ifndef LOCKSTEP_SIM_SCENARIO_WHAT_IF_H_
#define LOCKSTEP_SIM_SCENARIO_WHAT_IF_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "checkers/violation.h"
#include "sim/scenario/scratch_state.h"

namespace lockstep::sim {

// Adds no event or draw to the run. Nothing here suspends.
class WhatIf final {
 public:
  WhatIf(ServiceModel& model, OutcomeTally& tally, uint64_t seed)
      : model_(model), tally_(tally), seed_(seed) {}

  // The request is about to run in the model, whose next entry is `next`.
  void Before(uint32_t slot, const std::string& request, bool is_query, const EntryFacts& next);
  // Other handlers apply from now on.
  void OnUpgrade() { trials_.clear(); }
  // The first one.
  const std::optional<checkers::Violation>& violation() const { return violation_; }

 private:
  bool IsChosen(std::string_view method, std::string_view request);
  void TryStrangers(std::string_view method, bool is_query);

  ServiceModel& model_;
  OutcomeTally& tally_;
  const uint64_t seed_;
  std::map<std::string, uint64_t> trials_;  // by method
  std::optional<checkers::Violation> violation_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_WHAT_IF_H_
