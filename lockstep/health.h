// Condition: something that is wrong with a node or its cluster, and how to repair it.
//
// A module reports its conditions once (HealthChecks::AddConditions). `lockstep doctor`, the
// console, the metrics lockstep_health_* and the alerts all show them.
#ifndef LOCKSTEP_LOCKSTEP_HEALTH_H_
#define LOCKSTEP_LOCKSTEP_HEALTH_H_

#include <cstdint>
#include <string>
#include <vector>

namespace lockstep {

struct RepairStep final {
  std::string text;  // one or two sentences
  // For a POSIX shell; may be empty. `doctor` adds its connection flags to a command that begins
  // with "lockstep " and has no --data-dir.
  std::string command{};
  // `doctor` then first has the operator wait until the member is safe to stop.
  bool stops_member = false;
};

struct Condition final {
  enum class Severity : uint8_t {
    kCritical,  // clients are refused or data is at risk, now or within a day
    kWarning,   // the cluster serves, but somebody has to act
    kUnknown,   // something could not be examined
  };

  Severity severity = Severity::kWarning;
  // Stays the same across releases, for scripts and alerts: "quota". Up to 63 lowercase letters,
  // digits and underscores. /metrics shows it without a login.
  std::string check;
  std::string problem;  // only administrators see it
  std::vector<RepairStep> repair{};
  // It concerns the cluster and not the member that reports it, so it is shown once.
  bool is_of_cluster = false;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_HEALTH_H_
