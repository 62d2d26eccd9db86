// HandlerDrill: gives each handler of a typed service the outcomes that it can meet, and counts
// them.
#ifndef LOCKSTEP_SIM_SCENARIO_HANDLER_DRILL_H_
#define LOCKSTEP_SIM_SCENARIO_HANDLER_DRILL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sim/scenario/effect_faults.h"
#include "sim/scenario/what_if.h"

namespace lockstep::sim {

// Borrows its arguments. The model must not be used after it has been destroyed.
class HandlerDrill final : private ModelListener {
 public:
  HandlerDrill(World& world, ServiceModel& model);

  EffectFaults& faults() { return faults_; }
  OutcomeTally& tally() { return tally_; }
  // For a run that has no other failure, since a real history makes the better report.
  const std::optional<checkers::Violation>& violation() const { return what_if_.violation(); }

 private:
  void BeforeRequest(uint32_t slot, const std::string& request, bool is_query,
                     const EntryFacts& next) override;
  void AfterCommand(uint32_t slot, std::string_view command,
                    const ReplayedMachine::Outcome& outcome) override;
  void AfterQuery(uint32_t slot, std::string_view request, Met met) override;
  void AfterMigration(uint32_t version) override;

  ServiceModel& model_;
  OutcomeTally tally_;
  EffectFaults faults_;
  WhatIf what_if_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_HANDLER_DRILL_H_
