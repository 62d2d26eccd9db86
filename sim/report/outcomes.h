// Lists the outcomes that the handlers of a service did not meet in a test.
#ifndef LOCKSTEP_SIM_REPORT_OUTCOMES_H_
#define LOCKSTEP_SIM_REPORT_OUTCOMES_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace lockstep::sim {

// Such a mark is named "outcome.HANDLER: OUTCOME". A run has it also if its count is 0.
inline constexpr std::string_view kOutcomeMarks = "outcome.";

// A summary, and a line for each handler that lacks an outcome. Empty without such marks.
std::string OutcomeLines(const std::map<std::string, uint64_t>& marks);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_REPORT_OUTCOMES_H_
