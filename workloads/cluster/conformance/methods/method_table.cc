#include "workloads/cluster/conformance/methods/method_table.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/unknown_field_set.h>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/api/method_policy.h"
#include "kv/gateway/descriptors.h"
#include "kv/gateway/routes.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::mixed {
namespace {

using enum ServedMethod::Trait;

struct TraitRow final {
  const char* service;
  const char* methods;
  unsigned traits;
};

constexpr TraitRow kTraitRows[] = {
    {"KV", "Range RangeStream", kLocal},
    {"KV", "Put DeleteRange Compact", kWrites},
    {"KV", "Txn", kAnyUser | kWrites | kLocal},
    {"Revisions", "Times", kAnyUser | kVaries},
    {"Revisions", "ChangedKeys", 0},
    // Each watch of the stream has its own refusal.
    {"Watch", "Watch", kAnybody | kWaits | kLocal},
    {"Lease", "LeaseGrant LeaseRevoke", kAnyUser | kWrites},
    {"Lease", "LeaseKeepAlive", kAnyUser | kLocal},
    {"Lease", "LeaseTimeToLive LeaseLeases", kAnyUser | kVaries},
    {"Cluster", "MemberAdd MemberRemove MemberUpdate MemberPromote", kWrites},
    {"Cluster", "MemberList", kAnybody | kLocal},
    {"Maintenance", "Alarm", kAnyUser | kWrites},
    {"Maintenance", "Status", kAnyUser | kVaries | kLocal},
    {"Maintenance", "Hash HashKV", kLocal},
    {"Maintenance", "Snapshot", kVaries | kLocal},
    {"Maintenance", "Defragment MoveLeader Downgrade", kWrites | kLocal},
    {"Auth", "AuthStatus Authenticate", kAnybody},
    {"Auth", "UserGet UserList RoleGet RoleList", 0},
    {"Auth", "AuthEnable AuthDisable UserAdd UserDelete UserChangePassword UserGrantRole", kWrites},
    {"Auth", "UserRevokeRole RoleAdd RoleDelete RoleGrantPermission RoleRevokePermission", kWrites},
    {"Lock", "Lock", kWrites | kWaits},
    {"Lock", "Unlock", kWrites},
    {"Election", "Campaign", kWrites | kWaits},
    {"Election", "Proclaim Resign", kWrites},
    {"Election", "Leader", 0},
    {"Election", "Observe", kWaits},
    {"Ranges", "Begin", kVaries},
    {"Ranges", "Read Scan Changes", kVaries | kLocal},
    {"Ranges", "Commit", kWrites | kLocal},
    {"Ranges", "Outcome Hold NoteRestore", kWrites},
    {"Admin", "Init CreateKeyspace CreateClosedKeyspace CreatePartitions SetConfig", kWrites},
    {"Admin", "Split Merge Move SetNode BeginRepair ImportForRepair FinishRepair", kWrites},
    {"Admin", "List Explain PlanRepair ExportForRepair", kVaries},
    {"Admin", "Status", kVaries | kLocal}};

// Without it, the node would grant a lease that soon expires.
bool IsAlwaysSet(const google::protobuf::FieldDescriptor& field) {
  return field.name() == "TTL" ||
         (field.name() == "lease" && field.file()->package() != "etcdserverpb");
}

}  // namespace

MethodTable::MethodTable(Script& script)
    : script_(script),
      pool_(std::make_unique<google::protobuf::DescriptorPool>()),
      factory_(std::make_unique<google::protobuf::DynamicMessageFactory>(pool_.get())) {
  for (const auto files = Parse<google::protobuf::FileDescriptorSet>(kv::Descriptors());
       const auto& text : files.file()) {
    const google::protobuf::FileDescriptor& file = *pool_->BuildFile(text);
    for (int i = 0; i < file.service_count(); ++i) {
      for (int j = 0; j < file.service(i)->method_count(); ++j) Add(*file.service(i)->method(j));
    }
  }
}

MethodTable::~MethodTable() = default;

