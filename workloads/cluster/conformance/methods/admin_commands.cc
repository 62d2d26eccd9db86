// The commands of `lockstep admin` against a model of the catalog, and what the doctor then says.
#include "absl/strings/match.h"
#include "framework/wire/frames.h"
#include "workloads/cluster/conformance/cluster_settings.h"
#include "workloads/cluster/conformance/methods/methods.h"

namespace lockstep::mixed {
namespace {

class AdminCommands final {
 public:
  explicit AdminCommands(ServedCluster& cluster) : cluster_(cluster) {
    const bool is_upgraded = api_.Chance(70);
    api_.adjust = [is_upgraded](replica::NodeOptions& options, kv::KvNodeOptions& kv) {
      options.is_new_cluster = is_upgraded;
      kv.service.watch_limits.bytes_max = 700;  // one watch nearly fills it
    };
    cluster.has_failing_queries = api_.Chance(50);
    cluster.has_failing_calls = !cluster.has_failing_queries;
    api_.Start(static_cast<size_t>(members_));
    cluster.Expect("Explain", Strings(), Code::kFailedPrecondition, "no partitions");
    cluster.Expect("SetConfig", Strings("backups/a", "off"), Code::kNotFound);
    api_.Expect(cluster.Ask<admin::v1::RepairPlan>("PlanRepair").partitions_size(), 0);
    // An application may be first.
    if (api_.Chance(60))
      cluster.Expect(ranges::kBeginMethod, Strings(),
                     is_upgraded ? Code::kOk : Code::kFailedPrecondition, "no partitions");
    admin::v1::CreatePartitionsRequest create;
    for (const char* bound : {"", "m", ""}) create.add_bounds(bound);
    cluster.Expect("CreatePartitions", create);
    cluster.Expect("CreatePartitions", create, Code::kAlreadyExists);
    if (is_upgraded) settings_[kFactor] = "3";
    if (!is_upgraded) FinishUpgrade();
    api_.Expect(cluster.AwaitRest().partitions_size(), 2);
    Write();
  }

  void ChangeSetting() {
    const auto [name, value, is_allowed] = DrawClusterSetting(api_, members_);
    if (is_allowed) return Set(name, value);
    cluster_.Expect("SetConfig", Strings(name, absl::StrCat(value)), Code::kInvalidArgument);
    api_.Require(cluster_.List("_/config/") == settings_, "the model's settings");
  }

  void Write() {
    api_.node = static_cast<size_t>(api_.Between(1, members_));
    const std::string key = api_.OneOf({"a", "b", "x"});
    const Answer answer = cluster_.Put(key, rows_[key] += "v");
    api_.Require(answer.code == 0, "a write under any settings, not " + Show(answer));
    api_.Require(cluster_.Scan() == rows_, "the model's rows");
  }

  void ChangeSchedules() {
    for (int left = api_.OneOf({1, 3, 50}); left > 0; --left) {
      const std::string name = absl::StrCat(api_.Below(20));
      const std::string value =
          api_.Chance(85) ? absl::StrCat("every=", left, "h") : api_.OneOf({"off", "often"});
      Code code = value == "often" ? Code::kInvalidArgument : Code::kOk;
      if (code == Code::kOk && !schedules_.contains(name) &&
          (value == "off" || schedules_.size() == 16))
        code = value == "off" ? Code::kNotFound : Code::kFailedPrecondition;
      cluster_.Expect("SetConfig", Strings("backups/" + name, value), code);
      if (code == Code::kOk) schedules_[name] = value;
      if (value == "off") schedules_.erase(name);
    }
    api_.Require(cluster_.List("_/backups/schedules/") == schedules_, "the model's schedules");
  }

  void RaiseAlarm() {
    const bool is_main = api_.Chance(40);
    if (!is_main && keyspaces_ == 0) CreateKeyspace();
    edge::GrpcChannel channel(api_.environment().scheduler, api_.environment().network,
                              absl::StrCat("n", api_.node, is_main ? ":2379" : ":2479"));
    const pb::AlarmType type = is_main || api_.Chance(50) ? pb::NOSPACE : pb::CORRUPT;
    const std::string words = absl::StrCat(
        type == pb::NOSPACE ? "NOSPACE alarm blocks puts" : "CORRUPT alarm blocks reads and writes",
        is_main ? ":" : " in the keyspace k0");
    for (const auto action : {pb::AlarmRequest::ACTIVATE, pb::AlarmRequest::DEACTIVATE}) {
      const auto result = channel.Call(api_.fiber(), "/etcdserverpb.Maintenance/Alarm",
                                       AlarmOf(action, type, 9).SerializeAsString(),
                                       {api_.fiber().now() + api_.timeout});
      api_.Require(result.ok(), "OK, not " + result.message);
      cluster_.ExpectFinding(words, action == pb::AlarmRequest::ACTIVATE);
      cluster_.ExpectFinding(is_main ? "alarm disarm\"" : "alarm disarm --keyspace k0",
                             action == pb::AlarmRequest::ACTIVATE);
    }
  }

