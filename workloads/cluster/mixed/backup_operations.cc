// Snapshots and backups under load. Each one is restored and compared with the model.
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"
#include "framework/node/backup/backup_service.h"
#include "framework/recovery/restored_groups.h"
#include "framework/store/memory_store.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/etcd_snapshot.h"
#include "kv/cluster/backup.h"
#include "kv/state/auth/auth_actor.h"
#include "kv/state/kv_machine.h"
#include "workloads/cluster/memory_restore.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

// Runs a query of the state machine, and returns its result.
using QueryCopy = absl::FunctionRef<absl::StatusOr<std::string>(const std::string& query)>;
// The answers to queries that together show a whole keyspace.
using Contents = std::map<std::string, Answer>;

// Leaves out revisions of headers and remaining TTLs, which a restore changes. Also leaves out
// leases of less than `ttl_min` seconds, and their keys.
Contents ReadContents(absl::FunctionRef<Answer(const std::string&)> ask, int64_t ttl_min) {
  Contents contents;
  const auto read = [&]<typename Response>(const std::string& query, Response response) {
    const Answer answer = ask(query);
    if (answer.code != 0) contents["refusal"] = answer;
    if (answer.code == 0) response = Parse<Response>(answer.body);
    response.clear_header();
    return response;
  };
  contents["alarms"] = Ok(read(kv::EncodeCommand(CommandKind::kAlarms, ""), pb::AlarmResponse()));
  for (const auto& [list, get] : {std::pair(AuthOp::kUserList, AuthOp::kUserGet),
                                  std::pair(AuthOp::kRoleList, AuthOp::kRoleGet)}) {
    pb::AuthUserGetRequest request;
    const auto names = read(AuthCommand(list, request), pb::AuthUserListResponse());
    for (const std::string& name : names.users()) {
      request.set_name(name);
      contents[(get == AuthOp::kUserGet ? "user " : "role ") + name] =
          Ok(read(AuthCommand(get, request), pb::CompactionResponse()));
    }
  }
  const auto leases = read(kv::EncodeCommand(CommandKind::kLeases, ""), pb::LeaseLeasesResponse());
  std::set<int64_t> short_leases;
  for (const pb::LeaseStatus& lease : leases.leases()) {
    pb::LeaseTimeToLiveRequest request;
    request.set_id(lease.id());
    request.set_keys(true);
    auto response = read(kv::EncodeCommand(CommandKind::kLeaseTimeToLive, request),
                         pb::LeaseTimeToLiveResponse());
    response.clear_ttl();
    if (sim::Exempts(response.grantedttl() < ttl_min, {"exemption.kv_short_lease_in_recovery"})) {
      short_leases.insert(lease.id());
    } else {
      contents[absl::StrCat("lease ", lease.id())] = Ok(response);
    }
  }
  const auto all = read(kv::EncodeCommand(CommandKind::kRange, RangeOf(kZeroKey, kZeroKey)),
                        pb::RangeResponse());
  for (const mvccpb::KeyValue& row : all.kvs()) {
    if (!short_leases.contains(row.lease())) contents["key " + row.key()] = Ok(row);
  }
  return contents;
}

// The copy must equal one state in the window, and its revision must be at least `bump` higher.
absl::Status CompareCopy(const Ledger& ledger, Window window, QueryCopy query, int64_t bump,
                         int64_t ttl_min = 0) {
  absl::Status status;
  const auto ask = [&](const std::string& question) {
    const auto result = query(kv::PutActor(kv::Actor::Node(), question));
    status.Update(result.status());
    return result.ok() ? FromOutcome(*result) : Answer();
  };
  Contents actual = ReadContents(ask, ttl_min);
  const int64_t revision = RevisionOf(ask(kv::EncodeCommand(CommandKind::kState, "")));
  const auto auth =
      kv::AuthFacts::Decode(ask(AuthCommand(AuthOp::kFacts, pb::AuthStatusRequest())).body);
  RETURN_IF_ERROR(status);
  Contents expected;
  const auto fits = [&](const State& state) {
    expected = ReadContents(
        [&](const std::string& question) { return state.model.Try({.is_member = true}, question); },
        ttl_min);
    return expected == actual && revision >= state.model.keys().revision() + bump &&
           auth.value().is_on == state.model.auth().is_enabled();
  };
  if (ledger.Any(window, fits)) return absl::OkStatus();
  for (const auto& [name, answer] : actual) {
    if (expected.contains(name) && expected[name] == answer) continue;
    return absl::DataLossError(absl::StrCat("the copy has ", ShowBytes(name), " as ", Show(answer),
                                            ", the model as ", Show(expected[name])));
  }
  return absl::DataLossError(absl::StrCat("the copy has ", actual.size(), " of ", expected.size(),
                                          " items, revision ", revision, " and authentication ",
                                          auth.value().is_on ? "on" : "off"));
}

class BytesSource final : public bbolt::Source {
 public:
  explicit BytesSource(const std::string& bytes) : bytes_(bytes) {}
  absl::Status Read(Fiber&, uint64_t offset, absl::Span<char> into) override {
    CHECK(bytes_.copy(into.data(), into.size(), offset) == into.size());
    return absl::OkStatus();
  }
  uint64_t size() const override { return bytes_.size(); }

 private:
  const std::string& bytes_;
};

