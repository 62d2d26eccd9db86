// Tracing: the nodes of a run send spans to a mock collector, which checks them (oracle "tracing").
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TRACING_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TRACING_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {

class Tracing final {
 public:
  // The referee is borrowed.
  Tracing(uint64_t seed, Referee& referee);

  void Configure(replica::NodeOptions& options);
  // Call it on the first client's host. The collector starts late, refuses, rejects spans and
  // hangs.
  void SpawnCollector(fiber::Scope& scope, runtime::Environment& environment);
  // Gives most turns a traceparent header. Some first change their node's log level. Suspends.
  void BeginTurn(Turn& turn);

 private:
  struct Span;
  struct Parent {
    std::string span_id;
    bool is_sampled;
  };

  edge::GrpcStatus Export(Fiber& fiber, absl::string_view request, std::string& response);
  void CheckBatch(absl::string_view request);
  void CheckServerSpan(const Span& span);
  void CheckStage(const Span& server, const Span& previous, const Span& stage);
  void Require(bool holds, const Span& span, const char* verdict);

  Referee& referee_;
  base::SequentialRandom random_;
  const uint32_t samples_per_million_;
  std::map<std::string, Parent> parents_;  // by trace id
  std::set<std::string> span_ids_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_TRACING_H_
