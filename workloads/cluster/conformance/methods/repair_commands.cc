// `lockstep admin partitions repair` after the loss of a node: too early, with wrong options,
// interrupted and repeated. It may lose only what the lost node alone had since the backup.
#include <algorithm>

#include "absl/strings/match.h"
#include "client/connection.h"
#include "framework/node/safety/member_safety.h"
#include "kv/cluster/repair/open_rows.h"
#include "kv/cluster/repair/repair_client.h"
#include "kv/partitions/client/connected.h"
#include "kv/partitions/state/rows.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/cluster/conformance/migration_clusters.h"
#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::mixed {
namespace {

class RepairCommands final {
 public:
  explicit RepairCommands(ServedCluster& cluster) : cluster_(cluster) {
    options_.report = [this](const std::string& text) { output_ += text; };
  }

  void Run() {
    SetUp();
    LoseNode();
    Connect({lost_ % 3 + 1, (lost_ + 1) % 3 + 1});
    if (api_.Chance(30)) TryTooEarly();
    api_.headers.Add(replica::kRemovalMetadata, replica::kForcedRemoval);
    api_.Succeed("Cluster/MemberRemove", Numbers(static_cast<int64_t>(lost_)));
    if (api_.Chance(60)) TryWrongly();
    if (api_.Chance(60)) Interrupt();
    options_.allows_missing_ranges = factor_ == 1 && backup_.empty();
    if (!backup_.empty() && api_.Chance(50) && RepairWithFailingBackup()) return CheckRepaired();
    for (int left = api_.OneOf({0, 0, 3}); left > 0; --left) {
      if (RepairWithFailingStep()) return CheckRepaired();
    }
    absl::Status status;
    const auto repair = [&] { status = Repair(options_, backup_); };
    for (int left = api_.OneOf({0, 2}); left > 0; --left) {
      cluster_.FailOften(repair);
      if (status.ok()) return CheckRepaired();
    }
    // Each attempt gets further than the one before.
    for (int64_t good = api_.Between(0, 20); cluster_.FailsQuery(good, repair) && !status.ok();)
      good += api_.Between(1, 20 + good / 2);
    api_.ExpectOk(status);
    CheckRepaired();
  }

  // A command dies before or after it has put the replacement into service, and that is lost too.
  void RunWithSecondLoss() {
    api_.timeout = Seconds(40);
    api_.Start(5);
    api_.headers.Add(replica::kRemovalMetadata, replica::kForcedRemoval);
    CreatePartitions(2, {"", ""});
    WriteRows("old");
    const auto first = cluster_.AwaitRest().partitions(0);
    api_.node = first.replicas(0);
    Connect({api_.node});
    KillAndRemove(first.replicas(1));
    request_.set_partition(first.id());
    const auto begun = cluster_.Ask<admin::v1::LostPartition>("BeginRepair", request_);
    request_.set_attempt(begun.attempt());
    const auto view = cluster_.Ask<admin::v1::ExplainResponse>("Explain");
    for (const auto& one : view.partitions()) {
      if (one.id() == begun.replacement())
        lost_ = one.replicas(one.replicas(0) == api_.node ? 1 : 0);
    }
    size_t bystander = 1;
    while (bystander == api_.node || bystander == lost_ || bystander == first.replicas(1))
      ++bystander;
    KillWhileFinishing(bystander);
    // No rows were imported, so a replacement that serves starts empty.
    const bool is_served = cluster_.Put("a", "new").code == 0;
    if (is_served) rows_ = {{"a", "new"}};
    const bool is_unfinished =
        !cluster_.Ask<admin::v1::RepairPlan>("PlanRepair").partitions().empty();
    marks::Sometimes(is_served && is_unfinished, {"repair.died_after_activation"});
    KillAndRemove(lost_);
    api_.ExpectOk(Repair(options_, ""));
    api_.Require(cluster_.Scan() == rows_, "the survivor's newest rows, after: " + output_);
  }

 private:
  using Code = edge::GrpcCode;
  static constexpr const char* kKeys[] = {"a", "c", "e", "m", "p", "x"};

