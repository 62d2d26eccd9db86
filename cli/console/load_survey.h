// The load of a keyspace, summed over its members, for `lockstep top` and the console.
#ifndef LOCKSTEP_CLI_CONSOLE_LOAD_SURVEY_H_
#define LOCKSTEP_CLI_CONSOLE_LOAD_SURVEY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/console/cluster.h"

namespace lockstep::console {

// Every text here is printable ASCII: \xNN stands for a byte, and \\ for a backslash.
struct LoadSurvey final {
  struct Row final {
    std::string name{};
    std::string kind{};  // "user", "address", "partitions" or empty
    uint64_t requests = 0;
    uint64_t bytes = 0;
    uint64_t micros = 0;
    uint64_t failures = 0;
    uint64_t slowest_micros = 0;
    // The members' windows differ, so these are sums of their rates.
    double requests_per_second = 0;
    double bytes_per_second = 0;
  };
  struct Table final {
    std::vector<Row> rows;
    Row error;  // the most that a row lacks, or that a name without a row has
  };
  struct Slow final {
    std::string member;
    uint64_t age_ms = 0;
    uint64_t micros = 0;
    uint64_t bytes = 0;
    std::string method;
    std::string address;
    std::string user;
    std::string key;
    std::string code;
    std::string stage;
  };
  struct Member final {
    std::string name;
    std::string endpoint;
    std::string problem{};  // empty if its requests are counted
  };

  std::vector<Member> members;
  std::string only_user;  // if the viewer sees only their own requests
  uint64_t window_ms = 0;
  Row total;
  std::optional<double> p50_ms;
  std::optional<double> p99_ms;
  Table clients;
  Table methods;
  Table prefixes;
  Table keyspaces;
  std::vector<Slow> slow;  // newest first
};

// Both ask the nodes that Cluster::Survey has found, and fail only if none answers. They suspend.
absl::StatusOr<LoadSurvey> SurveyLoad(Fiber& fiber, Cluster& cluster, int window_seconds);
// JSON with a point for every 10 seconds of the last hour, oldest first.
absl::StatusOr<std::string> SurveyHistory(Fiber& fiber, Cluster& cluster);

std::string LoadAsJson(const LoadSurvey& survey);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_LOAD_SURVEY_H_
