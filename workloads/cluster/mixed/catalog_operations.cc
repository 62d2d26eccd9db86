// Keyspaces, settings, and streamed scans of the partitions.
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

const std::string kAdminService = "/lockstep.admin.v1.Admin/";
constexpr int kSystemPortOffset = 300;

bool MayBeStale(Turn& turn) {
  return sim::Exempts(!turn.stage.referee.clocks.leases_hold &&
                          turn.stage.cluster.system().ledger.HasDeposedLeader(),
                      {"exemption.kv_deposed_leader"});
}

// A call that the main keyspace admits and the system keyspace answers.
struct AdminCall final {
  AdminCall(Turn& turn, const char* method, const Message& request)
      : catalog(turn.stage.cluster.system().ledger) {
    window.first = MayBeStale(turn) ? 0 : catalog.position();
    reply = turn.Call(kAdminService + method, request.SerializeAsString());
    window.last = catalog.position();
    is_admitted = turn.JudgeAccess(reply, reply.fresh, /*needs_root=*/true);
  }

  bool SawSetting(const std::string& name, int64_t value) const {
    return catalog.Any(window, [&](const State& state) {
      const auto rows = state.model.Rows(RangeOf("_/config/" + name));
      return !rows.empty() && rows[0].value() == absl::StrCat(value);
    });
  }

  const Ledger& catalog;
  Window window;
  Reply reply;
  bool is_admitted = false;
};

void CreateKeyspace(Turn& turn) {
  // Two of them compete for a port.
  const std::pair<std::string, int> choices[] = {{"a", 100}, {"a-b", 100}, {kClosedKeyspace, 200}};
  const auto [name, offset] = turn.Pick(choices);
  const bool is_closed = name == kClosedKeyspace;
  admin::v1::CreateKeyspaceRequest request;
  request.set_name(name);
  request.set_port_offset(offset);
  ClusterModel& cluster = turn.stage.cluster;
  const bool existed = turn.stage.created.contains(name);
  const AdminCall call(turn, is_closed ? "CreateClosedKeyspace" : "CreateKeyspace", request);
  if (!call.is_admitted) return;
  const Reply& reply = call.reply;
  if (reply.ok()) {
    // Concurrent calls may finish a closed keyspace together.
    const bool is_first = turn.stage.created.insert(name).second || (is_closed && !existed);
    turn.Require(is_first, reply, "succeeded twice for one name");
    turn.Require(call.SawSetting("keyspaces/" + name + "/port-offset", offset), reply,
                 "left the catalog without the keyspace");
  } else if (reply.answer.code == static_cast<int>(edge::GrpcCode::kAlreadyExists)) {
    turn.Require(cluster.Find(name) != nullptr, reply, "refused a free name");
  } else {
    turn.Require(!is_closed && cluster.Find(name == "a" ? "a-b" : "a") != nullptr, reply,
                 "refused a free port");
  }
}

void SetConfig(Turn& turn) {
  const std::pair<std::string, int64_t> choices[] = {
      {"keyspaces/system/port-offset", turn.Chance(70) ? kSystemPortOffset : 0},
      {"partitions/gather-leaders", turn.Between(0, 1)},
      {"partitions/quota-bytes", turn.Between(1, 1000) << 30},
      {"keyspaces/a/quota-bytes", turn.Between(1, 1000) << 30}};
  const auto [name, value] = turn.Pick(choices);
  const bool may_be_unknown = name.starts_with("keyspaces/a/") &&
                              (turn.stage.cluster.Find("a") == nullptr || MayBeStale(turn));
  admin::v1::SetConfigRequest request;
  request.set_name(name);
  request.set_value(absl::StrCat(value));
  const AdminCall call(turn, "SetConfig", request);
  if (!call.is_admitted) return;
  turn.Require(call.reply.ok() ? call.SawSetting(name, value) : may_be_unknown, call.reply,
               "did not store the setting");
}

void Init(Turn& turn) {
  const AdminCall call(turn, "Init", admin::v1::Empty());
  turn.Require(!call.is_admitted || call.reply.ok(), call.reply, "was refused");
}

void ListCatalog(Turn& turn) {
  constexpr const char* kPrefixes[] = {"_/", "_/groups/", "_/config/", "_/partitions/"};
  admin::v1::ListRequest request;
  request.set_prefix(turn.Pick(kPrefixes));
  const AdminCall call(turn, "List", request);
  const auto fits = [&](const State& state) {
    admin::v1::ListResponse response;
    for (const mvccpb::KeyValue& row : state.model.Rows(PrefixRange(request.prefix()))) {
      admin::v1::ListResponse::Row& listed = *response.add_rows();
      listed.set_key(row.key());
      listed.set_value(row.value());
    }
    return Ok(response) == call.reply.answer;
  };
  turn.Require(!call.is_admitted || call.catalog.Any(call.window, fits), call.reply,
               "fits no state of the catalog");
}

// The catalog and the status copy a member list, which may be an old one.
void RequireKnownMembers(Turn& turn, const Reply& reply, const std::map<uint64_t, bool>& learners) {
  const auto is_same = [](const auto& listed, const auto& member) {
    return listed.first == member.first && listed.second == member.second.islearner();
  };
  const auto fits = [&](const State& state) {
    return std::ranges::equal(learners, *state.members, is_same);
  };
  turn.Require(turn.ledger.Any({0, turn.ledger.position()}, fits), reply,
               "has a member list that never existed");
}

