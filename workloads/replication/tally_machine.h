// TallyMachine: a state machine whose results number its commands, so a lost or repeated one shows.
//
// A command is a letter for its kind, a key of one letter, and a value.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_TALLY_MACHINE_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_TALLY_MACHINE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "framework/machine/state_machine.h"
#include "workloads/replication/trial.h"

namespace lockstep::replication {

inline constexpr char kPutCommand = 'p';
inline constexpr char kDeleteFromCommand = 'd';  // deletes its key and all later ones
inline constexpr char kVersion2Command = 'n';    // a put that needs version 2
inline constexpr char kThrowingCommand = 't';

using Table = std::map<std::string, std::string>;

// It publishes each result. Every query throws.
std::unique_ptr<machine::StateMachine> MakeTallyMachine();
// Never a throwing one.
std::string DrawTallyCommand(Trial& trial);
absl::StatusOr<Table> ReadTable(Fiber& fiber, const machine::StoreView& view,
                                machine::Column column = machine::Column::kPrimary);

struct TallyModel final {
  bool Knows(const std::string& command) const {
    return command[0] != kVersion2Command || version == 2;
  }
  std::string Apply(const std::string& command);
  bool CanMigrate() const { return !rows.contains("e"); }
  // Changes nothing unless CanMigrate().
  void Migrate();

  Table rows;  // Column::kPrimary
  uint64_t count = 0;
  uint32_t version = 1;
};

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_TALLY_MACHINE_H_
