// CatalogModel: the partitions, places and labels of a cluster, and which changes they allow.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CATALOG_MODEL_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CATALOG_MODEL_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "framework/placement/messages.h"
#include "framework/planner/planner.h"
#include "kv/cluster/catalog.h"

namespace lockstep::mixed {

// A value. A change returns the code that the product must give, and has an effect only with OK.
class CatalogModel final {
 public:
  using Code = absl::StatusCode;
  using Nodes = std::vector<NodeId>;

  struct Group final {
    bool is_moving() const { return serving != voters || !leaving.empty() || are_all_leaving; }
    bool operator==(const Group&) const = default;

    ranges::Span range = ranges::Span::None();
    uint64_t epoch = 1;
    Nodes voters{};
    Nodes serving{};
    NodeId leader{};
    std::set<NodeId> leaving{};
    bool are_all_leaving = false;
  };
  struct Labels final {
    bool operator==(const Labels&) const = default;

    std::string zone;
    bool is_draining = false;
  };

  // `taken`: the groups that earlier steps of the same change have named.
  Code Start(const planner::Step& step, const std::string& split_key, std::set<GroupId>& taken);
  Code Grant(const placement::MoveRequest& request);
  Code Grant(const placement::LabelRequest& request);

  Labels LabelsOf(NodeId node) const;
  bool IsResizing(GroupId group) const;
  int64_t factor() const;
  // Empty if there is none.
  std::string DifferenceFrom(const system::Catalog& catalog) const;

  replica::MemberList members;
  std::map<GroupId, Group> groups;
  std::map<GroupId, std::pair<GroupId, ranges::Span>> transfers;  // by source
  std::map<NodeId, Labels> labels;
  std::map<std::string, int64_t> settings;
  std::set<std::string> split_keys;
  std::set<NodeId> lost;
  GroupId next_group{3};

 private:
  // 0: it names no member, or several.
  NodeId MemberNamed(const std::string& name) const;
  Code Move(Group& group, const Nodes& voters, NodeId leader) const;
  Code Split(const planner::Step& step, const std::string& key, std::set<GroupId>& taken);
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CATALOG_MODEL_H_
