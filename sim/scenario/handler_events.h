// Tells from a command and its writes which handlers of a typed service it concerned.
#ifndef LOCKSTEP_SIM_SCENARIO_HANDLER_EVENTS_H_
#define LOCKSTEP_SIM_SCENARIO_HANDLER_EVENTS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/service/handlers.h"
#include "sim/scenario/replayed_machine.h"

namespace lockstep::sim {

// What a handler can meet.
enum class Met : uint8_t {
  kSuccess,
  kRefusal,
  kRepeat,
  kResumption,
  kDelay,
  kFailure,
  kRetry,
  kGivingUp,
  kDrop,
  kBatches,
  kCallBetweenBatches,
  kRestore,
  kUnbuiltIndex
};

struct HandlerEvent final {
  service::Handlers::Kind kind;
  std::string name;  // for a migration or an index, the id of its backfill
  Met met = Met::kSuccess;
  std::string argument{};  // the key of a timer, or a message
};

// `outcome` has its changes. `time` is that of the entry.
std::vector<HandlerEvent> EventsOf(std::string_view command,
                                   const ReplayedMachine::Outcome& outcome, WallTime time);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_HANDLER_EVENTS_H_