void MethodTable::Add(const google::protobuf::MethodDescriptor& descriptor) {
  const std::string path =
      absl::StrCat("/", descriptor.service()->full_name(), "/", descriptor.name());
  const auto* const row = std::ranges::find_if(kTraitRows, [&](const TraitRow& one) {
    return one.service == descriptor.service()->name() &&
           absl::StrContains(absl::StrCat(" ", one.methods, " "),
                             absl::StrCat(" ", descriptor.name(), " "));
  });
  script_.Require(row != std::end(kTraitRows), path + " has its traits in method_table.cc");
  ServedMethod method{path, &descriptor, row->traits};
  for (const kv::Route& route : kv::Routes()) {
    if (route.method == path) method.json_paths.push_back("/v3" + std::string(route.path));
  }
  if (descriptor.service()->name() == "Ranges")
    method.json_paths.push_back("/v3/ranges/" + absl::AsciiStrToLower(descriptor.name()));
  script_.Expect(method.json_paths.empty(), descriptor.service()->name() == "Admin" ||
                                                descriptor.service()->name() == "Revisions" ||
                                                descriptor.name() == "RangeStream");
  const auto policy = kv::PolicyOf(path);
  script_.Require(
      policy && (!method.Has(kWrites) || (policy->Has(access::MethodPolicy::kAudited) &&
                                          !policy->Has(access::MethodPolicy::kInReadOnly))),
      path + " has a policy; a write is audited, and refused in the system keyspace");
  methods_.push_back(std::move(method));
}

std::string MethodTable::DrawRequest(const ServedMethod& method, int64_t stamp) {
  stamp_ = stamp;
  return DrawMessage(*method.descriptor->input_type(), script_.OneOf<size_t>({25, 60, 90}));
}

std::string MethodTable::DrawMessage(const google::protobuf::Descriptor& type, size_t percent) {
  google::protobuf::UnknownFieldSet fields;
  for (int i = 0; i < type.field_count(); ++i) {
    const Field& field = *type.field(i);
    if (!IsAlwaysSet(field) &&
        !script_.Chance(field.name() == "key" || field.name() == "name" ? 90 : percent))
      continue;
    do {
      if (field.message_type() != nullptr) {
        fields.AddLengthDelimited(field.number(),
                                  DrawMessage(*field.message_type(), percent * 2 / 3));
      } else if (field.cpp_type() == Field::CPPTYPE_STRING) {
        fields.AddLengthDelimited(field.number(), DrawBytes(field));
      } else if (field.type() == Field::TYPE_FIXED64) {
        fields.AddFixed64(field.number(), static_cast<uint64_t>(DrawNumber(field)));
      } else {
        fields.AddVarint(field.number(), static_cast<uint64_t>(DrawNumber(field)));
      }
    } while (field.is_repeated() && script_.Chance(40));
    if (field.containing_oneof() != nullptr)
      i += field.containing_oneof()->field_count() - 1 - field.index_in_oneof();
  }
  std::string bytes;
  CHECK(fields.SerializeToString(&bytes));
  return bytes;
}

std::string MethodTable::DrawBytes(const Field& field) {
  if (field.name() == "transaction_id" && script_.Chance(90)) {
    const int64_t begun =
        script_.Chance(80) ? stamp_ : script_.OneOf<int64_t>({INT64_MIN, 0, 1, INT64_MAX});
    return ranges::MakeId(begun, script_.Below(SIZE_MAX));
  }
  if (script_.Chance(85)) return script_.OneOf({"a", "a", "b", "1", "n1"});
  return script_.OneOf<std::string>({kZeroKey, "a/1", std::string(200, 'x'),
                                     field.type() == Field::TYPE_BYTES ? "\xff" : "\u20ac"});
}

int64_t MethodTable::DrawNumber(const Field& field) {
  const auto name = absl::StrCat(field.name());
  if (field.type() == Field::TYPE_BOOL) return script_.Chance(50) ? 1 : 0;
  if (field.enum_type() != nullptr)
    return script_.Between(0, field.enum_type()->value_count() - (script_.Chance(90) ? 1 : 0));
  if (name == "TTL" || name == "ttl_seconds")
    return script_.OneOf<int64_t>({5000, 5000, INT64_MAX});
  if (name == "wait_ms" || name == "targetID" ||
      absl::StartsWith(field.containing_type()->name(), "Member"))
    return 9;
  if (script_.Chance(15)) return script_.OneOf<int64_t>({-1, INT64_MIN, INT64_MAX});
  if (name.ends_with("stamp") || name == "after" || name == "until")
    return stamp_ - script_.Between(0, 1);
  return script_.OneOf({1, 1, 2, 3});
}

std::string MethodTable::Canonical(const ServedMethod& method, const std::string& response) {
  const std::unique_ptr<google::protobuf::Message> message(
      factory_->GetPrototype(method.descriptor->output_type())->New());
  script_.Require(message->ParseFromString(response) &&
                      message->GetReflection()->GetUnknownFields(*message).empty(),
                  "a response of the method's type");
  return message->SerializeAsString();
}

}  // namespace lockstep::mixed
