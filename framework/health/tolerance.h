// Tolerance: the failures that a cluster would survive now.
#ifndef LOCKSTEP_FRAMEWORK_HEALTH_TOLERANCE_H_
#define LOCKSTEP_FRAMEWORK_HEALTH_TOLERANCE_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/health/survey.h"

namespace lockstep::health {

// Each group keeps a quorum of current copies through these failures.
struct Tolerance final {
  int nodes = 0;                           // whichever they are
  std::vector<std::string> zones{};        // any one of these
  std::vector<std::string> vital_zones{};  // the others
};

// Nothing without a census, or if a group has no quorum.
std::optional<Tolerance> MeasureTolerance(const Survey& survey);

// By how many of `members` the group exceeds a majority of its voters. Negative: they are too few.
int SpareVoters(const Report::Group& group, const std::set<std::string>& members);

// The zones that members have.
std::set<std::string> ZonesOf(const Survey& survey);

}  // namespace lockstep::health

#endif  // LOCKSTEP_FRAMEWORK_HEALTH_TOLERANCE_H_
