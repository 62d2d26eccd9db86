// PolledRound: feeds random reports to a Survey, and judges the planner's view and explanation.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_POLLED_ROUND_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_POLLED_ROUND_H_

#include <map>

#include "framework/placement/round.h"
#include "workloads/cluster/conformance/models/catalog_model.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

// Borrows its arguments.
class PolledRound final {
 public:
  PolledRound(Script& script, const CatalogModel& model) : script_(script), model_(model) {}

  // A second after the last one. REQUIRES: the catalog equals the model.
  placement::Round Next(const system::Catalog& catalog);

 private:
  struct Reported final {
    placement::ReplicaReport last;
    NodeId leader;  // in this poll
    MonoTime resized_at;
  };

  void Poll(const system::Catalog& catalog, Duration cooldown);
  void Report(GroupId id, const CatalogModel::Group& group);
  void JudgeNodes(const std::vector<planner::Node>& nodes);
  void JudgeGroup(const planner::Partition& view, const placement::Round& round);
  void JudgeExplanation(const placement::Explanation& view, const placement::Round& round);

  Script& script_;
  const CatalogModel& model_;
  placement::Survey survey_;
  MonoTime now_;
  placement::Survey::Replies replies_;
  std::map<NodeId, std::pair<MonoTime, placement::NodeReport>> heard_;
  std::map<GroupId, Reported> reported_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_POLLED_ROUND_H_
