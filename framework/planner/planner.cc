#include "framework/planner/planner.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/planner/draft.h"
#include "framework/planner/rules.h"

namespace lockstep::planner {
namespace {

void ReportClusterProblems(Draft& draft) {
  const size_t factor = draft.policy.replication_factor;
  if (factor > draft.staying) {
    draft.Report(absl::StrCat("the replication factor is ", factor,
                              " but the number of usable nodes is ", draft.staying,
                              ": add nodes or lower the factor"));
  }
  for (const Host& host : draft.hosts) {
    if (factor != 0 || !host.is_draining) continue;
    draft.Report(absl::StrCat(
        host.name, " cannot drain while every node has every partition: set a replication factor"));
  }
  for (const Part& part : draft.parts) {
    if (part.has_quorum || !draft.policy.reports_lost_quorums) continue;
    draft.Report(absl::StrCat(draft.NameOf(part), " on ", draft.Names(part.hosts),
                              " has no live quorum: bring its nodes back, or see lockstep doctor"));
  }
}

// REQUIRES: no split or merge is planned yet, since those shift weight between partitions.
void CheckHostWeights(const Draft& draft) {
  std::vector<Weight> sums(draft.hosts.size());
  for (const Part& part : draft.parts) {
    for (const size_t at : part.hosts) {
      sums[at].size += part.weight.size;
      sums[at].load += part.weight.load;
    }
  }
  for (size_t at = 0; at < sums.size(); ++at) {
    const Weight& cached = draft.hosts[at].weight;
    CHECK(cached.size == sums[at].size && cached.load == sums[at].load)
        << "a node's weight differs from the sum of its replicas";
  }
}

void CheckPlannedSteps(const Plan& plan) {
  std::set<GroupId> named;
  for (const Step& step : plan.steps) {
    CHECK(named.insert(step.group).second &&
          (step.kind != Step::Kind::kMerge || named.insert(step.into).second))
        << "a plan names a partition twice";
    CHECK(std::ranges::adjacent_find(step.replicas, std::greater_equal<>()) == step.replicas.end())
        << "a step's replicas are unsorted, or two are on one node";
    CHECK(step.leader == NodeId() || step.replicas.empty() ||
          std::ranges::count(step.replicas, step.leader) == 1)
        << "the preferred leader is not a replica";
  }
}

}  // namespace

Plan MakePlan(const Cluster& cluster, const Policy& policy) {
  Draft draft(cluster, policy);
  ReportClusterProblems(draft);
  if (policy.replication_factor != 0) {
    PlanRepairs(draft);
    PlanRelief(draft);
    PlanZones(draft);
  }
  if (base::AreCostlyChecksOn()) CheckHostWeights(draft);
  PlanResizes(draft);
  if (policy.rebalances && !draft.IsFullyReplicated()) PlanBalance(draft);
  PlanLeaders(draft);
  if (base::AreCostlyChecksOn()) CheckPlannedSteps(draft.plan);
  return std::move(draft).Finish();
}

}  // namespace lockstep::planner
