// Replays a failing tape in gdb, up to its first wrong event.
#ifndef LOCKSTEP_SIM_CAMPAIGN_DEBUGGER_H_
#define LOCKSTEP_SIM_CAMPAIGN_DEBUGGER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "framework/base/mutant.h"
#include "sim/cluster/run.h"

namespace lockstep::campaign {

// StartGdb passes it to this program.
inline constexpr char kStopEventFlag[] = "--stop-at-event";

struct Debugging final {
  bool starts_gdb = false;
  std::optional<uint64_t> stop_event;
};

// Finds the event, and replaces this process by gdb. Returns an exit code only if that fails.
// `violation` is that of the tape, which is in the file `path`.
int StartGdb(const std::string& path, const sim::Tape& tape, mutant::Id mutant,
             const sim::RunOptions& options, const checkers::Violation& violation);

// Replays the tape in this process. It raises SIGTRAP before the event with this number, counted
// from 1, and where an oracle fails. With 0 there is only the second stop. Returns the exit code.
int ReplayWithStops(const sim::Tape& tape, mutant::Id mutant, sim::RunOptions options,
                    uint64_t event);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_DEBUGGER_H_
