// StateCheck: compares what operators see of a group, and the number of its rows, with the model.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_STATE_CHECK_H_
#define LOCKSTEP_WORKLOADS_SERVICES_STATE_CHECK_H_

#include <string>

#include "framework/calls/inspection.h"
#include "workloads/services/group_model.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services {

// Borrows everything.
struct StateCheck final {
  // Finds rows that were left behind, and lists what `changes` touch.
  absl::Status CheckChanged(const LoneMachine::Dump& rows,
                            const std::vector<machine::AppliedCommand::Change>& changes) const;
  // The description for --replay.
  absl::Status CheckDescribed(const GroupState& before,
                              const machine::AppliedCommand& applied) const;
  absl::Status CheckAll() const;

  absl::Status CheckTableNames() const;
  absl::Status CheckRows(size_t table, bool has_filter) const;
  absl::Status CheckTimers(const std::string& name) const;
  absl::Status CheckMessages(const std::string& name, bool only_dead) const;
  absl::Status CheckMigrations() const;
  absl::Status CheckBacklog() const;
  absl::Status CheckChannels() const;
  absl::Status CheckMetrics() const;

  // The items of all pages.
  absl::StatusOr<std::string> List(service::Inspection asked) const;
  std::string Listed(const std::string& members) const;

  Judge& judge;
  Dice& dice;
  const Plan& plan;
  uint32_t program;
  uint32_t slot;
  LoneMachine& lone;
  const GroupState& state;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_STATE_CHECK_H_
