// MadeUpCluster: members that answer the doctor with whatever a trial has made up.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_MADE_UP_CLUSTER_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_MADE_UP_CLUSTER_H_

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/health/survey.h"
#include "workloads/components/trial.h"

namespace lockstep::components {

// It is the doctor's clock too, which only the members' answers advance.
struct MadeUpCluster final : health::Reach, runtime::Clock {
  struct Member final {
    health::Report report;  // its times count from the moment of the answer
    bool is_voter = true;
    bool is_down = false;
    std::optional<edge::GrpcResult> refusal{};  // in place of a report
    int64_t round_trip_ms = 0;
    std::set<size_t> cut{};      // the members that it has no connection to
    std::set<size_t> unknown{};  // the members that its list lacks
    bool has_url = true;
  };

  // Healthy. Member 0 leads, and is "n0" with the id "a0" at "n0:1".
  explicit MadeUpCluster(size_t size);

  edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint, const std::string& request,
                            Duration extra_time) override;
  MonoTime Monotonic() override { return {}; }
  WallTime Wall() override { return WallTime() + Milliseconds(time_ms); }

  std::vector<Member> members;
  std::vector<health::Report::Group> groups;
  bool refuses_census = false;
  bool forwards_census = false;  // as a balancer may, to another member
  int64_t time_ms = 1'800'000'000'000;
};

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_MADE_UP_CLUSTER_H_