  void SetUp() {
    cluster_.has_failing_queries = true;
    cluster_.has_failing_calls = api_.Chance(60);
    api_.timeout = Seconds(40);
    api_.Start(3);
    early_backup_ = TakeBackup();
    CreatePartitions(factor_, {"", "m", ""});
    WriteRows("old");
    if (api_.Chance(50)) {
      backup_ = TakeBackup();
      saved_ = rows_;
    }
    WriteRows("new");
  }

  void CreatePartitions(int64_t factor, std::initializer_list<const char*> bounds) {
    cluster_.Expect("SetConfig", Strings("partitions/replication-factor", absl::StrCat(factor)));
    admin::v1::CreatePartitionsRequest create;
    for (const char* bound : bounds) create.add_bounds(bound);
    cluster_.Expect("CreatePartitions", create);
    cluster_.AwaitRest();
  }

  void Connect(std::initializer_list<size_t> nodes) {
    client::Settings settings;
    for (const size_t node : nodes)
      settings.targets.push_back({absl::StrCat("n", node), absl::StrCat("n", node, ":2379")});
    runtime::Environment& host = api_.environment();
    api_.ExpectOk(connection_.emplace(settings).Prepare(
        api_.fiber(), {host.scheduler, host.network, host.clock, host.trace}));
  }

  void KillAndRemove(size_t node) {
    api_.host(node).Kill();
    api_.Sleep(Seconds(5));
    api_.AwaitServing(api_.node);
    api_.Succeed("Cluster/MemberRemove", Numbers(static_cast<int64_t>(node)));
  }

  // FinishRepair sleeps for half a second, activates the replacement, and retires the old
  // partition.
  void KillWhileFinishing(size_t node) {
    const Duration lifetime = Milliseconds(500) + Microseconds(api_.Between(0, 2000));
    fiber::Scope call(api_.environment().scheduler);
    call.Spawn("repair.finish", [&](Fiber& fiber) {
      api_.Channel(node).Call(fiber, "/lockstep.admin.v1.Admin/FinishRepair",
                              request_.SerializeAsString(), {fiber.now() + Seconds(2)});
    });
    api_.Sleep(lifetime);
    KillAndRemove(node);
  }

  void WriteRows(const std::string& value) {
    for (const char* key : kKeys) {
      if (api_.Chance(70)) api_.Expect(cluster_.Put(key, rows_[key] = value).code, 0);
    }
  }

  std::string TakeBackup() {
    const auto stream = api_.Open("/lockstep.Group/Backup", Strings());
    stream->EndWrites();
    std::string bytes;
    while (const auto piece = api_.Poll(stream, api_.timeout)) bytes += *piece;
    api_.Expect(api_.End(stream), Answer());
    return bytes;
  }

  // Perhaps at any moment of a merge, or after it.
  void LoseNode() {
    const auto view = cluster_.AwaitRest();
    const auto& victim = PickFrom(api_, view.partitions());
    lost_ = PickFrom(api_, victim.replicas());
    request_.set_partition(victim.id());
    for (const auto& one : view.partitions()) {
      if (factor_ == 1 && one.replicas(0) == lost_)
        lost_spans_.push_back({one.begin(), merges_ ? "" : one.end()});
    }
    api_.node = lost_ % 3 + 1;
    stamp_before_ = cluster_.Now();
    if (merges_) {
      cluster_.Expect("Merge", Strings("m"));
      api_.Sleep(Microseconds(api_.Between(0, 500 << api_.Below(8))));
    }
    api_.host(lost_).Kill();
    api_.Sleep(Seconds(5));
    api_.AwaitServing(api_.node);
    if (!merges_) CheckLossIsShown(std::ranges::count(victim.replicas(), api_.node) > 0);
  }

