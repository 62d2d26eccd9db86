// The parts of a failure report that say what went wrong, and what happened to the affected key.
#ifndef LOCKSTEP_SIM_REPORT_STORY_H_
#define LOCKSTEP_SIM_REPORT_STORY_H_

#include <string>
#include <string_view>

#include "sim/report/timeline.h"

namespace lockstep::sim {

// A trace event with the field entry=`INDEX (COMMAND): WRITE`. The story lists those of its key.
inline constexpr std::string_view kWriteEvent = "wrote";

// ShowVerdict, with a long verdict's clauses on lines of their own. Each line begins with `indent`.
std::string VerdictLines(std::string_view verdict, std::string_view indent);

// The last operations on the key that `verdict` names first, or else on that of an offending
// operation: who sent each to whom, its answer, and when each node applied its log entry. Empty if
// there is no such key. Call Timeline::MarkOffenders first.
std::string KeyStory(const Timeline& timeline, std::string_view verdict);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_REPORT_STORY_H_
