// Monitoring, space, backups, outages, leaders and clocks.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/backup/backup_service.h"
#include "framework/replica/row_segments.h"
#include "kv/cluster/catalog.h"
#include "kv/cluster/cluster_rows.h"
#include "kv/cluster/system_rows.h"
#include "kv/partitions/state/rows.h"
#include "workloads/cluster/memory_restore.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

// How far a new timestamp is ahead of the wall clock of the rig's node.
Duration StampLead(Stage stage) {
  const WallTime stamp{stage.data.Begin().read_stamp()};
  return stamp - stage.rig.machine().clock().Wall();
}

void AwaitService(Stage stage) {
  Rig& rig = stage.rig;
  rig.fiber.SleepFor(Seconds(1));
  v1::ReadRequest read;
  read.add_ranges();
  for (rig.node = 0; rig.node < kNodes; ++rig.node) {
    rig.Within(Seconds(30), "a node does not serve again",
               [&] { return rig.Call(ranges::kReadMethod, read).ok(); });
  }
  rig.ChooseNode();
  rig.AwaitRest(Seconds(10));
  rig.fiber.SleepFor(Milliseconds(300));
}

void ExpectServiceOnceReady(Rig& rig) {
  rig.fiber.SleepFor(kPromptly);
  rig.Within(Seconds(30), "a node does not become ready", [&] {
    const auto page =
        edge::HttpClient(rig.host.network, rig.Address())
            .Send(rig.fiber, {"GET", "/readyz", {}, ""}, rig.fiber.now() + rig.timeout);
    return page.ok() && page->status == 200;
  });
  v1::ReadRequest read;
  read.add_keys("a");
  read.add_keys("f");
  edge::GrpcChannel fresh(rig.host.scheduler, rig.host.network, rig.Address());
  const auto result = fresh.Call(rig.fiber, ranges::kReadMethod, read.SerializeAsString(),
                                 {rig.fiber.now() + 10 * kPromptly});
  rig.Require(result.ok(), "a ready node cannot read its partitions: ", result.message);
}

void ExpectOnlyDeletions(Stage stage, const char* words) {
  v1::CommitRequest request = stage.data.WriteInTwo();
  request.mutable_writes(0)->set_op(v1::Write::DELETE);
  stage.rig.Expect(ranges::kCommitMethod, request, Code::kResourceExhausted, words);
  request.mutable_writes(1)->set_op(v1::Write::DELETE_RANGE);
  request.mutable_writes(1)->clear_value();
  stage.data.Send(request);
}

absl::Status CheckRestoredCatalog(Rig& rig, replica::RestoredGroups& groups,
                                  const system::RestoreOptions& options) {
  RETURN_IF_ERROR(
      groups.Apply(rig.fiber, system::kSystemGroup, system::ChangeCommand({{{"_/new", ""}}}))
          .status());
  ASSIGN_OR_RETURN(const auto rows, system::RowsOfAnswer(groups.Query(
                                        rig.fiber, system::kSystemGroup, system::RowsQuery("_/"))));
  for (const system::SystemRow& row : rows) {
    rig.Require(row.key != system::kMembersVersionKey,
                "a restore keeps the old member list's version");
    if (row.key == "_/clock/bound")
      rig.Require(std::stoll(row.value) > groups.manifest().timestamp,
                  "a restore lowers the timestamp bound");
    if (row.key != "_/new") continue;
    const bool has_skipped = row.revision > 1'000'000'000'000;
    rig.Require(row.revision > options.revision_bump &&
                    has_skipped == (options.skips_to_clock && options.revision_bump > 0),
                "a restore continues at a wrong revision: ", row.revision);
  }
  return absl::OkStatus();
}

}  // namespace