  void CheckLossIsShown(bool has_replica) {
    if (has_replica)
      api_.Require(absl::StrContains(api_.Http("GET", "/readyz?verbose").body,
                                     "not caught up with partition"),
                   "a node is not ready before its partitions have served");
    const std::string metrics = api_.Http("GET", "/metrics").body;
    const std::string gauge = "\nlockstep_ranges_partitions_without_leader ";
    api_.Require(absl::StrContains(metrics, gauge) && !absl::StrContains(metrics, gauge + "0"),
                 "the metrics show a lost partition");
    const auto status = cluster_.Ask<admin::v1::StatusResponse>("Status");
    for (const auto& group : status.groups()) {
      if (group.id() == request_.partition())
        api_.Require(!group.problem().empty(), "the status shows a lost partition");
    }
  }

  std::string BackUpOtherCluster() {
    const size_t own = api_.node;
    api_.Start();
    std::string bytes = TakeBackup();
    api_.node = own;
    return bytes;
  }

  absl::Status Repair(system::RepairOptions options, const std::string& backup,
                      client::Connection* over = nullptr) {
    api_.NoteRequest("partitions repair, after", std::exchange(output_, ""));
    if (!backup.empty()) {
      options.open_backup = [&](Fiber& fiber) {
        return replica::BackupReader::Open(
            fiber, [rest = backup](Fiber&) mutable { return std::exchange(rest, ""); });
      };
    }
    return system::RepairPartitions(api_.fiber(), over != nullptr ? *over : *connection_, options);
  }

  // The backup is read once to verify it, and again for each partition that needs it. If a read
  // fails, the repair must not go on without the rest. Returns whether all reads were good.
  bool RepairWithFailingBackup() {
    const size_t piece_bytes = backup_.size() / 4 + 1;
    int64_t good_reads = api_.Between(3, 10);
    system::RepairOptions options = options_;
    options.open_backup = [&](Fiber& fiber) {
      return replica::BackupReader::Open(
          fiber, [&, at = size_t{0}](Fiber&) mutable -> absl::StatusOr<std::string> {
            if (good_reads-- == 0) return absl::UnavailableError("the bucket is gone");
            std::string piece = backup_.substr(at, piece_bytes);
            at += piece.size();
            return piece;
          });
    };
    const absl::Status status = Repair(options, "");
    api_.Require(
        good_reads < 0 ? absl::StrContains(status.message(), "the bucket is gone") : status.ok(),
        "the error of the backup, if it has one, not " + status.ToString());
    return status.ok();
  }

  // One call of the command is refused, times out, or gets a malformed answer. Only a timeout may
  // be repeated. Returns whether the repair has succeeded.
  bool RepairWithFailingStep() {
    const std::string step = api_.OneOf({"PlanRepair", "ExportForRepair", "ExportForRepair",
                                         "ImportForRepair", "ImportForRepair", "FinishRepair"});
    const Code code = api_.OneOf({Code::kOk, Code::kPermissionDenied, Code::kDeadlineExceeded});
    int64_t good_calls = api_.OneOf({0, 0, 1, 2});
    CopyEndpoints endpoints(api_, api_.node);
    endpoints.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
      if (!method.ends_with(step) || good_calls-- != 0) return std::nullopt;
      return edge::GrpcStatus{code, "injected"};
    };
    const absl::Status status = Repair(options_, backup_, &endpoints);
    api_.Require(status.ok() == (good_calls >= 0 || code == Code::kDeadlineExceeded),
                 "an error just for a step that has failed, not " + status.ToString());
    return status.ok();
  }

  // A repair drops what it does not copy, so a failed call must not hide a copy.
  void CheckPlanWhileCallsFail() {
    const auto copies_in = [&](const admin::v1::RepairPlan& plan) {
      std::optional<std::set<uint64_t>> groups;
      for (const auto& lost : plan.partitions()) {
        if (lost.id() != request_.partition() || !lost.obstacle().empty()) continue;
        groups.emplace();
        for (const auto& copy : lost.copies()) groups->insert(copy.group());
      }
      return groups;
    };
    const auto all = copies_in(cluster_.Ask<admin::v1::RepairPlan>("PlanRepair"));
    for (int left = 4; all && left > 0; --left) {
      Answer answer;
      cluster_.FailOften([&] { answer = cluster_.Call("PlanRepair"); });
      if (answer.code != 0) continue;
      const auto found = copies_in(Parse<admin::v1::RepairPlan>(answer.body));
      api_.Require(!found || std::ranges::includes(*found, *all),
                   "a plan with all copies, or none");
    }
  }

