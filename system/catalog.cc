#include "system/catalog.h"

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
#include "kv/state/kv_machine.h"
#include "ranges/state/partition_machine.h"
#include "system/mutants.h"
#include "system/stamp_clock.h"

namespace lockstep::system {
namespace {

namespace json = boost::json;

constexpr char kGroupsPrefix[] = "_/groups/";
constexpr char kPartitionsPrefix[] = "_/partitions/";
// The first byte of HostedGroup::spec. A partition's descriptor follows it.
constexpr char kSystemSpec = 's';
constexpr char kKeyspaceSpec = 'k';
constexpr char kPartitionSpec = 'p';

std::string KeyOf(const char* prefix, GroupId group) {
  return absl::StrFormat("%s%010d", prefix, group.value());
}

json::array InHex(const std::vector<NodeId>& ids) {
  json::array texts;
  for (const NodeId id : ids) texts.emplace_back(absl::StrCat(absl::Hex(id.value())));
  return texts;
}

json::object GroupRow(const char* kind, const std::vector<NodeId>& voters) {
  return {{"kind", kind}, {"first_voters", InHex(voters)}};
}

// As unlikely to equal another id as the ids of members are, which are hashes too.
std::vector<replica::ReplicaId> FirstReplicas(GroupId group, std::vector<NodeId> voters) {
  for (NodeId& id : voters) id = NodeId(base::Mix64(id.value() ^ base::Mix64(group.value())));
  return voters;
}

// The fields of one row. One that is missing or of another type makes the row bad.
class Fields final {
 public:
  explicit Fields(const std::string& text) {
    boost::system::error_code error;
    json::value value = json::parse(text, error);
    if (!error && value.is_object()) object_ = std::move(value.as_object());
  }

  std::string Text(const char* name) { return TextOf(object_[name]); }
  // JSON holds no bytes, so keys have C escapes.
  std::string Key(const char* name) {
    std::string key;
    is_good_ &= absl::CUnescape(Text(name), &key);
    return key;
  }
  int64_t Positive(const char* name) {
    const int64_t* number = object_[name].if_int64();
    is_good_ &= number != nullptr && *number > 0;
    return is_good_ ? *number : 1;
  }
  std::vector<NodeId> Nodes(const char* name) {
    std::vector<NodeId> nodes;
    if (const json::array* ids = object_[name].if_array()) {
      for (const json::value& text : *ids) {
        uint64_t id = 0;
        is_good_ &= absl::SimpleHexAtoi(TextOf(text), &id);
        nodes.emplace_back(id);
      }
    }
    is_good_ &= !nodes.empty();
    return nodes;
  }
  // One id for each of `nodes`. This field may be missing.
  std::map<NodeId, replica::ReplicaId> Replicas(const char* name,
                                                const std::vector<NodeId>& nodes) {
    if (!object_.contains(name)) return {};
    const std::vector<NodeId> ids = Nodes(name);
    is_good_ &= ids.size() == nodes.size();
    std::map<NodeId, replica::ReplicaId> by_node;
    for (size_t i = 0; is_good_ && i < ids.size(); ++i) by_node[nodes[i]] = ids[i];
    is_good_ &= replica::ReplicaIds::AreValid(by_node);
    return by_node;
  }
  bool is_good() const { return is_good_; }

 private:
  std::string TextOf(const json::value& value) {
    is_good_ &= value.is_string();
    return value.is_string() ? std::string(value.as_string()) : "";
  }

  json::object object_;
  bool is_good_ = true;
};

bool ParseGroup(GroupId id, const std::string& text, Catalog& catalog) {
  Fields fields(text);
  replica::HostedGroup group{id, fields.Nodes("first_voters"), {}};
  const std::string kind = fields.Text("kind");
  if (kind == "keyspace") {
    group.spec = kKeyspaceSpec;
    catalog.keyspaces[fields.Text("name")] = id;
  } else if (kind == "partition") {
    const ranges::Descriptor first{{fields.Key("first_begin"), fields.Key("first_end")},
                                   1,
                                   Nanoseconds(fields.Positive("lifetime_ns")),
                                   fields.Replicas("first_replicas", group.voters)};
    group.spec = kPartitionSpec + ranges::EncodeDescriptor(first);
  }
  catalog.groups.push_back(group);
  return fields.is_good() && !group.spec.empty();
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
  if (absl::ConsumePrefix(&name, kGroupsPrefix)) {
    return absl::SimpleAtoi(name, &id) && ParseGroup(GroupId(id), row.value, catalog);
  }
  if (!absl::ConsumePrefix(&name, kPartitionsPrefix)) return true;
  Fields fields(row.value);
  const bool has_id = absl::SimpleAtoi(name, &id);
  catalog.partitions.push_back({GroupId(id), {fields.Key("begin"), fields.Key("end")}});
  return has_id && fields.is_good();
}

}  // namespace

int64_t Catalog::Setting(const std::string& name, int64_t otherwise) const {
  const auto found = config.find(name);
  return found == config.end() ? otherwise : found->second;
}

GroupId Catalog::NextGroup() const {
  return (groups.empty() ? kSystemGroup : groups.back().group) + 1;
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
  return catalog;
}

void AddKeyspace(GroupId group, const std::vector<NodeId>& voters, const std::string& name,
                 SystemChange& change) {
  json::object row = GroupRow("keyspace", voters);
  row["name"] = name;
  change.puts.emplace_back(KeyOf(kGroupsPrefix, group), json::serialize(row));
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
  change.puts.emplace_back(KeyOf(kGroupsPrefix, group), json::serialize(row));
  const json::object hint = {{"begin", begin}, {"end", end}, {"epoch", descriptor.epoch}};
  change.puts.emplace_back(KeyOf(kPartitionsPrefix, group), json::serialize(hint));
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
  if (group.spec.starts_with(kSystemSpec)) {
    return replica::HostedService{
        .machine = std::make_unique<kv::KvMachine>(),
        .office = std::make_shared<StampClock>(environment.clock),
        .keeps_removed = !mutant::Enabled(mutant::kM479SystemGroupDropsMemberEarly)};
  }
  if (group.spec.starts_with(kKeyspaceSpec))
    return replica::HostedService{std::make_unique<kv::KvMachine>()};
  const auto first = DescriptorOf(group);
  if (first && replica::ReplicaIds::AreValid(first->replicas)) {
    return replica::HostedService{.machine = std::make_unique<ranges::PartitionMachine>(*first),
                                  .clock = kSystemGroup,
                                  .quiesces = true,
                                  .ids = replica::ReplicaIds(first->replicas)};
  }
  return absl::FailedPreconditionError(
      absl::StrCat("group ", group.group.value(),
                   " is of a kind that this program does not know: use the newer program"));
}

}  // namespace lockstep::system
