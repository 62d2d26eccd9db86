#include "workloads/documents/reference/run_result.h"

#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace lockstep::docs::reference {

sim::RunResult ResultOf(sim::World& world, const char* oracle, const absl::Status& status,
                        uint64_t turns) {
  sim::RunResult result;
  result.seed = world.seed();
  result.hash = world.log().hash();
  result.virtual_time = Nanoseconds(world.now().ns);
  result.invoked = result.completed = turns;
  result.faults = world.faults();
  result.tape = world.draws().tape();
  result.unused_entries = world.draws().unused_replay_entries();
  for (const auto& [name, count] : world.marks()) result.marks[std::string(name)] = count;
  if (status.ok()) return result;
  // A failure may quote any bytes, and results travel as JSON.
  const std::string verdict =
      absl::StrReplaceAll(absl::CHexEscape(status.message()), {{"\\\"", "\""}, {"\\'", "'"}});
  result.violation = {oracle, verdict, absl::StrCat("turn ", turns)};
  return result;
}

}  // namespace lockstep::docs::reference
