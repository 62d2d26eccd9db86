#include "sim/shrink/tape_size.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/stream_class.h"

namespace lockstep::sim {

bool IsDetailOfFault(std::string_view stream) {
  static constexpr std::string_view kDetails[] = {"_lasts", "_wait",   "power",    "storm",
                                                  "side",   "one_way", "room",     "from",
                                                  "_to",    "step",    "provoked", "down"};
  return std::ranges::any_of(
      kDetails, [&](std::string_view part) { return stream.find(part) != std::string_view::npos; });
}

std::string ShowTapeSize(const Tape& tape) {
  size_t turns = 0;
  size_t steps = 0;
  size_t faults = 0;
  for (const TapeEntry& entry : tape.entries) {
    const std::string& stream = tape.stream_names.at(entry.stream);
    const StreamClass kind = ClassOf(stream);
    const bool is_fault = kind == StreamClass::kDisaster || kind == StreamClass::kFault;
    turns += stream == "client.turn" ? 1 : 0;
    steps += stream == "client.step" ? 1 : 0;
    faults += is_fault && !IsDetailOfFault(stream) ? 1 : 0;
  }
  const size_t operations = std::max(turns, steps);
  return absl::StrCat(operations, operations == 1 ? " operation and " : " operations and ", faults,
                      faults == 1 ? " fault" : " faults");
}

}  // namespace lockstep::sim
