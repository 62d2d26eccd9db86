// Flags, member changes, and the work that nodes do by themselves.
#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "kv/proto/hash_checks.pb.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "workloads/cluster/conformance/api_script.h"
#include "workloads/cluster/conformance/memory_file.h"

namespace lockstep::mixed {
namespace {

pb::MemberUpdateRequest MemberAt(uint64_t id, const std::vector<std::string>& urls = {}) {
  pb::MemberUpdateRequest request;
  request.set_id(id);
  request.mutable_peerurls()->Assign(urls.begin(), urls.end());
  return request;
}

void MemberChanges(ApiScript& api) {
  api.Start(3);
  const size_t follower = api.Follower();
  const size_t leader = api.Leader();
  api.node = follower;
  api.Refused("Maintenance/MoveLeader", MemberAt(follower), "etcdserver: not leader");
  api.node = leader;
  api.Refused("Maintenance/MoveLeader", MemberAt(9), "bad leader transferee");
  const uint64_t term = api.Status().raftterm();
  api.Succeed("Maintenance/MoveLeader", MemberAt(follower));
  api.Require(api.Leader() == follower && api.Status().raftterm() > term &&
                  api.AllKeys().header().raft_term() > term,
              "the target leads a new term");
  api.Sleep(Seconds(1));
  api.node = 1 + api.Below(3);
  pb::MemberAddRequest add;
  add.set_islearner(true);
  add.add_peerurls("http://n4:2380");
  const auto added = api.Succeed<pb::MemberAddResponse>("Cluster/MemberAdd", add);
  const uint64_t id = added.member().id();
  api.Require(added.members_size() == 4 && added.member().islearner() &&
                  std::ranges::equal(added.member().peerurls(), add.peerurls()),
              "the new learner");
  api.Refused("Cluster/MemberAdd", add, "Peer URLs already exists");
  api.Refused("Cluster/MemberPromote", MemberAt(id), "in sync with leader");
  api.Refused("Cluster/MemberPromote", MemberAt(1),
              {kv::GrpcCode::kFailedPrecondition, "etcdserver: can only promote a learner member"});
  for (const auto& wrong :
       {MemberAt(id), MemberAt(id, {"ftp://"}), MemberAt(9, {"http://n4:1", "http://n4:1"}),
        MemberAt(id, {"http://n4:1", "http://n4:2"})})
    api.Refused("Cluster/MemberUpdate", wrong, "URLs are invalid");
  const std::string url = api.OneOf({"http://n4:1", "https://n4:1"});
  const auto updated =
      api.Succeed<pb::MemberUpdateResponse>("Cluster/MemberUpdate", MemberAt(id, {url}));
  api.Expect(std::ranges::count_if(
                 updated.members(),
                 [&](const pb::Member& one) { return one.id() == id && one.peerurls(0) == url; }),
             1);
  api.Expect(
      api.Succeed<pb::MemberRemoveResponse>("Cluster/MemberRemove", MemberAt(id)).members_size(),
      3);
  api.Refused("Cluster/MemberRemove", MemberAt(id), "member not found");
  constexpr int kLearnersMax = 15;
  for (int port = 0; port < kLearnersMax; ++port) {
    api.Succeed("Cluster/MemberAdd", add);
    add.set_peerurls(0, absl::StrCat("http://n4:", port + 1));
  }
  api.Refused("Cluster/MemberAdd", add, "too many learner members");
  api.host(leader).Kill();
  api.node = follower;
  api.Refused("Maintenance/MoveLeader", MemberAt(leader), "leader transfer took too long");
  api.Sleep(Seconds(3));
  api.Refused("Cluster/MemberRemove", MemberAt(6 - leader - follower), "unhealthy cluster");
}

// What etcd's tools read besides the keys, as "bucket/key=value" lines.
std::string SnapshotMetadata(ApiScript& api) {
  const auto stream = api.Open("Maintenance/Snapshot", Strings());
  MemoryFile file("");
  std::set<uint64_t> sizes;
  while (const auto message = api.Poll(stream, api.timeout)) {
    const auto piece = Parse<pb::SnapshotResponse>(*message);
    file.bytes += piece.blob();
    sizes.insert(file.size() + piece.remaining_bytes());
  }
  api.Require(sizes == std::set<uint64_t>{file.size() - 32, file.size()},
              "remaining_bytes counts down to the digest");
  auto database = api.ValueOf(bbolt::Database::Open(api.fiber(), file));
  std::string lines;
  for (const bbolt::Bucket& bucket : database.buckets()) {
    lines += bucket.name + "\n";
    for (auto at = database.Walk(bucket); api.ValueOf(at.Next(api.fiber()));)
      absl::StrAppend(&lines, bucket.name, "/", std::string(at.key()), "=", std::string(at.value()),
                      "\n");
  }
  return lines;
}

// Two members acknowledge a write before the third hears of it, even if that one leads.
void TakenFromASlowMember(ApiScript& api) {
  api.Start(3);
  const size_t slow = api.Chance(50) ? api.Leader() : api.Follower();
  const size_t writer = slow % 3 + 1;
  const size_t third = writer % 3 + 1;
  std::string value;
  int64_t revision = 0;
  const auto expect_write = [&](const std::string& method) {
    api.node = slow;
    if (method == "Snapshot") {
      api.Require(absl::StrContains(SnapshotMetadata(api), value), "a snapshot with " + value);
    } else {
      api.Expect(api.Succeed("Maintenance/" + method).header().revision(), revision);
    }
  };
  const std::vector<std::string> methods = {"Snapshot", "Status", "Hash", "HashKV"};
  for (const std::string& method : methods) {
    value = "written before " + method;
    fiber::Scope faults(api.environment().scheduler);
    // A leader must still get the forwarded request.
    faults.Spawn("conformance.clog", [&, delay = api.Between(0, 2000)](Fiber& fiber) {
      fiber.SleepFor(Microseconds(delay));
      for (const size_t other : {writer, third})
        api.network().Clog(api.host(other).host(), api.host(slow).host(), Milliseconds(200));
    });
    api.node = writer;
    revision = api.Put("k", value);
    expect_write(method);
    api.Sleep(Milliseconds(500));
  }
  api.Isolate(slow);
  api.Require(!api.Status().errors().empty(), "a status that admits that it may be stale");
  for (const std::string& method : methods) expect_write(method);
}

void LearnerLifecycle(ApiScript& api) {
  int named = 0;
  api.adjust = [&](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.name = absl::StrCat("m", ++named);
    options.client_urls = {"http://" + options.client_listen.front()};
  };
  api.Start(2);
  if (api.Leader() == 2) {
    api.node = 2;
    api.Succeed("Maintenance/MoveLeader", MemberAt(1));
    api.Sleep(Seconds(1));
  }
  api.node = 2;
  api.Succeed("KV/Compact", Numbers(api.Put("k")));
  api.Expect(
      api.Call("/lockstep.Group/ChangeMembers", StepOfMember(replica::MemberStep::Kind::kDemote, 2))
          .code,
      0);
  api.Sleep(Seconds(1));
  const pb::StatusResponse status = api.Status();
  api.Expect(status.islearner(), true);
  api.ExpectMetrics({{"server_is_learner", 1}});
  const std::string metadata = SnapshotMetadata(api);
  for (
      const std::string& line : std::vector<std::string>{
          R"(members/1={"id":1,"peerURLs":["http://n1:2380"],"name":"m1","clientURLs":["http://n1:2379"]})",
          R"(["http://n2:2380"],"isLearner":true)",
          R"(meta/confState={"voters":[1],"learners":[2],"auto_leave":false})",
          "meta/consistent_index=" + base::BigEndian64(status.raftappliedindex()),
          "meta/term=" + base::BigEndian64(status.raftterm()),
          "meta/scheduledCompactRev=" + base::BigEndian64(2),
          "meta/finishedCompactRev=" + base::BigEndian64(2), "\ncluster\n"})
    api.Require(absl::StrContains(metadata, line), "in the snapshot: " + line);
  api.node = 1;
  api.Refused("Cluster/MemberRemove", MemberAt(1), "not enough started members");
  const auto promoted =
      api.Succeed<pb::MemberPromoteResponse>("Cluster/MemberPromote", MemberAt(2));
  api.Require(promoted.members_size() == 2 && !promoted.members(1).islearner(), "two voters");
  api.Succeed("Cluster/MemberRemove", MemberAt(2));
  api.Require(absl::StrContains(SnapshotMetadata(api), "members_removed/2=removed"),
              "the removed member in the snapshot");
}

int64_t CompactedRevision(ApiScript& api) {
  return api.Succeed<pb::HashKVResponse>("Maintenance/HashKV").compact_revision();
}

// A state is kept for the retention, and is compacted within another one.
void CompactionByAge(ApiScript& api) {
  const Duration retention = Milliseconds(api.Between(500, 1500));
  api.settings.auto_compaction_retention = absl::StrCat(retention.count(), "ns");
  api.settings.initial_corrupt_check = api.Chance(50);
  api.Start();
  if (api.Chance(50)) api.EnableAuth();
  std::map<int64_t, MonoTime> written;
  std::set<int64_t> compactions;
  for (int i = 0; i < 24; ++i, api.Sleep(retention / 4)) {
    const MonoTime now = api.fiber().now();
    const int64_t compacted = *compactions.insert(CompactedRevision(api)).first;
    for (const auto& [revision, at] : written)
      api.Require(revision <= compacted ? api.fiber().now() - at >= retention
                                        : now - at < retention * 5 / 2,
                  "compactions follow the retention");
    written[api.Put("k")] = now;
  }
  api.Require(compactions.size() <= 8, "one compaction in each period");
}

void CompactionByCount(ApiScript& api) {
  const int64_t kept = api.Between(1, 5);
  api.settings.auto_compaction_mode = "revision";
  api.settings.auto_compaction_retention = absl::StrCat(kept);
  api.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
    options.tick = Milliseconds(500);
  };
  api.Start();
  int64_t revision = 0;
  for (int i = 0; i < 9; ++i) revision = api.Succeed("KV/Txn", PutsOf(10)).header().revision();
  api.Sleep(Seconds(240));
  api.Expect(CompactedRevision(api), -1);
  api.Sleep(Seconds(100));
  api.ExpectMetrics({{"debugging_mvcc_compact_revision", revision - kept},
                     {"debugging_mvcc_db_compaction_keys_total", (revision - kept - 2) * 10}});
  // A physical compaction returns when its rows are gone.
  api.Succeed("KV/Compact", Numbers(revision, true));
  api.ExpectMetrics({{"debugging_mvcc_db_compaction_keys_total", (revision - 2) * 10}});
}

kv::internal::HashReports NewestHashCheck(ApiScript& api) {
  const Answer answer =
      api.Call("/lockstep.Group/Query", kv::EncodeCommand(CommandKind::kHashReports, ""));
  api.Expect(answer.code, 0);
  return Parse<kv::internal::HashReports>(FromOutcome(answer.body).body);
}

void CorruptionAlarm(ApiScript& api) {
  api.settings.corrupt_check_time = "3s";
  api.settings.initial_corrupt_check = api.Chance(50);
  if (api.Chance(50)) api.settings.auto_compaction_retention = "1";
  api.Start(3);
  const int64_t keys = api.Between(1, 30);
  api.Succeed("KV/Txn", PutsOf(keys));
  api.Sleep(Seconds(2));
  const int64_t first =
      NewestHashCheck(api).reports_size() == 0 ? 0 : NewestHashCheck(api).reports(0).check();
  api.Sleep(Seconds(7));
  const auto check = NewestHashCheck(api);
  api.Require(check.reports_size() > 0 && check.reports(0).check() > first &&
                  check.reports(0).check() <= first + 4 &&
                  check.reports(0).member() == api.Leader(),
              "the leader begins a check in each interval");
  api.Expect(api.AllKeys().count(), keys);
  const size_t victim = api.Follower();
  {
    const auto rows = api.stores.at(victim)->Group(GroupId(1));
    const std::string key = kv::PrimaryKey(absl::StrCat("k", api.Between(0, keys - 1)));
    auto change = rows->Begin();
    const auto row = api.ValueOf(change->Get(api.fiber(), machine::Column::kPrimary, key));
    const kv::Record record = api.ValueOf(kv::DecodeNewest(row.value())).record;
    if (record.unread_bytes == 0) {
      change->Put(machine::Column::kPrimary, key, *row + "!");
    } else {
      const std::string at = kv::RevisionKey(record.mod);
      auto version = api.ValueOf(change->Get(api.fiber(), machine::Column::kIndex, at));
      version.value().back() = '!';
      change->Put(machine::Column::kIndex, at, *version);
    }
    api.ExpectOk(rows->Commit(api.fiber(), std::move(change)));
  }
  api.Sleep(Seconds(7));
  const auto raised = api.Succeed<pb::AlarmResponse>("Maintenance/Alarm");
  api.Require(raised.alarms_size() == 1 && raised.alarms(0).memberid() == victim,
              "an alarm for the member with another value");
  api.Refused("KV/Range", AllKeysAt(), kv::kCorrupt);
}

}  // namespace

std::vector<ApiScenario> OperatorScenarios() {
  return {{"members", MemberChanges},
          {"learner", LearnerLifecycle},
          {"compaction by age", CompactionByAge},
          {"compaction by count", CompactionByCount},
          {"corruption check", CorruptionAlarm},
          {"slow member", TakenFromASlowMember}};
}

}  // namespace lockstep::mixed