absl::Status ImportAndCompare(Turn& turn, const Reply& reply) {
  Fiber& fiber = turn.fiber;
  std::string bytes;
  for (const std::string& message : reply.messages)
    bytes += Parse<pb::SnapshotResponse>(message).blob();
  BytesSource file(bytes);
  ASSIGN_OR_RETURN(const kv::SnapshotDigest digest, kv::ReadDigest(fiber, file));
  RETURN_IF_ERROR(digest.Check());
  ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, file));
  ASSIGN_OR_RETURN(const kv::EtcdFacts facts, snapshot.ReadFacts(fiber));
  store::MemoryStore store;
  const auto rows = store.Group(GroupId(1));
  const int64_t bump = turn.Chance(30) ? 1000 : 0;
  RETURN_IF_ERROR(kv::ImportSnapshot(fiber, snapshot, facts, bump, *rows).status());
  const auto view = rows->Snapshot();
  const auto machine = std::make_unique<kv::KvMachine>();
  RETURN_IF_ERROR(machine->Load(fiber, *view));
  RETURN_IF_ERROR(machine->CheckInvariants(fiber, *view));
  const auto query = [&](const std::string& question) {
    return machine->Query(fiber, question, *view);
  };
  RETURN_IF_ERROR(CompareCopy(turn.ledger, reply.freshest, query, bump));
  if (bump != 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string hash,
                   query(kv::EncodeCommandFor(kv::Actor::Node(), CommandKind::kHashKv, "")));
  const auto has_history = [&](const State& state) {
    return Parse<pb::HashKVResponse>(state.model.keys().HashKv({}).body).hash() ==
           Parse<pb::HashKVResponse>(FromOutcome(hash).body).hash();
  };
  return turn.ledger.Any(reply.freshest, has_history)
             ? absl::OkStatus()
             : absl::DataLossError("the copy has another history");
}

// Judges a refusal.
bool IsDelivered(Turn& turn, const Reply& reply, Window access) {
  if (!turn.JudgeAccess(reply, access, /*needs_root=*/true)) return false;
  turn.Require(reply.ok() || turn.stage.referee.IsExempt({"exemption.kv_backup_refused"}), reply,
               "was refused");
  return reply.ok();
}

void SaveSnapshot(Turn& turn) {
  const Reply reply = turn.Stream("/etcdserverpb.Maintenance/Snapshot", {""});
  if (!IsDelivered(turn, reply, reply.local)) return;
  const absl::Status status = ImportAndCompare(turn, reply);
  turn.Require(status.ok(), reply, "does not restore: " + status.ToString());
}

// A backup has all that was acknowledged before it began, and the partitions at one timestamp.
void BackUp(Turn& turn) {
  Stage& stage = turn.stage;
  std::map<GroupId, size_t> before;
  for (const auto& [group, keyspace] : stage.cluster.keyspaces()) {
    if (group != system::kSystemGroup) before[group] = keyspace.ledger.position();
  }
  checkers::StampedOperation cut{.kind = checkers::StampedOperation::Kind::kFreshRead,
                                 .name = "a restored backup",
                                 .call = stage.referee.now_ns(),
                                 .reads = {{}}};
  const Reply reply = turn.Stream(replica::kBackupMethod, {""});
  cut.returned = stage.referee.now_ns();
  if (!IsDelivered(turn, reply, reply.fresh)) return;
  const bool may_be_stale = kv::IsExemptByDrift(stage.referee.world, stage.referee.clocks);
  const auto inspect = [&](replica::RestoredGroups& groups) -> absl::Status {
    for (const auto& [group, first] : before) {
      if (!groups.Has(group) && may_be_stale) continue;
      if (!groups.Has(group)) return absl::DataLossError("a keyspace is missing");
      const Ledger& ledger = stage.cluster.keyspaces().at(group).ledger;
      const auto query = [&, id = group](const std::string& question) {
        return groups.Query(turn.fiber, id, question);
      };
      RETURN_IF_ERROR(CompareCopy(ledger, {may_be_stale ? 0 : first, ledger.position()}, query,
                                  system::RestoreOptions().revision_bump));
    }
    cut.stamp = groups.manifest().timestamp;
    if (cut.stamp == 0 || may_be_stale) return absl::OkStatus();
    RETURN_IF_ERROR(system::ReadRestoredPartitions(turn.fiber, groups, cut.reads[0].rows));
    stage.partitions.history().AddRead(cut);
    return absl::OkStatus();
  };
  const absl::Status status = system::RestoreInMemory(
      turn.fiber, turn.host.environment, absl::StrJoin(reply.messages, ""), {}, inspect);
  turn.Require(status.ok(), reply, "does not restore: " + status.ToString());
}

}  // namespace

absl::Status CheckRecoveredKeyspace(Fiber& fiber, edge::GrpcChannel& channel,
                                    const Keyspace& keyspace, int64_t bump_min) {
  // Shorter leases may expire during the recovery.
  constexpr int64_t kLongTtl = 1000;
  edge::Metadata root;
  const auto query = [&](const std::string& question) -> absl::StatusOr<std::string> {
    // The port opens a moment after the node has started.
    for (int attempt = 0;; ++attempt) {
      const edge::GrpcResult result =
          channel.Call(fiber, edge::kGroupQuery, question, {fiber.now() + Seconds(2), &root});
      if (result.ok()) return result.response;
      if (attempt == 50) return absl::UnavailableError(keyspace.name + ": " + result.message);
      fiber.SleepFor(Milliseconds(100));
      root = RootMetadata(fiber, channel);
    }
  };
  const size_t last = keyspace.ledger.position();
  return CompareCopy(keyspace.ledger, {last, last}, query, bump_min, kLongTtl);
}

std::vector<Operation> BackupOperations() {
  using enum Operation::Trait;
  return {{Feature::kBackups, 4, SaveSnapshot, kPrefersRoot},
          {Feature::kBackups, 6, BackUp, kPrefersRoot | kMainOnly}};
}

}  // namespace lockstep::mixed
