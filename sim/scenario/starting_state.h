// StartingState: a backup with which each run of a simulation begins (Simulation::StartFrom).
#ifndef LOCKSTEP_SIM_SCENARIO_STARTING_STATE_H_
#define LOCKSTEP_SIM_SCENARIO_STARTING_STATE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "framework/machine/state_machine.h"
#include "framework/wire/frames.h"
#include "lockstep/node_service.h"

namespace lockstep::sim {

// The rows enter each group with its first command. So the log begins empty, as the oracles expect.
struct StartingState final {
  struct Group final {
    uint64_t last_index = 0;  // the run's entries count on from it
    uint64_t last_message = 0;
    std::vector<wire::SnapshotRow> rows;
  };

  // `service` applies the entries of an offline backup. The deploy of `next` must then succeed on
  // all rows, because a run may end before its migrations do. Reads real files, so call it before
  // any run.
  static std::shared_ptr<const StartingState> Read(const std::string& backup_file,
                                                   const std::string& key_file,
                                                   const NodeService& service,
                                                   const NodeService& next);

  absl::Status status;  // the rest is empty unless it is OK
  uint32_t version = 0;
  WallTime time;
  std::map<uint32_t, Group> groups;  // by slot
};

// Has the machine write the group's rows before anything else. Borrows the state.
std::unique_ptr<machine::StateMachine> StartWith(const StartingState& state, uint32_t slot,
                                                 std::unique_ptr<machine::StateMachine> machine);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_STARTING_STATE_H_
