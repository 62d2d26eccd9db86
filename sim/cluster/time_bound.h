// The oracle "group time": one member's clock does not move a group's time far ahead.
#ifndef LOCKSTEP_SIM_CLUSTER_TIME_BOUND_H_
#define LOCKSTEP_SIM_CLUSTER_TIME_BOUND_H_

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "checkers/violation.h"
#include "framework/base/time.h"

namespace lockstep::sim {

// All leads are over the true time. `clock_leads`: the greatest that each member's clock has had.
// REQUIRES: at least two members.
inline std::optional<checkers::Violation> CheckTimeBound(Duration entry_lead,
                                                         std::vector<Duration> clock_leads,
                                                         Duration elapsed) {
  // `elapsed` covers drift. This covers initial offsets, and the oracle's steps at elections.
  constexpr Duration kSlack = Seconds(300);
  std::ranges::sort(clock_leads, std::greater());
  if (entry_lead <= clock_leads[1] + elapsed + kSlack) return std::nullopt;
  return checkers::Violation{"group time",
                             absl::StrCat("an entry's time is ", entry_lead / Seconds(1),
                                          " s ahead, but only one clock was ever more than ",
                                          clock_leads[1] / Seconds(1), " s ahead"),
                             "cluster"};
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_TIME_BOUND_H_