void ListNodes(Turn& turn) {
  admin::v1::ListRequest request;
  request.set_prefix("_/cluster/nodes/");
  const AdminCall call(turn, "List", request);
  if (!call.is_admitted || !call.reply.ok()) return;
  const auto response = Parse<admin::v1::ListResponse>(call.reply.answer.body);
  std::map<uint64_t, bool> learners;
  for (const auto& row : response.rows()) {
    learners[std::stoull(row.key().substr(request.prefix().size()), nullptr, 16)] =
        row.value().ends_with("true}");
  }
  if (!learners.empty()) RequireKnownMembers(turn, call.reply, learners);
}

void ClusterStatus(Turn& turn) {
  const Reply reply = turn.Call(kAdminService + "Status", "");
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/true) || !reply.ok()) return;
  const auto status = Parse<admin::v1::StatusResponse>(reply.answer.body);
  std::map<uint64_t, bool> learners;
  for (const auto& node : status.nodes()) learners[node.id()] = node.is_learner();
  RequireKnownMembers(turn, reply, learners);
  const auto& keyspaces = turn.stage.cluster.keyspaces();
  for (const auto& group : status.groups()) {
    const auto known = keyspaces.find(GroupId(group.id()));
    turn.Require(group.keyspace() == (known == keyspaces.end() ? "" : known->second.name), reply,
                 "names a wrong keyspace");
  }
}

void UseSystemKeyspace(Turn& outer) {
  Keyspace& system = outer.stage.cluster.system();
  if (system.port_offset == 0) return;
  Turn turn(outer.fiber, outer.stage, outer.host, system, outer.Below(UINT64_MAX));
  ReadAllKeys(turn);
  constexpr const char* kWrites[] = {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange",
                                     "/v3lockpb.Lock/Unlock"};
  const Reply reply = turn.Call(turn.Pick(kWrites), RangeOf("k").SerializeAsString());
  turn.Require(!reply.ok(), reply, "changed the system keyspace");
}

void ScanPartitions(Turn& turn) {
  ranges::v1::ScanRequest request;
  request.set_page_bytes(turn.Below(200));
  checkers::StampedOperation scan{.kind = checkers::StampedOperation::Kind::kFreshRead,
                                  .name = "a streamed scan",
                                  .call = turn.stage.referee.now_ns(),
                                  .reads = {{}}};
  const Reply reply = turn.Stream(ranges::kScanMethod, {request.SerializeAsString()});
  if (!turn.JudgeAccess(reply, reply.local, /*needs_root=*/true) || !reply.ok()) return;
  for (const std::string& message : reply.messages) {
    const auto page = Parse<ranges::v1::ScanResponse>(message);
    scan.stamp = page.read_stamp();
    for (const auto& row : page.rows())
      scan.reads[0].rows.push_back({row.key(), row.value(), row.stamp()});
  }
  scan.returned = turn.stage.referee.now_ns();
  turn.stage.partitions.history().AddRead(std::move(scan));
}

// A valid request would take away the timestamps at which the other clients read.
void NoteRestoreWrongly(Turn& turn) {
  const Reply reply = turn.Stream(ranges::kNoteRestoreMethod, {"\xff"});
  turn.Require(!reply.ok(), reply, "accepted a malformed request");
}

// No node is removed by force here, so no repair may begin. The workload `on-call` loses
// partitions.
void RepairWrongly(Turn& turn) {
  const AdminCall plan(turn, "PlanRepair", admin::v1::Empty());
  admin::v1::RepairRequest request;
  request.set_partition(turn.Between(1, 8));
  const AdminCall begin(turn, "BeginRepair", request);
  const bool has_begun =
      begin.reply.ok() && Parse<admin::v1::LostPartition>(begin.reply.answer.body).attempt() != 0;
  turn.Require(!has_begun, begin.reply, "replaced a partition that has not lost its quorum");
  for (const char* const method : {"ExportForRepair", "ImportForRepair"}) {
    const AdminCall step(turn, method, request);
    turn.Require(!step.reply.ok(), step.reply, "moved rows without a repair");
  }
  // It succeeds for a partition that a merge has retired, so only the access is judged.
  const AdminCall finish(turn, "FinishRepair", request);
}

}  // namespace

std::vector<Operation> CatalogOperations() {
  using enum Feature;
  constexpr unsigned kTraits = Operation::kPrefersRoot | Operation::kMainOnly;
  return {{kKeyspaces, 30, CreateKeyspace, kTraits},
          {kKeyspaces, 15, SetConfig, kTraits},
          {kKeyspaces, 3, Init, kTraits},
          {kKeyspaces, 15, ListCatalog, kTraits},
          {kKeyspaces, 4, ClusterStatus, kTraits},
          {kKeyspaces, 5, UseSystemKeyspace, kTraits},
          {kKeyspaces, 4, ListNodes, kTraits},
          {kPartitions, 2, NoteRestoreWrongly, kTraits},
          {kPartitions, 1, RepairWrongly, kTraits},
          {kPartitions, 4, ListNodes, kTraits},
          {kPartitions, 4, ClusterStatus, kTraits},
          {kPartitions, 30, ScanPartitions, kTraits}};
}

}  // namespace lockstep::mixed
