// Nodes start with a failing disk, bad options, damaged files or an older peer. They must refuse or
// recover, lose nothing, and report their true state meanwhile.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "framework/diagnostics/health_module.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/seed.h"
#include "framework/node/directory/inspect.h"
#include "sim/cluster/sealed_store.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class RestartsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = RestartsTrial;
    UseProductionLimits();
    options_.more_groups = {kSecondGroup};
    options_.disk_reserve_bytes = 1;
    diagnostics::AddHealthModel(options_, {});
    if (fleet_.size() == 3 && OneIn(4)) return RunBesideOlderMember();
    if (fleet_.size() == 1 && OneIn(3)) SeedDirectory();
    StartAll();
    if (fleet_.size() == 1) {
      Steps(10, {&Self::FailDiskAtStart, &Self::FailDiskAtStart, &Self::StartWithBadOption,
                 &Self::Purge});
      Steps(1, {&Self::LoseLogEnd, &Self::CorruptLog, &Self::ForgetAssessment});
    } else if (fleet_.size() == 2) {
      Steps(1, {&Self::CorruptLog, &Self::Flap});
    } else {
      Steps(1, {&Self::CorruptLog, &Self::ReturnOneGroup, &Self::ReturnOneGroup});
    }
    fleet_.PowerOff(fiber_);
  }

 private:
  static constexpr GroupId kSecondGroup{2};
  static constexpr char kLog[] = "shard-0/log";

  sim::SimDiskCore& disk() { return fleet_.host(member_).disk(); }
  std::string Address() { return fleet_.host(member_).name() + ":2379"; }

  // Starts the members that are off, and checks by a command that nothing is lost.
  void StartAll() {
    for (size_t member = 0; member < fleet_.size(); ++member) {
      if (!fleet_.host(member).running()) fleet_.Start(member, options_);
    }
    fleet_.AwaitLeader(fiber_);
    Append();
  }

  void StopAll() {
    for (size_t member = 0; member < fleet_.size(); ++member)
      Ok("a stop", fleet_.Stop(fiber_, member));
  }

  std::string Append() {
    std::string command = Word(12);
    text_ += command;
    Equal("the state", Ok("a command", fleet_.Ask(fiber_, member_, command)), text_);
    return command;
  }

  void ExpectRefusal(const replica::NodeOptions& options, const std::string& words) {
    fleet_.Start(member_, options);
    Sleep(Seconds(2));
    Expect("a node refuses to start", !fleet_.host(member_).running(), words);
    Contains("the reason for a refused start", Text(fleet_.Stop(fiber_, member_)), words);
  }

  std::string Get(const std::string& target) {
    return Ok("a page", edge::HttpClient(environment_.network, Address())
                            .Send(fiber_, {"GET", target, {}, ""}, now() + Seconds(20)))
        .body;
  }

  edge::GrpcResult Call(const char* method, const std::string& request = "") {
    return edge::GrpcChannel(environment_.scheduler, environment_.network, Address())
        .Call(fiber_, method, request, {now() + Seconds(20)});
  }

  health::Report Diagnose(const std::string& request = "") {
    return Ok("a report", health::ParseReport(Call(replica::kDiagnoseMethod, request).response));
  }

  // Empty if the member does not report that condition.
  std::string ProblemOf(const std::string& check) {
    const health::Report report = Diagnose();
    const auto found = std::ranges::find(report.conditions, check, &Condition::check);
    return found == report.conditions.end() ? "" : found->problem;
  }

  // It reads a copy, because a stopped host's disk takes no calls.
  void ExpectFinding(bool is_damage, const std::string& words) {
    setup_.client.disk().CopyContents(disk());
    const replica::ShardReport report =
        replica::InspectShard(fiber_, environment_.disk, {"shard-0", ShardId(0)});
    std::string findings;
    for (const auto& finding : report.findings) findings += finding.text;
    Contains("an inspection", findings, words);
    Equal("whether an inspection finds damage", report.is_damaged(), is_damage);
  }

  void Overwrite(const std::string& path, const std::string& bytes, uint64_t offset = 0) {
    if (disk().Find(path) == nullptr) Ok("a file", disk().Open(path, runtime::OpenMode::kCreate));
    const sim::InodeRef file = disk().Find(path);
    Ok("a write", disk().Write(file, offset, bytes));
    Ok("a sync", disk().FinishSync(file, disk().BeginSync(file)));
  }

  // The node begins with rows that were not in its log, as after `snapshot restore`.
  void SeedDirectory() {
    runtime::Environment member = environment_;
    member.node = NodeId(1);
    replica::NodeOptions node;
    sim::UseSealedRocks(setup_.client, node);
    const replica::Identity identity{
        replica::FormatOf(wire::kProtocolVersion),        ClusterId(1), member.node, 1, 7,
        {{member.node, "n1", {"n1:2380"}, {}, false, {}}}};
    Ok("a claim", replica::ClaimDirectory(fiber_, member.disk, "shard-0", identity));
    const auto store = Ok("a store", node.open_store(fiber_, member, "shard-0"));
    const auto rows = store->Group(node.group);
    auto change = rows->Begin();
    change->Put(machine::Column::kPrimary, "text", text_ = "seeded");
    Ok("a commit", replica::CommitWaiting(fiber_, *rows, std::move(change)));
    const auto seed =
        Ok("a seeded state", replica::SeedState(fiber_, identity, node.group, *store));
    for (const auto code : {absl::StatusCode::kOk, absl::StatusCode::kFailedPrecondition})
      HasCode("a seeded log", replica::SeedLog(fiber_, member, "shard-0", identity.cluster, {seed}),
              code);
    disk().CopyContents(setup_.client.disk());
  }

  void FailDiskAtStart() {
    OneIn(2) ? StopAll() : fleet_.PowerOff(fiber_);
    fleet_.Start(0, options_);
    fleet_.disk(0).FailAfter(Between(0, 120));
    Sleep(Seconds(1));
    Given(fleet_.disk(0).failed_call());
    fleet_.disk(0).FailAfter(sim::FailingDisk::kNever);
    Sleep(Seconds(1));
    if (!fleet_.host(0).running())
      Contains("the reason for a failed start", Text(fleet_.Stop(fiber_, 0)), "injected");
    StartAll();
    for (const auto& [path, bytes] : FilesIn(disk()))
      Expect("no intact file is quarantined", !absl::StrContains(path, ".damaged"), path);
  }

  // Returns words of the error that the node must give.
  std::string Spoil(replica::NodeOptions& node, int how) {
    const replica::NodeTls unreadable{{}, [](auto&...) { return absl::NotFoundError("no file"); }};
    switch (how) {
      case 0:
        node.more_groups.push_back(Pick({node.group, kSecondGroup}));
        return "twice";
      case 1:
        Pick({&node.metrics_listen, &node.client_listen_plain,
              &node.more_client_listen[kSecondGroup]})
            ->push_back("n1:2380");
        return "is taken";
      case 2:
        node.peer_tls = unreadable;
        return "TLS of the peer port: no file";
      case 3:
        node.client_tls = unreadable;
        return "TLS of the client port: no file";
      default:
        node.metrics_listen_tls = {"n1:2382"};
        if (how == 4) return "needs metrics_tls or client_tls";
        node.metrics_tls = unreadable;
        // That one is an error only when a peer needs it.
        node.peer_dial_tls = unreadable;
        return "TLS of the metrics port: no file";
    }
  }

  void StartWithBadOption() {
    StopAll();
    for (const int how : {0, 1, 1, 2, 3, 4, 5}) {
      replica::NodeOptions spoiled = options_;
      const std::string words = Spoil(spoiled, how);
      ExpectRefusal(spoiled, words);
    }
    StartAll();
  }

  void Purge() {
    const std::string command = Append();
    const std::string aside = PickText({"shard-0/db.damaged", "shard-0/db.replaced"});
    Ok("a directory", disk().CreateDirectory(aside));
    Overwrite(aside + "/1.sst", command);
    Overwrite(Text(kLog, "/1.log.damaged"), command);
    Ok("a sync", disk().FinishSyncDirectory(kLog, disk().BeginSyncDirectory(kLog).value()));
    Ok("a purge", fleet_.Purge(fiber_, 0));
    fleet_.PowerOff(fiber_);
    for (const auto& [path, bytes] : FilesIn(disk()))
      Expect("only the store has a purged command",
             path.starts_with("shard-0/db/") || !absl::StrContains(bytes, command), path);
    StartAll();
  }

  // The log goes back to an earlier copy, which only the recorded outcomes reveal.
  void LoseLogEnd() {
    StopAll();
    const auto earlier = FilesIn(disk(), kLog);
    StartAll();
    StopAll();
    for (const auto& [path, bytes] : FilesIn(disk(), kLog)) Ok("a removal", disk().Remove(path));
    const bool has_marks = OneIn(2);
    for (const auto& [path, bytes] : earlier) {
      if (has_marks || !absl::StrContains(path, "SYNCED")) Overwrite(path, bytes);
    }
    ExpectFinding(true, "has lost its end: group 1");
    ExpectRefusal(options_, "has lost its end: group 1");
  }

  void CorruptLog() {
    const std::string command = Append();
    for (int i = 0; i < 3; ++i) Append();
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(1));
    fleet_.PowerOff(fiber_);
    for (const auto& [path, bytes] : FilesIn(disk(), kLog)) {
      if (const size_t at = bytes.find(command); at != std::string::npos)
        Overwrite(path, "????", at);
    }
    ExpectFinding(true, "is damaged");
    if (fleet_.size() == 1) return ExpectRefusal(options_, "there is no other member");
    fleet_.Start(member_, options_);
    Sleep(Seconds(1));
    ExpectAbstention(true);
    Contains("the metrics", Get("/metrics"), R"(lockstep_storage_log_mended_total{shard="0"} 1)");
    const health::Report report = Diagnose(replica::kExamineCluster);
    Expect("a census needs a quorum", report.groups.empty() && !report.census_error.empty());
    Ok("a stop", fleet_.Stop(fiber_, member_));
    ExpectFinding(false, "has no vote");
    if (fleet_.size() == 2) return;
    StartAll();
    Sleep(Seconds(5));
    ExpectAbstention(false);
  }

  void ExpectAbstention(bool abstains) {
    Equal("whether a lost vote is reported", !ProblemOf("vote_lost").empty(), abstains);
    Equal("whether the status has it",
          absl::StrContains(Call(replica::kStatusMethod).response, "cannot vote"), abstains);
    Contains("the metrics", Get("/metrics"), Text("\nlockstep_abstains ", abstains));
    Equal("whether a forced cluster is advised",
          absl::StrContains(Get("/health?verbose"), "--force-new-cluster"),
          abstains && fleet_.size() == 2);
  }

  // A quarantined store is too old for the second group. The first one takes its state from there,
  // because the leader's snapshots are too slow.
  void ReturnOneGroup() {
    Ok("a command", fleet_.Ask(fiber_, member_, "x", kSecondGroup));
    Sleep(Seconds(2));
    Ok("a purge", fleet_.Purge(fiber_, member_));
    const auto earlier = FilesIn(disk(), "shard-0/db");
    Ok("a command", fleet_.Ask(fiber_, member_, "y", kSecondGroup));
    Ok("a purge", fleet_.Purge(fiber_, member_));
    StopAll();
    for (const auto& [path, bytes] : FilesIn(disk(), "shard-0/db"))
      Ok("a removal", disk().Remove(path));
    for (const auto& [path, bytes] : earlier) Overwrite(path, bytes);
    Ok("a rename", disk().Rename("shard-0/db", "shard-0/db.damaged"));
    options_.snapshots.bytes_per_second = 1;
    fleet_.Start(member_, options_);
    Sleep(Seconds(Pick({1, 4})));
    ExpectMissingState();
    StartAll();
    Expect("an outdated state is not used", fleet_.Status(member_, kSecondGroup)->awaits_state);
  }

  void ExpectMissingState() {
    Expect("a missing state is reported", Diagnose().awaits_state);
    Contains("the status", Call(replica::kStatusMethod).response, "fetching the leader's state");
    Contains("a purge", Text(fleet_.Purge(fiber_, member_)), "fetching its state");
    for (const auto& [page, words] : {std::pair("/metrics", "\nlockstep_awaits_state 1"),
                                      {"/health", "ALARM CORRUPT"},
                                      {"/health?exclude=CORRUPT&serializable=true", "RANGE ERROR"},
                                      {"/livez", "[-]serializable_read"},
                                      {"/readyz/linearizable_read", "comes from another member"}})
      Contains("a page without a state", Get(page), words);
  }

  // Six changes of the leader are flapping, until a minute after the last one.
  void Flap() {
    Sleep(Seconds(2));
    for (int changes = 0; changes < 6; ++changes) {
      member_ = fleet_.AwaitLeader(fiber_);
      Equal("flapping after a few changes", ProblemOf("leader_flapping"), "");
      Expect("a leader moves",
             Call(replica::kMoveLeaderMethod, {'\b', static_cast<char>(2 - member_)}).ok());
    }
    Sleep(Seconds(58));
    Equal("flapping", ProblemOf("leader_flapping"),
          "leaders keep changing, and each change pauses writes: the main group");
    Sleep(Seconds(3));
    Equal("flapping after a calm minute", ProblemOf("leader_flapping"), "");
  }

  // A scrape shows the last assessment, and starts the next one.
  void ForgetAssessment() {
    Get("/metrics");
    const bool is_old = OneIn(2);
    Sleep(Seconds(is_old ? 610 : 590));
    Contains("the metrics", Get("/metrics"),
             Text(R"(lockstep_health_status{status="unknown"} )", is_old));
  }

  // The leader can neither get that member's report nor count its copies, but it is not down.
  void RunBesideOlderMember() {
    options_.is_new_cluster = false;
    replica::NodeOptions older = options_;
    older.protocol_version_max = static_cast<uint32_t>(Between(4, 7));
    fleet_.Start(2, older);
    options_.raft.priority = 1;
    StartAll();
    Sleep(Seconds(5));
    member_ = fleet_.AwaitLeader(fiber_);
    Get("/metrics");
    Sleep(Seconds(8));
    const std::string page = Get("/metrics");
    Given(page.substr(page.find("\nlockstep_health_condition") + 1));
    Contains("the metrics", page, "\nlockstep_health_spare_nodes 1");
    Contains("the metrics", page, R"({check="not_examined",severity="unknown",member="n3"} 1)");
    for (const char* request : {"", "stop n1", "stop n3"}) {
      const edge::GrpcResult risks = Call(replica::kCheckMemberMethod, request);
      Expect("an older member's copies count", risks.ok() && risks.response.empty(),
             risks.message + risks.response);
    }
    fleet_.PowerOff(fiber_);
  }

  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, Pick({1, 1, 2, 3, 3}));
  replica::NodeOptions options_ = QuietOptions();
  size_t member_ = 0;
  std::string text_;
};

}  // namespace

void TryRestarts(const Setup& setup) { RestartsTrial(setup).Run(); }

}  // namespace lockstep::components