void CheckHealthPages(Stage stage) {
  Rig& rig = stage.rig;
  rig.Page("/health?verbose", 200, R"({"health":"true","reason":"","warnings":[]})");
  rig.Page("/livez", 200, "ok");
  rig.Page("/readyz?verbose&exclude=serializable_read", 200,
           "[+]data_corruption ok\n[+]linearizable_read ok\n[+]non_learner ok\n[+]partitions ok\n");
  rig.Page("/health?exclude=%", 400);
  rig.Page("/nothing", 404);
  const GroupStatus main = rig.StatusOf(GroupId(1));
  auto metrics = rig.Metrics();
  rig.Require(metrics["lockstep_has_leader"] == 1 &&
                  (metrics["lockstep_is_leader"] == 1) == (main.leader() == rig.node + 1) &&
                  std::cmp_greater_equal(metrics["lockstep_raft_applied_index"], main.applied()),
              "the metrics contradict the status");
  rig.Require(metrics["etcd_server_has_leader"] == 1 && metrics["etcd_server_health_success"] > 0,
              "etcd's metrics are wrong");
  rig.Require(metrics["lockstep_ranges_partitions"] + 1 == std::ssize(stage.admin.bounds()) &&
                  metrics["lockstep_ranges_partitions_without_leader"] == 0,
              "the metrics miscount the partitions");
  const int writes = rig.probes.catalog_writes;
  rig.fiber.SleepFor(Milliseconds(600));
  rig.Require(rig.probes.catalog_writes == writes, "an idle cluster keeps writing its catalog");
}

void FillSpace(Stage stage) {
  Rig& rig = stage.rig;
  constexpr int64_t kQuota = 200;
  stage.admin.Set("partitions/quota-bytes", kQuota);
  int64_t used = 0;
  const auto status = rig.Status();
  for (const GroupStatus& group : status.groups())
    used += group.keyspace().empty() ? static_cast<int64_t>(group.bytes()) : 0;
  // The size is an estimate, which may be 0 for small files.
  if (used < kQuota) stage.admin.Set("partitions/quota-bytes", 1);
  ExpectOnlyDeletions(stage, "database space exceeded");
  stage.admin.Set("partitions/quota-bytes", int64_t{rig.random.Below(3) - 1} << 30);

  rig.machine().disk().set_capacity(kDiskReserve);
  rig.fiber.SleepFor(Milliseconds(200));
  ExpectOnlyDeletions(stage, "too little space");
  rig.Page("/health", 503, "NOSPACE");
  rig.Page("/health?exclude=NOSPACE", 200);
  rig.machine().disk().set_capacity(4 * kDiskReserve);
}

void RestoreBackup(Stage stage) {
  Rig& rig = stage.rig;
  // Its locks are still there when the backup begins.
  stage.data.Send(stage.data.WriteInTwo());
  const std::string backup = absl::StrJoin(rig.Stream(replica::kBackupMethod, ""), "");
  system::RestoreOptions options{.revision_bump = rig.random.Chance(60) ? 1'000'000 : 0,
                                 .skips_to_clock = rig.random.Chance(60)};
  if (rig.random.Chance(50)) options.partitions_at = stage.data.PastStamp();
  const auto inspect = [&](replica::RestoredGroups& groups) {
    std::vector<checkers::StampedRow> rows;
    RETURN_IF_ERROR(system::ReadRestoredPartitions(rig.fiber, groups, rows));
    const auto plain = [](const checkers::StampedRow& row) {
      return ranges::Row{row.key, row.value, row.stamp};
    };
    rig.Require(
        std::ranges::equal(
            rows, stage.data.Rows({}, options.partitions_at.value_or(ranges::kNewest)), {}, plain),
        "restored partitions have wrong rows");
    return CheckRestoredCatalog(rig, groups, options);
  };
  const absl::Status status =
      system::RestoreInMemory(rig.fiber, rig.host, backup, options, inspect);
  rig.Require(status.ok(), "a backup does not restore: ", status.message());
}

