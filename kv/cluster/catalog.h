// Catalog: the groups of a cluster and its settings, as the system group has them.
//
// docs/partitions.md lists the rows. Values are JSON or numbers, so that etcdctl shows them.
#ifndef LOCKSTEP_KV_CLUSTER_CATALOG_H_
#define LOCKSTEP_KV_CLUSTER_CATALOG_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/group_host.h"
#include "framework/runtime/environment.h"
#include "kv/cluster/placement/layout.h"
#include "kv/cluster/system_rows.h"
#include "kv/partitions/partition_map.h"
#include "kv/partitions/state/partition_state.h"
#include "lockstep/module.h"

namespace lockstep::system {

inline constexpr char kRowsPrefix[] = "_/";
// Every change of the catalog writes it, and is guarded by its revision.
inline constexpr char kCatalogKey[] = "_/catalog";
inline constexpr char kBackupSchedulesPrefix[] = "_/backups/schedules/";
inline constexpr char kLostStampsPrefix[] = "_/clock/lost/";
inline constexpr char kConfigPrefix[] = "_/config/";
// Of a bound that an operator chooses.
inline constexpr size_t kBoundBytesMax = 128;
// Names that no other keyspace can have.
inline constexpr char kMainKeyspace[] = "main";
inline constexpr char kSystemKeyspace[] = "system";

// A value.
struct Catalog final {
  int64_t revision = 0;                      // of kCatalogKey
  std::vector<replica::HostedGroup> groups;  // by id, without the system group
  std::map<std::string, GroupId> keyspaces = {{kSystemKeyspace, kSystemGroup}};
  std::vector<ranges::Partition> partitions;            // in key order
  std::map<std::string, int64_t> config;                // by name (config.h)
  std::map<std::string, std::string> backup_schedules;  // from name to settings
  std::vector<ranges::Partition> spares;                // without keys
  std::set<GroupId> automatic;  // partitions whose first key does not come from `partitions create`
  Layout layout;
  std::map<ranges::Stamp, ranges::Stamp> lost_stamps;  // lost_stamps.h
  // Partitions that a repair has replaced. They are in no other field, and only on lost nodes.
  std::map<GroupId, replica::Placement> retired;

  int64_t Setting(const std::string& name, int64_t otherwise = 0) const;
  GroupId NextGroup() const;
  std::vector<ranges::Partition> PartitionsAndSpares() const;
  // Whether a repair has given up the node's replicas, so that no group needs it any more.
  bool IsLost(NodeId node) const;
  // False if `partitions create` chose the key. That outlasts the partition that begins there.
  bool IsAutomaticBound(const std::string& key) const;
  // Null for a spare too.
  const ranges::Partition* FindPartition(GroupId group) const;
};

// From all rows of the system group. DATA_LOSS names a row that is malformed.
absl::StatusOr<Catalog> ParseCatalog(const std::vector<SystemRow>& rows);

// Replaces the rows of a partition without keys. `lost`: its removed nodes; not empty.
void RetirePartition(GroupId group, const std::vector<NodeId>& lost, SystemChange& change);

// These add the rows of a new group to the change. A partition's replicas get their ids here.
void AddKeyspace(GroupId group, const std::vector<NodeId>& voters, const std::string& name,
                 SystemChange& change);
void AddPartition(GroupId group, const std::vector<NodeId>& voters,
                  const ranges::Descriptor& descriptor, SystemChange& change);
// Enters the partition into the map. With an empty range it becomes a spare.
void SetRange(const ranges::Partition& partition, bool is_automatic, SystemChange& change);

replica::HostedGroup SystemGroup(std::vector<NodeId> founders);
// Nothing if the group is not a partition.
std::optional<ranges::Descriptor> DescriptorOf(const replica::HostedGroup& group);
// For NodeOptions::describe_hosted.
absl::StatusOr<replica::HostedService> DescribeGroup(const replica::HostedGroup& group,
                                                     runtime::Environment& environment);
// The same with the node's own machines for keyspaces. The timestamp oracle counts its batches in
// `oracle_batches`, unless that is null.
absl::StatusOr<replica::HostedService> DescribeGroupWith(
    const ModuleSpec::MakeMachine& make_keyspace, uint64_t* oracle_batches,
    const replica::HostedGroup& group, runtime::Environment& environment);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CATALOG_H_