  void ApproachQuota() {
    if (members_ > 1) return;
    Set("partitions/split-bytes", 0);
    Set("partitions/split-requests", 0);
    // The status leaves out spares, which count too.
    if (cluster_.AwaitRest().partitions_size() != 2) return;
    // It outweighs the rows that nodes write by themselves.
    if (rows_.emplace("large", std::string(30'000, 'v')).second)
      api_.Expect(cluster_.Put("large", rows_["large"]).code, 0);
    const auto status = cluster_.Ask<admin::v1::StatusResponse>("Status");
    uint64_t used = 0;
    for (const auto& group : status.groups()) used += group.keyspace().empty() ? group.bytes() : 0;
    const uint64_t percent = api_.OneOf<uint64_t>({85, 95, 105});
    Set("partitions/quota-bytes", static_cast<int64_t>(used * 100 / percent));
    cluster_.ExpectFinding("partitions is nearly used up", percent == 95);
    cluster_.ExpectFinding("partitions blocks writes", percent == 105);
    Set("partitions/quota-bytes", 0);
  }

  // The doctor warns before the alarm, and advises only what would help.
  void ApproachKeyspaceQuota() {
    // The doctor cannot read the revisions of a wrapped state machine.
    if (members_ > 1 || cluster_.has_failing_queries) return;
    if (keyspaces_ == 0) CreateKeyspace();
    edge::GrpcChannel channel(api_.environment().scheduler, api_.environment().network, "n1:2479");
    const auto call = [&](const std::string& method, const Message& request) {
      const auto result =
          channel.Call(api_.fiber(), "/etcdserverpb.KV/" + method, request.SerializeAsString(),
                       {api_.fiber().now() + api_.timeout});
      api_.Require(result.ok(), "OK, not " + result.message);
      return RevisionOf({0, result.response});
    };
    constexpr int64_t kBytes = 10'000;
    const int64_t revision =
        call("Put", PutOf(absl::StrCat(++large_keys_), std::string(kBytes, 'v')));
    const bool is_compacted = api_.Chance(50);
    if (is_compacted) call("Compact", Numbers(revision, true));
    for (const int64_t percent : {85, 92}) {
      Set("keyspaces/k0/quota-bytes", large_keys_ * kBytes * 100 / percent);
      cluster_.ExpectFinding("nearly used up in the keyspace k0: ", percent > 90);
    }
    cluster_.ExpectFinding(absl::StrCat("--physical ", revision, " --keyspace k0"), !is_compacted);
    cluster_.ExpectFinding("one more small key", is_compacted);
    cluster_.ExpectFinding("raise the setting keyspaces/k0/quota-bytes");
    cluster_.ExpectFinding("alarm disarm", false);
    Set("keyspaces/k0/quota-bytes", 0);
  }

  void LengthenRevisions() {
    if (cluster_.has_failing_queries) return;
    cluster_.ExpectFinding("more than 14 digits", has_long_revisions_);
    api_.Succeed("/lockstep.kv.Revisions/Advance", Numbers(100'000'000'000'000));
    cluster_.ExpectFinding("more than 14 digits", has_long_revisions_ = true);
  }

  void FillWatches() {
    cluster_.ExpectFinding("watches_low", false);
    const auto stream = api_.Open("Watch/Watch", WatchOf("k"));
    api_.Next(stream);
    cluster_.ExpectFinding("watches_low");
    pb::WatchRequest cancel;
    cancel.mutable_cancel_request();
    api_.Send(stream, cancel);
    api_.Next(stream);
  }

  void BlockPort() {
    const auto other_program =
        api_.ValueOf(api_.host(api_.node)
                         .environment(ShardId(0))
                         .network.Listen(absl::StrCat("n", api_.node, ":3079")));
    for (const int64_t offset : {700, 0}) {
      Set("keyspaces/system/port-offset", offset);
      api_.Sleep(Seconds(1));
      cluster_.ExpectFinding("does not serve the keyspace system", offset != 0);
    }
  }

  // A higher factor then needs the drained node.
  void Drain() {
    Set(kFactor, std::max<int64_t>(1, members_ - 1));
    admin::v1::SetNodeRequest request;
    request.set_node(absl::StrCat("n", members_));
    request.set_drain(true);
    cluster_.Expect("SetNode", request, members_ > 1 ? Code::kOk : Code::kFailedPrecondition,
                    "last copy");
    if (members_ == 1) return;
    const auto view = cluster_.AwaitRest();
    for (const auto& one : view.partitions())
      api_.Expect(std::ranges::count(one.replicas(), static_cast<uint64_t>(members_)), 0);
    cluster_.ExpectFinding("the replication factor is", false);
    Set(kFactor, members_);
    cluster_.ExpectFinding("It puts no replicas on " + request.node());
    request.set_drain(false);
    cluster_.Expect("SetNode", request);
  }

  // These come last.
  void FillKeyspaces() {
    while (members_ == 1 && keyspaces_ <= 32) CreateKeyspace();
  }

  // The stamps of a single member follow a jump of its clock only when the operator accepts it.
  void JumpClock() {
    if (members_ > 1) return;
    constexpr Duration kJump = Seconds(int64_t{8} * 86'400);
    const bool is_restored = api_.Chance(50);
    if (is_restored) cluster_.Expect(ranges::kNoteRestoreMethod, Strings());
    const ranges::Stamp before = cluster_.Now();
    api_.host(1).clock().StepWall(kJump);
    const auto has_jumped = [&] {
      for (int i = 0; i < 4; ++i, api_.Sleep(Seconds(1))) cluster_.Now();
      return cluster_.Now() > before + kJump.count();
    };
    api_.Require(!has_jumped(), "stamps wait for the operator");
    cluster_.Expect("/lockstep.Group/AcceptClock", Strings());
    cluster_.FailOften([&] {
      cluster_.Call(ranges::kBeginMethod);
      api_.Sleep(Milliseconds(500));
    });
    api_.Require(has_jumped(), "stamps follow an accepted clock");
    // The cluster that it was restored from may have used the skipped stamps.
    api_.Expect(cluster_.List("_/clock/lost/").size() > 1, is_restored);
    Write();
  }

 private:
  using Code = edge::GrpcCode;
  static constexpr char kFactor[] = "partitions/replication-factor";

  void FinishUpgrade() {
    for (const char* method : {"Split", "Merge", "Move", "SetNode", "Explain", "BeginRepair"})
      cluster_.Expect(method, Strings(), Code::kFailedPrecondition, "upgrade finish");
    cluster_.Expect("SetConfig", Strings(kFactor, "1"), Code::kFailedPrecondition,
                    "upgrade finish");
    cluster_.ExpectFinding("partition_planner", false);
    Write();
    // The cluster's history has no id yet, so no position with one is its own.
    ranges::v1::ChangesRequest foreign;
    foreign.set_history(7);
    cluster_.Expect(ranges::kChangesMethod, foreign, Code::kOutOfRange, "this is a new history");
    for (int64_t good = 0; good < 6; ++good) {
      cluster_.FailsQuery(good, [&] {
        api_.Require(cluster_.Call(ranges::kChangesMethod, foreign).code != 0,
                     "a refusal, also if a call fails");
      });
    }
    api_.node = api_.Leader();
    api_.Expect(api_.Call("/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion)).code, 0);
  }

  void Set(const std::string& name, int64_t value) {
    cluster_.Expect("SetConfig", Strings(name, settings_[name] = absl::StrCat(value)));
    api_.Require(cluster_.List("_/config/") == settings_, "the model's settings");
  }

  void CreateKeyspace() {
    admin::v1::CreateKeyspaceRequest request;
    request.set_name(absl::StrCat("k", keyspaces_));
    request.set_port_offset(100 + keyspaces_);
    cluster_.Expect("CreateKeyspace", request,
                    ++keyspaces_ <= 32 ? Code::kOk : Code::kFailedPrecondition, "the limit");
    settings_["keyspaces/" + request.name() + "/port-offset"] = absl::StrCat(request.port_offset());
    settings_["keyspaces/" + request.name() + "/quota-bytes"] = "0";
    if (keyspaces_ == 1) api_.Sleep(Seconds(1));
  }

  ServedCluster& cluster_;
  ApiScript& api_ = cluster_.api;
  const int64_t members_ = api_.OneOf({1, 1, 2});
  int64_t keyspaces_ = 0;
  int64_t large_keys_ = 0;
  bool has_long_revisions_ = false;
  ServedCluster::Rows settings_;
  ServedCluster::Rows schedules_;
  ServedCluster::Rows rows_;
};

}  // namespace

void RunAdminCommands(ServedCluster& cluster) {
  using Self = AdminCommands;
  Self script(cluster);
  RunSteps(cluster.api, script, 40,
           {{"setting", 16, &Self::ChangeSetting},
            {"write", 6, &Self::Write},
            {"schedules", 3, &Self::ChangeSchedules},
            {"alarm", 3, &Self::RaiseAlarm},
            {"quota", 3, &Self::ApproachQuota},
            {"keyspace quota", 2, &Self::ApproachKeyspaceQuota},
            {"long revisions", 1, &Self::LengthenRevisions},
            {"watches", 1, &Self::FillWatches},
            {"port", 1, &Self::BlockPort},
            {"drain", 1, &Self::Drain}});
  cluster.api.Chance(25) ? script.FillKeyspaces() : script.JumpClock();
}

}  // namespace lockstep::mixed
