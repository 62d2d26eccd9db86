// Survey: the reports of all members that answer.
#ifndef LOCKSTEP_CLI_DOCTOR_SURVEY_H_
#define LOCKSTEP_CLI_DOCTOR_SURVEY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/client_command.h"
#include "cli/doctor/report.h"

namespace lockstep::cli::doctor {

// What one endpoint has answered.
struct Probe final {
  std::string endpoint;
  std::optional<Report> report;
  std::string error;  // why there is no report
  bool is_reached = false;
  std::string metrics;  // the page, which needs neither a login nor a quorum; empty for a hub
  int64_t round_trip_ms = 0;
  int64_t clock_offset_ms = 0;  // from this machine's clock, within half a round trip
  int64_t lag = 0;              // entries that were committed before the request and not applied

  // The value of a metric that has no labels.
  std::optional<int64_t> Metric(const std::string& name) const;
};

struct LeaderlessPartition final {
  uint64_t id = 0;
  std::vector<std::string> voters;  // names
};

struct Survey final {
  std::vector<Probe> examined;  // with a report, one for each member
  std::vector<Probe> failed;
  std::vector<Report::Member> members;  // the most recent list
  // As the leader of the main group sees them.
  std::vector<LeaderlessPartition> leaderless_partitions;
  std::vector<std::string> planner_problems;
  std::string missing_copies;  // only counted if all members answer

  // Each returns null if there is none.
  const Probe* Find(const std::string& id) const;
  const Probe* FailureOf(const Report::Member& member) const;
  // A member that leads and is connected to a majority.
  const Probe* Leader() const;
  bool is_reached() const;
};

// Asks the client's endpoints at once, and each other member as soon as a report names it. Each
// gets
// --command-timeout. Suspends.
Survey TakeSurvey(Fiber& fiber, Client& client);

// "host:port" of an endpoint.
std::string WithoutScheme(const std::string& endpoint);

}  // namespace lockstep::cli::doctor

#endif  // LOCKSTEP_CLI_DOCTOR_SURVEY_H_
