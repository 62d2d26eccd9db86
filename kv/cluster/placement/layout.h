// Layout: the catalog's rows about where partitions are, and what is under way.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/replica/placement.h"
#include "kv/cluster/system_rows.h"
#include "kv/partitions/transfer_driver.h"

namespace lockstep::system {

// A move takes three changes of this row:
//   1. `placement` names the new voters, and keeps the old ones as leaving.
//   2. Once the new voters have the state, `serving` sends the requests to them.
//   3. After the last requests at the old ones, `placement` drops those.
struct PlacementRow final {
  replica::Placement placement;  // its version is the row's revision
  std::vector<NodeId> serving;   // sorted; empty: all members
  NodeId leader;                 // the preferred one; 0: none
  std::string reason;

  bool is_moving() const {
    return serving != placement.voters || !placement.leaving.empty() || placement.are_all_leaving;
  }
  std::vector<NodeId> Joining() const;
  // For ranges::Partition::nodes.
  std::vector<NodeId> Routes() const;
};

// The source of this transfer has lost its quorum (repair/partition_repair.h).
struct RepairRow final {
  std::vector<NodeId> lost;  // its removed nodes
  // The healthy side of a split or merge that the loss interrupted, and the id of that; or 0.
  GroupId partner{};
  ranges::Stamp partner_transfer = 0;
};

struct TransferRow final {
  ranges::Transfer transfer;
  std::string reason;
  std::optional<RepairRow> repair{};
};

struct NodeLabels final {
  std::string zone;
  bool is_draining = false;
};

// A value.
struct Layout final {
  std::map<GroupId, PlacementRow> placements;
  std::map<GroupId, TransferRow> transfers;  // by source
  std::map<NodeId, NodeLabels> nodes;
  std::set<std::string> split_keys;  // that an operator has asked for

  // A group without a row is on all members.
  PlacementRow Of(GroupId group) const;
  NodeLabels Of(NodeId node) const;
  // A member without labels has the zone of the removed one whose name it has taken.
  NodeLabels LabelsOf(NodeId node, const replica::MemberList& members) const;
  // As source or as target. Null: there is none.
  const TransferRow* TransferOf(GroupId group) const;
};

// Ignores other rows. False: it is malformed.
bool ParseLayoutRow(const SystemRow& row, Layout& layout);

void PutPlacement(GroupId group, const PlacementRow& row, SystemChange& change);
void PutTransfer(const TransferRow& row, SystemChange& change);
void PutNode(NodeId node, const NodeLabels& row, SystemChange& change);
std::string PlacementKey(GroupId group);
std::string TransferKey(GroupId source);
std::string NodeRowKey(NodeId node);
std::string SplitKeyRow(const std::string& key);

// For HostedService::newest_placement.
absl::StatusOr<replica::Placement> ReadPlacement(Fiber& fiber, const replica::GroupClient& group,
                                                 MonoTime deadline);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_H_