  void ExpectNoEffect(const system::RepairOptions& options, const std::string& backup,
                      const std::string& words) {
    const ServedCluster::Rows before = cluster_.List("_/groups/");
    const absl::Status status = Repair(options, backup);
    api_.Require(
        status.ok() == options.is_dry_run && absl::StrContains(output_ + status.ToString(), words),
        words + ", not " + output_ + status.ToString());
    api_.Require(cluster_.List("_/groups/") == before, "a refused repair changes nothing");
  }

  void TryTooEarly() {
    if (api_.Chance(50))
      return ExpectNoEffect(options_, backup_, absl::StrCat("do not answer: n", lost_));
    cluster_.Expect("BeginRepair", request_, Code::kFailedPrecondition, "do not answer");
  }

  void TryWrongly() {
    system::RepairOptions options = options_;
    if (factor_ == 1 && !merges_ && api_.Chance(40))
      return ExpectNoEffect(options, "", "--allow-missing-ranges");
    if (api_.Chance(20)) return ExpectNoEffect(options, BackUpOtherCluster(), "of another cluster");
    if (api_.Chance(25))
      return ExpectNoEffect(options, early_backup_, "before there were partitions");
    if (!backup_.empty() && api_.Chance(40))
      return ExpectNoEffect(options, backup_.substr(0, api_.OneOf<size_t>({9, backup_.size() - 1})),
                            "");
    options.allows_missing_ranges = options.is_dry_run = api_.Chance(60);
    if (!options.is_dry_run) options.unused_backup = "--backup FILE";
    ExpectNoEffect(options, "", options.is_dry_run ? "would be replaced" : "--no-backup");
  }

  // A command that has died after its first step, and perhaps one that takes over and dies too.
  void Interrupt() {
    const auto begun = cluster_.Ask<admin::v1::LostPartition>("BeginRepair", request_);
    if (begun.attempt() == 0) return api_.Require(merges_, "a partition with keys is replaced");
    cluster_.ExpectFinding("repair_unfinished");
    if (merges_) CheckPlanWhileCallsFail();
    request_.set_attempt(begun.attempt());
    cluster_.Expect("ExportForRepair", request_, Code::kInvalidArgument, "not one of a partition");
    admin::v1::RepairRequest wrong = request_;
    wrong.mutable_copy()->set_group(request_.partition());
    wrong.mutable_copy()->set_node(lost_);
    cluster_.Expect("ExportForRepair", wrong, Code::kUnavailable, "a survivor fails");
    wrong.set_message(kGarbage);
    for (const char* method : {"ExportForRepair", "ImportForRepair"})
      cluster_.Expect(method, wrong, Code::kInvalidArgument, "malformed");
    wrong.set_partition(begun.replacement());
    cluster_.Expect("BeginRepair", wrong, Code::kNotFound);
    if (api_.Chance(60)) return;
    api_.Require(
        cluster_.Ask<admin::v1::LostPartition>("BeginRepair", request_).attempt() > begun.attempt(),
        "a new attempt");
    for (const char* method : {"ExportForRepair", "ImportForRepair", "FinishRepair"})
      cluster_.Expect(method, request_, Code::kAborted);
    marks::Reach({"repair.taken_over"});
  }

