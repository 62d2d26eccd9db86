// What operators and monitors ask a node, while each of its calls to its own groups fails in turn.
// The node must refuse, or say nothing wrong. A change that is repeated must take effect once.
#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_file.h"
#include "framework/telemetry/options.h"
#include "kv/partitions/client/connected.h"
#include "kv/partitions/proto/limit_checks.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/cluster/conformance/methods/partial_restores.h"
#include "workloads/cluster/conformance/migration_clusters.h"

namespace lockstep::mixed {
namespace {

class FailingCalls final {
 public:
  explicit FailingCalls(ServedCluster& cluster) : cluster_(cluster) {
    api_.adjust = [](replica::NodeOptions& options, kv::KvNodeOptions&) {
      options.telemetry = std::make_shared<telemetry::Options>();
    };
    cluster.has_failing_calls = true;
    api_.Start(members_);
    ProbeWhileCallsFail();
    admin::v1::CreatePartitionsRequest create;
    for (const char* bound : {"", "m", ""}) create.add_bounds(bound);
    Insist("CreatePartitions", create);
    api_.Expect(cluster.AwaitRest().partitions_size(), 2);
    ProbeWhileCallsFail();
    Write();
  }

  void Write() {
    const std::string key = api_.OneOf({"a", "x"});
    // An attempt that has failed may still commit, so all have the same value.
    const std::string& value = rows_[key] += "v";
    FailInTurn([&] { return cluster_.Put(key, value).code == 0; });
    api_.Require(cluster_.Scan() == rows_, "the model's rows");
  }

  void UseBothPartitions() {
    cluster_.FailOften([&] {
      for (int left = 10; left > 0; --left, api_.Sleep(Milliseconds(200))) {
        const std::string value = absl::StrCat(++pairs_);
        const Answer answer = PutPair(value);
        ranges::v1::ReadRequest read;
        for (const char* key : kPair) read.add_keys(key);
        const Answer found = cluster_.Call(ranges::kReadMethod, read);
        if (found.code != 0) continue;
        std::vector<std::string> values;
        for (const auto rows = Parse<ranges::v1::ReadResponse>(found.body).rows();
             const auto& row : rows)
          values.push_back(row.value());
        const auto written = std::ranges::count(values, value);
        api_.Require(written != 1 && (answer.code != 0 || written == 2) &&
                         (!answer.body.ends_with(ranges::kNothingHappened) || written == 0),
                     "both writes or none, as the commit has said: " + Show(answer));
        if (answer.code == 0) ExpectPairInFeed(answer);
      }
    });
    FailInTurn([&] { return PutPair("last").code == 0; });
    for (const char* key : kPair) rows_[key] = "last";
    api_.Require(cluster_.Scan() == rows_, "the model's rows");
  }

  // The client sends the same writes under a new id for each lock, unless the program gives up.
  void CommitPastLocks() {
    CopyEndpoints endpoints(api_, 1);
    std::optional<bool> is_seen;
    ranges::Client client(ranges::EndpointsOver(endpoints, &is_seen), api_.environment().random);
    ranges::Transaction transaction = api_.ValueOf(client.Begin(api_.fiber()));
    const std::string value = absl::StrCat(api_.Below(SIZE_MAX));
    transaction.Put("c", value);
    const int64_t locks = api_.Between(0, 2);
    int64_t renewals = 0;
    endpoints.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
      if (method != ranges::kCommitMethod || renewals == locks) return std::nullopt;
      return edge::GrpcStatus::Of(ranges::LockConflict("other", "c"));
    };
    // The client then asks for a stamp first, to find a member that can commit.
    api_.Sleep(Seconds(1));
    const bool gives_up = locks > 0 && api_.Chance(30);
    const auto committed = client.CommitPastLocks(api_.fiber(), transaction, [&] {
      if (gives_up) return absl::CancelledError("given up");
      ++renewals;
      transaction.set_id(api_.ValueOf(client.Begin(api_.fiber())).id());
      return absl::OkStatus();
    });
    api_.Require(gives_up ? absl::IsCancelled(committed.status()) : committed.ok(),
                 "a commit unless it is given up, not " + committed.status().ToString());
    if (!gives_up) rows_["c"] = value;
    api_.Require(is_seen == true && cluster_.Scan() == rows_, "the model's rows");
  }

  void ReadMetrics() {
    const auto read = [&] {
      auto series = Series(api_.Http("GET", "/metrics"));
      // The failing calls can begin and end a health condition, and its series with it.
      std::erase_if(series, [](const auto& one) {
        return one.first.starts_with("lockstep_health_condition{");
      });
      return series;
    };
    const auto whole = read();
    FailInTurn([&] {
      const auto found = read();
      for (const char* name : {"etcd_server_has_leader", "lockstep_ranges_partitions",
                               "etcd_debugging_mvcc_current_revision"})
        api_.Require(!found.contains(name) || found.at(name) == whole.at(name),
                     absl::StrCat("the right value of ", name, ", or none"));
      return found.size() >= whole.size();
    });
  }

