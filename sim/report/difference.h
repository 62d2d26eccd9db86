// Shows where two long values differ, in place of both.
#ifndef LOCKSTEP_SIM_REPORT_DIFFERENCE_H_
#define LOCKSTEP_SIM_REPORT_DIFFERENCE_H_

#include <string>
#include <string_view>
#include <vector>

namespace lockstep::sim {

// "found ...X..., expected ...Y...", with a little of the text around the part that differs.
std::string ShowDifference(std::string_view found, std::string_view expected);
// The first few rows that only one side has, or else the first that is out of order.
std::string ShowDifference(const std::vector<std::string>& found,
                           const std::vector<std::string>& expected);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_REPORT_DIFFERENCE_H_
