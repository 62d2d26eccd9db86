#include "sim/small_limits.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/draws.h"

namespace lockstep::sim {

std::string SmallLimitsLine(const Tape& tape, const std::string& indent) {
  std::map<std::string, uint64_t> values;
  for (const TapeEntry& entry : tape.entries) {
    const auto name = tape.stream_names.find(entry.stream);
    if (name == tape.stream_names.end() || !name->second.starts_with(Draws::kLimitStreams))
      continue;
    values[name->second.substr(Draws::kLimitStreams.size())] = entry.value;
  }
  if (values.empty()) return "";
  return absl::StrCat(indent, "limits: ", absl::StrJoin(values, " ", absl::PairFormatter("=")),
                      "\n");
}

}  // namespace lockstep::sim