  void AskHealth() {
    const char* const path = api_.OneOf({"/health", "/livez", "/readyz?verbose"});
    FailInTurn([&] {
      const edge::HttpResponse response = api_.Http("GET", path);
      api_.Require(response.status == 200 || response.status == 503, "healthy or unavailable");
      return response.status == 200;
    });
  }

  void AskDoctor() {
    const std::string scope = api_.OneOf({"", replica::kExamineCluster});
    FailInTurn([&] {
      const edge::GrpcResult report = Send(replica::kDiagnoseMethod, scope);
      for (const char* check : {"diverged", "entry_held", "state_malformed", "two_clusters"})
        api_.Require(!absl::StrContains(report.response, check), "no false alarm of data loss");
      return report.ok();
    });
  }

  // No group has three voters, so a check that has failed must not pass for "safe".
  void CheckMember() {
    FailInTurn([&] {
      const edge::GrpcResult risks = Send(replica::kCheckMemberMethod, "stop n1");
      api_.Require(!risks.ok() || !risks.response.empty(), "the risk of stopping a voter");
      return risks.ok();
    });
  }

  void AskOthers() {
    const auto [method, request] = api_.OneOf<std::pair<const char*, std::string>>(
        {{replica::kStatusMethod, ""},
         {replica::kMemberListMethod, ""},
         {"/lockstep.Group/Top", ""},
         {replica::kAcceptClockMethod, ""},
         {replica::kReleaseOutboxMethod, ""},
         {"/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion)}});
    FailInTurn([&, name = method, bytes = request] {
      const edge::GrpcResult result = Send(name, bytes);
      return result.ok() || (members_ > 1 && result.message == "this node does not lead");
    });
  }

  // A backup that ends without an error has all groups.
  void TakeBackup() {
    const auto groups = cluster_.Ask<admin::v1::StatusResponse>("Status").groups();
    std::string whole;
    FailInTurn([&] {
      const auto stream = api_.Open("/lockstep.Group/Backup", Strings());
      stream->EndWrites();
      std::string bytes;
      while (const auto piece = api_.Poll(stream, api_.timeout)) bytes += *piece;
      if (api_.End(stream).code != 0) return false;
      whole = bytes;
      replica::BackupReader backup = api_.ValueOf(replica::BackupReader::Open(
          api_.fiber(), [&](Fiber&) { return std::exchange(bytes, ""); }));
      api_.ExpectOk(backup.Verify(api_.fiber()));
      for (const auto& group : groups) {
        api_.Expect(std::ranges::count(backup.manifest().groups, GroupId(group.id()),
                                       &replica::BackupGroup::id),
                    1);
      }
      return true;
    });
    CheckPartialRestores(cluster_, whole, rows_);
  }

  void ChangeSetting() {
    const std::string value = absl::StrCat(api_.Between(1, 9) << 30);
    Insist("SetConfig", Strings("partitions/split-bytes", value));
    api_.Require(cluster_.List("_/config/").at("partitions/split-bytes") == value, "the setting");
  }

  void CreateKeyspace() {
    if (keyspaces_ == 2) return;
    admin::v1::CreateKeyspaceRequest request;
    request.set_name(absl::StrCat("k", keyspaces_));
    request.set_port_offset(100 + keyspaces_++);
    Insist("CreateKeyspace", request);
    const auto status = cluster_.Ask<admin::v1::StatusResponse>("Status");
    api_.Expect(std::ranges::count(status.groups(), request.name(),
                                   &admin::v1::StatusResponse::Group::keyspace),
                1);
  }

  // The planner and the transfer work in the background, and must survive failures too.
  void SplitOrMerge() {
    const int64_t given_up = CountCancelledTransfers();
    Insist(is_split_ ? "Merge" : "Split", Strings("f"));
    UseBothPartitions();
    const auto view = cluster_.AwaitRest();
    const bool was_split = std::exchange(
        is_split_, std::ranges::count(view.partitions(), "f",
                                      &admin::v1::ExplainResponse::Partition::begin) > 0);
    api_.Require(is_split_ != was_split || CountCancelledTransfers() > given_up,
                 "the new layout, or a transfer that counts as given up");
    api_.Require(cluster_.Scan() == rows_, "the model's rows");
  }

 private:
  using Code = edge::GrpcCode;

  static constexpr const char* kPair[] = {"g", "y"};  // a split moves the first

  // Only the probes up to a node's first "ready" wait for the partitions.
  void ProbeWhileCallsFail() {
    if (api_.Chance(50)) return;
    cluster_.FailOften([&] {
      for (int left = 3; left > 0; --left) {
        const int status = api_.Http("GET", "/readyz").status;
        api_.Require(status == 200 || status == 503, "ready or unavailable");
      }
    });
  }

  Answer PutPair(const std::string& value) {
    ranges::v1::CommitRequest commit;
    for (const char* key : kPair) {
      ranges::v1::Write& write = *commit.add_writes();
      write.set_key(key);
      write.set_value(value);
    }
    return cluster_.Call(ranges::kCommitMethod, commit);
  }

  // A page may end early, but must then say so.
  void ExpectPairInFeed(const Answer& committed) {
    ranges::v1::ChangesRequest request;
    request.set_after(Parse<ranges::v1::CommitResponse>(committed.body).stamp() - 1);
    const Answer answer = cluster_.Call(ranges::kChangesMethod, request);
    if (answer.code != 0) return;
    const auto page = Parse<ranges::v1::ChangesResponse>(answer.body);
    api_.Require(page.changes_size() == 2 || page.complete_up_to() == request.after(),
                 "both writes in the feed");
  }

  // Long requests repeat themselves, so the stride grows. Without a failure, it must succeed.
  void FailInTurn(absl::FunctionRef<bool()> succeeds) {
    for (int64_t good = api_.Between(0, 1);; good += api_.Between(1, 2 + good / 6)) {
      bool has_succeeded = false;
      if (cluster_.FailsQuery(good, [&] { has_succeeded = succeeds(); })) continue;
      // What the node does in the background may be pausing after an earlier failure.
      for (int left = 20; left > 0 && !has_succeeded; --left) {
        api_.Sleep(Milliseconds(250));
        has_succeeded = succeeds();
      }
      return api_.Require(has_succeeded, "success once no call fails");
    }
  }

  void Insist(const char* method, const Message& request) {
    int attempts = 0;
    bool is_done = false;
    FailInTurn([&] {
      if (is_done) return true;
      const Answer answer = cluster_.Call(method, request);
      const auto code = static_cast<Code>(answer.code);
      // An attempt that has failed may have had its effect, or may still be having it.
      const bool is_repeated = attempts++ > 0;
      is_done = code == Code::kOk || (is_repeated && code == Code::kAlreadyExists);
      api_.Require(is_done || code == Code::kUnavailable || code == Code::kDeadlineExceeded ||
                       (is_repeated && answer.body.ends_with("try again later")),
                   "success or a reason to retry, not " + Show(answer));
      return is_done;
    });
  }

  int64_t CountCancelledTransfers() {
    int64_t count = 0;
    for (api_.node = members_;; --api_.node) {
      count += std::stoll(
          Series(api_.Http("GET", "/metrics")).at("lockstep_ranges_cancelled_transfers_total"));
      if (api_.node == 1) return count;
    }
  }

  edge::GrpcResult Send(const char* method, const std::string& request) {
    api_.NoteRequest(method, request);
    return api_.Channel(api_.node).Call(api_.fiber(), method, request,
                                        {api_.fiber().now() + api_.timeout});
  }

  std::map<std::string, std::string> Series(const edge::HttpResponse& page) {
    api_.Expect(page.status, 200);
    std::map<std::string, std::string> series;
    for (const absl::string_view line : absl::StrSplit(page.body, '\n', absl::SkipEmpty())) {
      if (line.front() == '#') continue;
      const size_t blank = line.rfind(' ');
      series.emplace(line.substr(0, blank), line.substr(blank + 1));
    }
    return series;
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const size_t members_ = api_.OneOf<size_t>({1, 1, 2});
  ServedCluster::Rows rows_;
  int64_t keyspaces_ = 0;
  int64_t pairs_ = 0;
  bool is_split_ = false;
};

}  // namespace

void RunFailingCalls(ServedCluster& cluster) {
  using Self = FailingCalls;
  Self script(cluster);
  RunSteps(cluster.api, script, 12,
           {{"write", 1, &Self::Write},
            {"both partitions", 1, &Self::UseBothPartitions},
            {"past locks", 1, &Self::CommitPastLocks},
            {"metrics", 1, &Self::ReadMetrics},
            {"health", 2, &Self::AskHealth},
            {"doctor", 2, &Self::AskDoctor},
            {"member check", 1, &Self::CheckMember},
            {"others", 3, &Self::AskOthers},
            {"backup", 2, &Self::TakeBackup},
            {"setting", 1, &Self::ChangeSetting},
            {"keyspace", 1, &Self::CreateKeyspace},
            {"resize", 2, &Self::SplitOrMerge}});
}

}  // namespace lockstep::mixed