void CorruptCatalog(Stage stage) {
  Rig& rig = stage.rig;
  stage.admin.Set("partitions/quota-bytes", -1);
  std::vector<system::SystemRow> rows;
  for (const auto& [key, value] : stage.admin.List("")) rows.push_back({key, value});
  rig.Require(system::ParseCatalog(rows).ok(), "the catalog is unreadable");
  // Each edit spoils one field of a copy. An old value stays behind under another name.
  const std::pair<const char*, const char*> edits[] = {
      {"_/groups/", "_/groups/x"},
      {"_/partitions/", "_/partitions/x"},
      {"-1", "none"},
      {R"({"kind")", "["},
      {R"("kind":")", R"("kind":"new )"},
      {"first_begin", "other"},
      {R"("first_end":")", R"("first_end":"\\q)"},
      {"lifetime_ns", "other"},
      {R"(_ns":)", R"(_ns":0,"other":)"},
      {"first_", "other_"},
      {R"(voters":[")", R"(voters":["x)"},
      {R"(replicas":[)", R"(replicas":["9",)"},
      {R"(replicas":)", R"(replicas":["9","9","9"],"other":)"},
      {R"("begin":"b)", R"("begin":"ba)"},
      {R"({"begin")", R"({"other")"}};
  for (const auto& [from, to] : edits) {
    std::vector<system::SystemRow> copy = rows;
    for (system::SystemRow& row : copy) {
      for (std::string* text : {&row.key, &row.value}) absl::StrReplaceAll({{from, to}}, text);
    }
    rig.Require(absl::IsDataLoss(system::ParseCatalog(copy).status()),
                "a corrupt catalog is accepted: ", to);
  }
  for (const char* spec : {"n\x18\x01", "p"}) {
    rig.Require(!system::DescribeGroup({GroupId(9), {}, spec}, rig.host).ok(),
                "a group of an unknown kind is opened");
  }
}

void IsolateNode(Stage stage) {
  Rig& rig = stage.rig;
  rig.Page("/readyz", 200);
  v1::CommitRequest commit = stage.data.WriteInTwo();
  for (const auto& other : rig.cluster.nodes()) {
    if (other.get() != &rig.machine())
      rig.cluster.network().CutBoth(other->host(), rig.machine().host());
  }
  v1::ReadRequest read;
  read.add_keys("a");
  const Duration usual = std::exchange(rig.timeout, Milliseconds(200));
  rig.Expect(ranges::kReadMethod, read, Code::kUnavailable, "no leader");
  rig.Expect(ranges::kBeginMethod, v1::BeginRequest(), Code::kUnavailable, "no leader");
  rig.Require(!rig.Call(AdminMethod("List"), admin::v1::ListRequest()).ok(),
              "an isolated node lists the catalog");
  rig.Within(Seconds(10), "an isolated node still names a leader", [&] {
    return rig.StatusOf(GroupId(1)).problem() == "no leader" &&
           rig.StatusOf(stage.admin.first_partition()).problem() == "no leader";
  });
  commit.mutable_writes()->RemoveLast();
  rig.Expect(ranges::kCommitMethod, commit, Code::kUnavailable, "nothing happened");
  // A copy of the request may be under way at another node.
  commit.set_sent_once(false);
  const auto unknown =
      rig.Expect(ranges::kCommitMethod, commit, Code::kDeadlineExceeded, "outcome is unknown");
  rig.Require(!unknown.message.ends_with("nothing happened"),
              "an unknown outcome claims that nothing happened");
  rig.timeout = usual;
  rig.Page("/health", 503, "NO LEADER");
  rig.Page("/health?serializable=true", 200);
  rig.Page("/readyz/partitions", 200);
  rig.Require(rig.Metrics()["lockstep_ranges_partitions_without_leader"] > 0,
              "the metrics hide a lost leader");
  rig.cluster.network().RestoreAll();
  AwaitService(stage);
}

void RestartAll(Stage stage) {
  Rig& rig = stage.rig;
  const Duration lead = StampLead(stage);
  // To the nodes, the power was off for that long.
  const Duration downtime = Seconds(rig.random.Chance(50) ? 60 : 0);
  for (const auto& node : rig.cluster.nodes()) {
    node->PowerFails();
    node->clock().StepWall(downtime);
  }
  ExpectServiceOnceReady(rig);
  AwaitService(stage);
  const Duration now = StampLead(stage);
  const Duration most = downtime > Duration(0) ? Duration(0) : lead + Seconds(3);
  rig.Require(now > -kPromptly && now < most + Seconds(3),
              "timestamps left the time of day after a restart: by ns ", now.count());
}

void GatherLeaders(Stage stage) {
  Rig& rig = stage.rig;
  const GroupId partition = stage.admin.first_partition();
  const uint64_t oracle = rig.StatusOf(system::kSystemGroup).leader();
  const NodeId other(1 + oracle % kNodes);
  const auto move_away = [&] {
    rig.Inside(NodeId(rig.StatusOf(partition).leader()), partition,
               [&](Fiber& own, replica::GroupClient group) {
                 group.TransferLeadership(own, other, own.now() + rig.timeout).IgnoreError();
               });
  };
  move_away();
  stage.admin.Set("partitions/gather-leaders", 1);
  rig.Within(Seconds(10), "the partitions' leaders do not gather", [&] {
    return std::ranges::all_of(rig.Status().groups(), [&](const GroupStatus& group) {
      return !group.keyspace().empty() || group.leader() == oracle;
    });
  });
  stage.admin.Set("partitions/gather-leaders", 0);
  rig.fiber.SleepFor(Milliseconds(1200));
  move_away();
  rig.fiber.SleepFor(Seconds(2));
  rig.Require(rig.StatusOf(partition).leader() == other.value(),
              "leaders gather although that is turned off");
}

void StepClocks(Stage stage) {
  Rig& rig = stage.rig;
  const uint64_t leader = rig.StatusOf(system::kSystemGroup).leader() - 1;
  rig.node = leader;
  rig.Require(StampLead(stage) > -kPromptly, "timestamps lag behind the time of day");
  const Duration step = Seconds(rig.random.Chance(80) ? 100 : -100);
  const bool is_majority = rig.random.Chance(50);
  rig.machine().clock().StepWall(step);
  if (is_majority) rig.cluster.nodes()[(leader + 1) % kNodes]->clock().StepWall(step);
  const int polls = rig.probes.clock_polls;
  const Duration before = StampLead(stage);
  const MonoTime began = rig.fiber.now();
  Duration lead = before;
  while (rig.fiber.now() - began < Milliseconds(3500)) {
    rig.fiber.SleepFor(Milliseconds(250));
    const MonoTime asked = rig.fiber.now();
    lead = StampLead(stage);
    rig.Require(rig.fiber.now() - asked < kPromptly, "a timestamp waits for a poll of the clocks");
  }
  // Timestamps follow only a majority: forward by a jump, and back by drifting a tenth.
  const bool jumps = is_majority && step > Duration(0);
  // They also drift back for as long as a recent election has left them ahead.
  const Duration tenth = (rig.fiber.now() - began) / 10;
  const Duration drift = is_majority ? -tenth : -std::clamp(before + step, Duration(0), tenth);
  const Duration error = lead - (jumps ? Duration(0) : before + drift);
  rig.Require(std::chrono::abs(error) < kPromptly, "timestamps follow the clocks wrongly: by ns ",
              error.count(), " after a lead of ", before.count(), " and a step of ", step.count(),
              is_majority ? " on a majority" : " on the leader");
  rig.Require(rig.probes.clock_polls - polls == (jumps ? 1 : 0),
              "the leader polls the clocks too often or never");
}

void DivergeReplica(Stage stage) {
  Rig& rig = stage.rig;
  const size_t victim = rig.node;
  const NodeId id = rig.machine().id();
  const GroupId group = stage.admin.first_partition() + (stage.admin.bounds().size() - 2);
  const auto count_elsewhere = [&] {
    rig.node = (victim + 1) % kNodes;
    v1::CommitRequest request = stage.data.WriteInTwo();
    request.mutable_writes()->DeleteSubrange(0, 1);
    stage.data.Send(request);
    rig.fiber.SleepFor(Seconds(1));
    rig.Page("/health", 200);
  };
  count_elsewhere();
  // The replica loses the counter, so it computes another sum from the next entry.
  rig.probes.has_diverged = true;
  const auto lose_rows = [&](Fiber& fiber, replica::Replica&) {
    const ShardId shard(static_cast<uint32_t>(group.value() % rig.machine().shard_count()));
    const auto rows =
        replica::OpenGroupRows(fiber, *rig.probes.stores.at({id, shard}), group).value();
    auto change = rows->Begin();
    change->DeleteRange(ranges::kVersions, "f-", "g");
    return rows->Commit(fiber, std::move(change));
  };
  rig.Inside(id, group, [&](Fiber& own, replica::GroupClient client) {
    CHECK_OK(client.Ask(own, own.now() + rig.timeout, lose_rows));
  });
  count_elsewhere();
  rig.Page("/health?verbose", 200, "differ at index");
  rig.node = victim;
  rig.Page("/health", 503, "ALARM DIVERGED");
  rig.Page("/readyz", 503, "[-]data_corruption");
  rig.Require(rig.Metrics()["lockstep_diverged_groups"] == 1, "the metrics hide a divergence");
  v1::ReadRequest read;
  read.add_keys("f-count");
  rig.timeout = Milliseconds(200);
  rig.Expect(ranges::kReadMethod, read, Code::kUnavailable);
}

}  // namespace lockstep::serial