  void CheckRepaired() {
    ServedCluster::Rows found = cluster_.Scan();
    for (const std::string key : kKeys) {
      const bool is_lost = std::ranges::any_of(
          lost_spans_, [&](const auto& span) { return system::SpanHas(span, key); });
      // The other side of a merge may have the newest rows.
      const bool is_newest = found[key] == rows_[key] && (!is_lost || merges_);
      api_.Require(is_newest || (is_lost && found[key] == saved_[key]),
                   absl::StrCat("the best copy of the key ", key, ", not '", found[key],
                                "', after: ", output_));
    }
    ranges::Client client(ranges::EndpointsOver(*connection_), api_.environment().random);
    const absl::Status old_read = client.Read(api_.fiber(), {"a", "x"}, stamp_before_).status();
    api_.Require(merges_ || absl::IsOutOfRange(old_read), "the history begins anew");
    api_.ExpectOk(client.Apply(api_.fiber(), {{.key = "a"}, {.key = "x"}}).status());

    api_.Expect(cluster_.Ask<admin::v1::LostPartition>("BeginRepair", request_).attempt(), 0);
    cluster_.Expect("FinishRepair", request_);
    const auto view = cluster_.AwaitRest();
    for (const auto& one : view.partitions()) api_.Expect(one.replicas_size(), factor_);
    request_.set_partition(view.partitions(0).id());
    cluster_.Expect("BeginRepair", request_, Code::kFailedPrecondition, "it has a quorum");
    cluster_.ExpectFinding("repair_unfinished", false);
    api_.ExpectOk(Repair(options_, backup_));
    api_.Require(absl::StrContains(output_, "nothing to repair"), "no second repair: " + output_);
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const int64_t factor_ = api_.Between(1, 2);
  const bool merges_ = api_.Chance(50);
  size_t lost_ = 0;
  std::vector<ranges::Span> lost_spans_;  // that may have had no other copy
  ranges::Stamp stamp_before_ = 0;
  admin::v1::RepairRequest request_;
  ServedCluster::Rows rows_;
  ServedCluster::Rows saved_;
  std::string early_backup_;
  std::string backup_;
  std::optional<client::Connection> connection_;
  system::RepairOptions options_;
  std::string output_;
};

// A repair of the keys from "b" to "d" meets one row of an open transaction. It keeps the row only
// together with the vote, and otherwise lowers the stamp up to which it claims to be complete.
void CheckOpenRow(Script& script) {
  constexpr ranges::Stamp kVoted = 5;
  const std::string id = ranges::MakeId(1, 1);
  const std::string key = script.OneOf({"b", "c", "e"});
  const std::string anchor = script.OneOf({"a", "c"});
  const char tag =
      script.OneOf({ranges::kWriteLockTag, ranges::kReadLockTag, ranges::kTombstoneTag});
  ranges::internal::Lock lock;
  lock.set_id(id);
  lock.set_stamp(kVoted);
  ranges::internal::RangeTombstone tombstone;
  tombstone.set_id(id);
  tombstone.set_stamp(kVoted);
  tombstone.set_end("f");
  std::vector<ranges::internal::StoredRow> rows(2);
  rows[0].set_key(ranges::TaggedKey(anchor, ranges::kVoteTag, id));
  rows[1].set_key(ranges::TaggedKey(key, tag, tag == ranges::kWriteLockTag ? "" : id));
  rows[1].set_value(tag == ranges::kTombstoneTag ? tombstone.SerializeAsString()
                                                 : lock.SerializeAsString());
  const bool is_malformed = script.Chance(30);
  if (is_malformed) script.Chance(30) ? rows[1].set_key(kGarbage) : rows[1].set_value(kGarbage);
  ranges::Stamp complete_until = 2 * kVoted;
  const auto kept = system::OpenRowFilter().Keep(rows, {"b", "d"}, complete_until);
  script.Expect(absl::IsDataLoss(kept.status()), is_malformed);
  if (is_malformed) return;
  const bool has_vote = anchor == "c";
  const bool is_inside = key != "e";
  script.Expect(std::ssize(*kept), !has_vote ? 0 : is_inside ? 2 : 1);
  script.Expect(complete_until, is_inside && !has_vote ? kVoted - 1 : 2 * kVoted);
}

}  // namespace

void RunRepairCommands(ServedCluster& cluster) {
  for (int left = 30; left > 0; --left) CheckOpenRow(cluster.api);
  RepairCommands(cluster).Run();
}
void RunRepairAfterSecondLoss(ServedCluster& cluster) {
  RepairCommands(cluster).RunWithSecondLoss();
}

}  // namespace lockstep::mixed
