#include "kv/cluster/catalog.h"

#include <algorithm>
#include <boost/json.hpp>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "framework/base/random.h"
#include "kv/cluster/mutants.h"
#include "kv/cluster/row_fields.h"
#include "kv/cluster/stamp_clock.h"
#include "kv/partitions/state/partition_machine.h"
#include "kv/state/kv_machine.h"

namespace lockstep::system {
namespace {

namespace json = boost::json;

constexpr char kGroupsPrefix[] = "_/groups/";
constexpr char kPartitionsPrefix[] = "_/partitions/";
// The first byte of HostedGroup::spec. A partition's descriptor follows it.
constexpr char kSystemSpec = 's';
constexpr char kKeyspaceSpec = 'k';
constexpr char kPartitionSpec = 'p';
constexpr char kRetiredKind[] = "retired";

json::object GroupRow(const char* kind, const std::vector<NodeId>& voters) {
  return {{"kind", kind}, {"first_voters", InHex(voters)}};
}

// As unlikely to equal another id as the ids of members are, which are hashes too.
std::vector<replica::ReplicaId> FirstReplicas(GroupId group, std::vector<NodeId> voters) {
  for (NodeId& id : voters) id = NodeId(base::Mix64(id.value() ^ base::Mix64(group.value())));
  return voters;
}

// One id for each of `nodes`. The field may be missing.
std::map<NodeId, replica::ReplicaId> ReplicasIn(RowFields& fields,
                                                const std::vector<NodeId>& nodes) {
  if (!fields.Has("first_replicas")) return {};
  const std::vector<NodeId> ids = fields.Nodes("first_replicas");
  fields.Require(ids.size() == nodes.size());
  std::map<NodeId, replica::ReplicaId> by_node;
  for (size_t i = 0; fields.is_good() && i < ids.size(); ++i) by_node[nodes[i]] = ids[i];
  fields.Require(replica::ReplicaIds::AreValid(by_node));
  return by_node;
}

// Tells each partition its nodes, and finds the spares.
void ApplyLayout(Catalog& catalog) {
  for (auto& [group, placement] : catalog.retired) {
    placement = catalog.layout.Of(group).placement;
    catalog.layout.placements.erase(group);
  }
  std::set<GroupId> with_keys;
  for (ranges::Partition& one : catalog.partitions) {
    one.nodes = catalog.layout.Of(one.group).Routes();
    with_keys.insert(one.group);
  }
  for (const replica::HostedGroup& one : catalog.groups) {
    if (!one.spec.starts_with(kPartitionSpec) || with_keys.contains(one.group)) continue;
    catalog.spares.push_back(
        {one.group, ranges::Span::None(), 1, catalog.layout.Of(one.group).Routes()});
  }
}

bool ParseGroup(GroupId id, const std::string& text, Catalog& catalog) {
  RowFields fields(text);
  replica::HostedGroup group{id, fields.Nodes("first_voters"), {}};
  const std::string kind = fields.Text("kind");
  if (kind == kRetiredKind) return catalog.retired.try_emplace(id).second;
  if (kind == "keyspace") {
    group.spec = kKeyspaceSpec;
    catalog.keyspaces[fields.Text("name")] = id;
  } else if (kind == "partition") {
    const ranges::Descriptor first{{fields.Key("first_begin"), fields.Key("first_end")},
                                   1,
                                   Nanoseconds(fields.Positive("lifetime_ns")),
                                   ReplicasIn(fields, group.voters)};
    group.spec = kPartitionSpec + ranges::EncodeDescriptor(first);
  }
  catalog.groups.push_back(group);
  return fields.is_good() && !group.spec.empty() && !group.voters.empty();
}

bool ParseRow(const SystemRow& row, Catalog& catalog) {
  absl::string_view name = row.key;
  uint32_t id = 0;
  if (row.key == kCatalogKey) catalog.revision = row.revision;
  if (absl::ConsumePrefix(&name, kConfigPrefix)) {
    return absl::SimpleAtoi(row.value, &catalog.config[std::string(name)]);
  }
  if (absl::ConsumePrefix(&name, kBackupSchedulesPrefix)) {
    catalog.backup_schedules[std::string(name)] = row.value;
    return true;
  }
  if (absl::ConsumePrefix(&name, kLostStampsPrefix)) {
    ranges::Stamp after = 0;
    return absl::SimpleAtoi(name, &after) &&
           absl::SimpleAtoi(row.value, &catalog.lost_stamps[after]);
  }
  if (absl::ConsumePrefix(&name, kGroupsPrefix)) {
    return absl::SimpleAtoi(name, &id) && ParseGroup(GroupId(id), row.value, catalog);
  }
  if (!absl::ConsumePrefix(&name, kPartitionsPrefix)) return ParseLayoutRow(row, catalog.layout);
  RowFields fields(row.value);
  const bool has_id = absl::SimpleAtoi(name, &id);
  catalog.partitions.push_back({GroupId(id),
                                {fields.Key("begin"), fields.Key("end")},
                                static_cast<uint64_t>(fields.Positive("epoch"))});
  if (fields.Flag("automatic")) catalog.automatic.insert(GroupId(id));
  return has_id && fields.is_good();
}

}  // namespace

int64_t Catalog::Setting(const std::string& name, int64_t otherwise) const {
  const auto found = config.find(name);
  return found == config.end() ? otherwise : found->second;
}

std::vector<ranges::Partition> Catalog::PartitionsAndSpares() const {
  std::vector<ranges::Partition> all = partitions;
  all.insert(all.end(), spares.begin(), spares.end());
  return all;
}

const ranges::Partition* Catalog::FindPartition(GroupId group) const {
  const auto found = std::ranges::find(partitions, group, &ranges::Partition::group);
  return found == partitions.end() ? nullptr : &*found;
}

GroupId Catalog::NextGroup() const {
  const GroupId last = groups.empty() ? kSystemGroup : groups.back().group;
  return std::max(last, retired.empty() ? last : retired.rbegin()->first) + 1;
}

bool Catalog::IsAutomaticBound(const std::string& key) const {
  return std::ranges::none_of(partitions, [&](const ranges::Partition& one) {
    return one.range.begin == key && !automatic.contains(one.group);
  });
}

bool Catalog::IsLost(NodeId node) const {
  const auto is_retired_there = [&](const auto& one) { return one.second.Includes(node); };
  const auto is_repaired_without = [&](const auto& one) {
    return one.second.repair && std::ranges::count(one.second.repair->lost, node) > 0;
  };
  return std::ranges::any_of(retired, is_retired_there) ||
         std::ranges::any_of(layout.transfers, is_repaired_without);
}

absl::StatusOr<Catalog> ParseCatalog(const std::vector<SystemRow>& rows) {
  Catalog catalog;
  for (const SystemRow& row : rows) {
    if (!ParseRow(row, catalog))
      return absl::DataLossError("the system group's row " + row.key + " is malformed");
  }
  std::vector<ranges::Partition>& partitions = catalog.partitions;
  std::ranges::sort(partitions, {}, [](const ranges::Partition& one) -> const std::string& {
    return one.range.begin;
  });
  const auto has_gap = [](const ranges::Partition& a, const ranges::Partition& b) {
    return a.range.end != b.range.begin;
  };
  if (std::ranges::adjacent_find(partitions, has_gap) != partitions.end()) {
    return absl::DataLossError("the system group's partitions overlap or leave a gap");
  }
  ApplyLayout(catalog);
  return catalog;
}

void AddKeyspace(GroupId group, const std::vector<NodeId>& voters, const std::string& name,
                 SystemChange& change) {
  json::object row = GroupRow("keyspace", voters);
  row["name"] = name;
  change.puts.emplace_back(GroupKey(kGroupsPrefix, group), json::serialize(row));
}

void AddPartition(GroupId group, const std::vector<NodeId>& voters,
                  const ranges::Descriptor& descriptor, SystemChange& change) {
  const std::string begin = absl::CEscape(descriptor.range.begin);
  const std::string end = absl::CEscape(descriptor.range.end);
  json::object row = GroupRow("partition", voters);
  row["first_replicas"] = InHex(FirstReplicas(group, voters));
  row["first_begin"] = begin;
  row["first_end"] = end;
  row["lifetime_ns"] = descriptor.lifetime.count();
  change.puts.emplace_back(GroupKey(kGroupsPrefix, group), json::serialize(row));
}

void RetirePartition(GroupId group, const std::vector<NodeId>& lost, SystemChange& change) {
  change.puts.emplace_back(GroupKey(kGroupsPrefix, group),
                           json::serialize(GroupRow(kRetiredKind, lost)));
  PutPlacement(group, {{0, lost}, lost, NodeId(), "it has lost its quorum"}, change);
}

void SetRange(const ranges::Partition& partition, bool is_automatic, SystemChange& change) {
  const std::string key = GroupKey(kPartitionsPrefix, partition.group);
  if (partition.range.is_empty()) return change.deletes.push_back(key);
  json::object row = {{"begin", absl::CEscape(partition.range.begin)},
                      {"end", absl::CEscape(partition.range.end)},
                      {"epoch", partition.epoch}};
  if (is_automatic) row["automatic"] = true;
  change.puts.emplace_back(key, json::serialize(row));
}

replica::HostedGroup SystemGroup(std::vector<NodeId> founders) {
  return {kSystemGroup, std::move(founders), std::string(1, kSystemSpec)};
}

std::optional<ranges::Descriptor> DescriptorOf(const replica::HostedGroup& group) {
  if (!group.spec.starts_with(kPartitionSpec)) return std::nullopt;
  return ranges::DecodeDescriptor(std::string_view(group.spec).substr(1));
}

absl::StatusOr<replica::HostedService> DescribeGroup(const replica::HostedGroup& group,
                                                     runtime::Environment& environment) {
  return DescribeGroupWith([] { return std::make_unique<kv::KvMachine>(); }, nullptr, group,
                           environment);
}

absl::StatusOr<replica::HostedService> DescribeGroupWith(
    const ModuleSpec::MakeMachine& make_keyspace, uint64_t* oracle_batches,
    const replica::HostedGroup& group, runtime::Environment& environment) {
  if (group.spec.starts_with(kSystemSpec)) {
    const auto oracle = std::make_shared<StampClock>(environment.clock);
    if (oracle_batches != nullptr) oracle->CountBatches(*oracle_batches);
    return replica::HostedService{
        .machine = make_keyspace(),
        .office = oracle,
        .keeps_removed = !mutant::Enabled(mutant::kM479SystemGroupDropsMemberEarly),
        .has_main_machine = true};
  }
  if (group.spec.starts_with(kKeyspaceSpec))
    return replica::HostedService{.machine = make_keyspace(), .has_main_machine = true};
  const auto first = DescriptorOf(group);
  if (first && replica::ReplicaIds::AreValid(first->replicas)) {
    return replica::HostedService{.machine = std::make_unique<ranges::PartitionMachine>(*first),
                                  .clock = kSystemGroup,
                                  .quiesces = true,
                                  .ids = replica::ReplicaIds(first->replicas),
                                  .newest_placement = ReadPlacement};
  }
  return absl::FailedPreconditionError(
      absl::StrCat("group ", group.group.value(),
                   " is of a kind that this program does not know: use the newer program"));
}

}  // namespace lockstep::system
