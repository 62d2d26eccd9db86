// A node with fixed, hosted and placed groups. Each call that a backup or a report needs fails in
// turn, and the result must then be an error or the whole truth.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/health_module.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/members/member_codec.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_service.h"
#include "framework/node/backup/online_backup.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/client_port.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "framework/node/peers/report_request.h"
#include "framework/node/safety/history_report.h"
#include "lockstep/module.h"
#include "sim/cluster/sealed_store.h"
#include "workloads/components/http_port.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::components {
namespace {

constexpr GroupId kHostedGroup{100};
constexpr GroupId kPlacedGroup{101};

enum class BackupFlaw { kNone, kIncomplete, kRejected, kSlowCheck, kHolderStops, kVanishedGroup };

// What the trial shares with its node.
struct BackupService final {
  BackupFlaw flaw = BackupFlaw::kNone;
  bool serves_pins = true;
  replication::Countdown store_calls;
  int tasks = 0;
  absl::Status further_port;
};

absl::StatusOr<std::string> DescribeByText(Fiber& fiber, const replica::HostedGroup& group,
                                           const machine::StoreView& view) {
  if (group.spec == "slow") fiber.SleepFor(Seconds(2));
  return MakeTextMachine()->Query(fiber, "", view);
}

void AddBackupHooks(BackupService& service, replica::BackupOptions& backup) {
  using enum BackupFlaw;
  backup.prepare = [](Fiber& fiber, MonoTime) {
    fiber.SleepFor(Milliseconds(100));
    return 77;
  };
  backup.check_pinned = [&service](Fiber& fiber, auto&&...) {
    if (service.flaw == kSlowCheck) fiber.SleepFor(Seconds(3));
    if (service.flaw == kHolderStops) {
      service.serves_pins = false;
      fiber.SleepFor(Seconds(1));
    }
    return service.flaw == kRejected ? absl::AbortedError("rejected") : absl::OkStatus();
  };
  const auto locate = [&service] {
    std::vector<replica::PlacedGroup> groups = {{{kPlacedGroup, {NodeId(1)}, "placed:"}, {}}};
    if (service.flaw == kVanishedGroup) groups.push_back({{GroupId(102), {}, "placed:"}, {}});
    return groups;
  };
  const auto check = [&service](const std::map<GroupId, std::string>& pinned, int64_t) {
    return pinned.contains(kPlacedGroup) && service.flaw != kIncomplete
               ? absl::OkStatus()
               : absl::AbortedError("incomplete");
  };
  backup.placed = std::make_shared<replica::PlacedBackup>(locate, check);
}

void AddHosting(BackupService& service, replica::NodeOptions& node) {
  node.describe_hosted = [](auto&...) { return replica::HostedService{MakeTextMachine()}; };
  node.host_groups = [&service](Fiber& fiber, replica::GroupHost& host, replica::GroupClient& first,
                                runtime::Environment&) {
    while (!first.CatchUp(fiber, fiber.now() + Seconds(1)).ok()) fiber.SleepFor(Milliseconds(50));
    host.Open({{kHostedGroup, {NodeId(1)}, "plain"}, {kPlacedGroup, {NodeId(1)}, "placed:"}});
    replica::NodeOptions further;
    further.group = kHostedGroup;
    further.client_listen_plain = {"n1:2379"};
    service.further_port = host.Serve(fiber, further);
  };
  node.upkeep = [&service](Fiber& fiber, replica::GroupClient& group, runtime::Environment&) {
    if (group.group() != GroupId(1)) return;
    for (;;) {
      while (!service.serves_pins) fiber.SleepFor(Milliseconds(500));
      fiber::Scope pins(fiber.scheduler());
      pins.Spawn("trial.pins", [&](Fiber& own) { ServePins(own, group, DescribeByText); });
      while (service.serves_pins) fiber.SleepFor(Milliseconds(500));
    }
  };
}

class OnlineBackupsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = OnlineBackupsTrial;
    UseProductionLimits();
    Configure();
    Start(options_);
    for (const GroupId group : {GroupId(1), GroupId(2), GroupId(3), kHostedGroup, kPlacedGroup}) {
      // It begins like the result of a typed service that pauses, but is none.
      texts_[group] = "\xffwait\xff\xff" + Word();
      Equal("a command", Ok("a command", fleet_.Ask(fiber_, 0, texts_[group], group)),
            texts_[group]);
    }
    Sleep(Seconds(3));
    Equal("the tasks of a node", service_.tasks, 1);
    Contains("a further port", Text(service_.further_port), "is taken");
    for (const auto step : {&Self::FailCallsOfBackup, &Self::SpoilBackups, &Self::BackUpThrice,
                            &Self::FailCallsOfReports, &Self::MisusePins, &Self::UseOtherPorts,
                            &Self::PurgeTwiceAtOnce, &Self::ReportHeldEntry, &Self::ChangeProgram})
      Steps(1, {step});
    fleet_.PowerOff(fiber_);
  }

 private:
  using enum absl::StatusCode;
  static constexpr int64_t kNever = sim::FailingDisk::kNever;

  void Configure() {
    // Nothing else may use the store while one of its calls is to fail.
    options_.compaction_interval = Seconds(100'000);
    options_.divergence_check_interval = Duration(0);
    sim::UseSealedRocks(fleet_.host(0), options_);
    options_.open_store =
        [open = options_.open_store, &calls = service_.store_calls](
            auto&... where) -> absl::StatusOr<std::unique_ptr<machine::OrderedStore>> {
      ASSIGN_OR_RETURN(auto store, open(where...));
      return replication::WithFailure(std::move(store), calls);
    };
    options_.more_groups = {GroupId(2)};
    replica::GroupOptions& third = options_.groups.emplace_back();
    third.group = GroupId(3);
    third.make_machine = MakeTextMachine;
    third.client_listen_plain = {"n1:2383"};
    third.make_http = [](auto&...) {
      auto handler = std::make_unique<HttpFunction>();
      handler->answer = [](auto&...) { return edge::HttpResponse{200, {}, "third"}; };
      return handler;
    };
    AddModule(options_, {.service = "text"});
    AddTask(options_, [&tasks = service_.tasks](auto&...) { ++tasks; });
    AddBackupHooks(service_, options_.backup);
    AddHosting(service_, options_);
    diagnostics::AddHealthModel(options_, {});
  }

  void Start(const replica::NodeOptions& options) {
    fleet_.Start(0, options);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(3));
  }

  absl::StatusOr<std::string> WriteBackup(int64_t& good_writes) {
    std::string bytes;
    absl::Status status;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      status = WriteOnlineBackup(
          own, fleet_.host(0).environment(ShardId(0)), replica::GroupModules::DirectoryOf(client),
          replica::GroupModules::OfNode(client).node(), [&](Fiber&, std::string_view more) {
            if (good_writes-- == 0) return absl::UnavailableError("injected");
            bytes += more;
            return absl::OkStatus();
          });
    });
    RETURN_IF_ERROR(status);
    return bytes;
  }

  absl::StatusOr<std::string> FetchBackup(Fiber& fiber) {
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, "n1:2379");
    const auto stream =
        Ok("a stream", channel.OpenStream(fiber, replica::kBackupMethod, {now() + Seconds(60)}));
    stream->Write(fiber, "");
    stream->EndWrites();
    std::string bytes;
    for (std::string message; stream->Read(fiber, &message);) bytes += message;
    if (!stream->status().ok()) return absl::UnknownError(stream->status().message);
    return bytes;
  }

  void ExpectWhole(std::string bytes) {
    auto reader = Ok("a manifest", replica::BackupReader::Open(
                                       fiber_, [&](Fiber&) { return std::exchange(bytes, ""); }));
    std::map<GroupId, std::string> texts;
    while (const auto chunk = Ok("a backup's records", reader.Next(fiber_))) {
      for (const wire::SnapshotRow& row : chunk->rows) {
        if (row.key == "text") texts[chunk->group] = row.value;
      }
    }
    Expect("a backup has the state of every group", texts == texts_);
  }

  // `attempt` judges its own result.
  void FailEach(int64_t& good_calls, absl::FunctionRef<void()> attempt) {
    for (int64_t good = 0;; ++good) {
      good_calls = good;
      Given(Text("a failure after ", good, " calls"));
      attempt();
      if (good_calls >= 0) break;
    }
    good_calls = kNever;
  }

  void FailCallsOfBackup() {
    int64_t good_writes = kNever;
    for (int64_t* calls :
         {&good_writes, &service_.store_calls.good_calls, &fleet_.good_group_calls(0)}) {
      FailEach(*calls, [&] {
        const auto backup = calls == &good_writes ? WriteBackup(good_writes) : FetchBackup(fiber_);
        if (backup.ok() || *calls >= 0) ExpectWhole(Ok("a backup", backup));
      });
    }
    fleet_.disk(0).FailAfter(0);
    const auto backup = FetchBackup(fiber_);
    if (backup.ok()) ExpectWhole(*backup);
  }

  void SpoilBackups() {
    using enum BackupFlaw;
    for (const auto& [flaw, words] : {std::pair(kIncomplete, "incomplete"),
                                      {kRejected, "rejected"},
                                      {kSlowCheck, "did not catch up in time"},
                                      {kHolderStops, "stopped sending"}}) {
      service_.flaw = flaw;
      Contains("a spoiled backup", Text(FetchBackup(fiber_).status()), words);
    }
    service_.flaw = kVanishedGroup;
    service_.serves_pins = true;
    ExpectWhole(Ok("a backup without a needless group", FetchBackup(fiber_)));
    service_.flaw = kNone;
  }

  void BackUpThrice() {
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, "n1:2379");
    const auto silent = Ok("a stream", channel.OpenStream(fiber_, replica::kBackupMethod));
    silent->EndWrites();
    std::string message;
    Expect("a backup needs a request", !silent->Read(fiber_, &message) && !silent->status().ok());

    int refused = 0;
    fiber::Scope clients(environment_.scheduler);
    for (int i = 0; i < 3; ++i)
      clients.Spawn("trial.backup", [&](Fiber& own) { refused += FetchBackup(own).ok() ? 0 : 1; });
    Sleep(Seconds(2));
    Equal("the backups beyond two at once", refused, 1);
  }

  std::string Get(const std::string& address, const std::string& target) {
    return Ok("a page", edge::HttpClient(environment_.network, address)
                            .Send(fiber_, {"GET", target, {}, ""}, now() + Seconds(20)))
        .body;
  }

  void FailCallsOfReports() {
    for (int64_t* calls : {&service_.store_calls.good_calls, &fleet_.good_group_calls(0)}) {
      FailEach(*calls, [&] {
        const auto report = Ok(
            "a history", replica::DecodeHistoryReport(Ok(
                             "its bytes", replica::AskForReport(fiber_, environment_.network,
                                                                "n1:2380", now() + Seconds(2)))));
        if (*calls >= 0) Equal("the reported groups", report.groups.size(), texts_.size());
        for (const auto& [id, group] : report.groups)
          Equal("a group's writes", group.lineage.CommandsUpTo(group.applied), 1);
      });
    }
    // After an earlier damage, a report asks each group whether that is mended.
    fleet_.RunOn(fiber_, 0, [](Fiber&, replica::GroupClient& client) {
      ++replica::GroupModules::DirectoryOf(client).storage(ShardId(0)).snapshots_damaged;
    });
    int64_t& group_calls = fleet_.good_group_calls(0);
    FailEach(group_calls, [&] {
      const edge::GrpcResult result =
          edge::GrpcChannel(environment_.scheduler, environment_.network, "n1:2379")
              .Call(fiber_, replica::kDiagnoseMethod, "cluster", {now() + Seconds(20)});
      if (!result.ok() && group_calls < 0) return;
      const auto report = Ok("a report", health::ParseReport(result.response));
      Equal("the groups of a census, which is tried twice", report.groups.size(), texts_.size());
      Equal("the conditions of a sound member", report.conditions.size(), 0);
    });
    // The first success is final.
    for (int64_t good = 0; good < 30; ++good) {
      group_calls = good;
      if (Get("n1:2379", "/readyz/groups") == "ok\n") break;
      Expect("only a failure keeps a member unready", group_calls < 0);
    }
    group_calls = kNever;
    FailEach(service_.store_calls.good_calls, [&] {
      const absl::Status purged = fleet_.Purge(fiber_, 0);
      if (!service_.store_calls.has_failed()) return;
      Contains("a purge with a failing store", Text(purged), "injected");
    });
  }

  absl::StatusOr<std::string> CallPins(uint8_t verb, uint64_t session, uint64_t number,
                                       const std::string& spec = "", const std::string& tail = "") {
    replica::MemberWriter out;
    out.U8(verb);
    for (const uint64_t field : {session, kPlacedGroup.value(), number}) out.U64(field);
    out.String(spec);
    absl::StatusOr<std::string> reply;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      reply = client.node_calls().Call(own, NodeId(1), replica::kPinMethod, out.Take() + tail,
                                       own.now() + Seconds(1));
    });
    return reply;
  }

  void MisusePins() {
    constexpr uint8_t kPin = 0;
    constexpr uint8_t kRead = 1;
    HasCode("an unknown verb", CallPins(4, 1, 0).status(), kAborted);
    HasCode("a request with a tail", CallPins(kPin, 1, 0, "", "x").status(), kAborted);
    fleet_.good_group_calls(0) = 0;
    HasCode("a pin of a group that is down", CallPins(kPin, 1, 1).status(), kUnavailable);
    HasCode("a read without a pin", CallPins(kRead, 1, 1).status(), kAborted);
    HasCode("a slow pin", CallPins(kPin, 1, 1, "slow").status(), kDeadlineExceeded);
    Sleep(Seconds(1));
    for (int i = 0; i < 2; ++i)
      Equal("a repeated pin", Ok("a pin", CallPins(kPin, 1, 1)), texts_[kPlacedGroup]);
    const std::string first = Ok("a read", CallPins(kRead, 1, 1));
    Expect("a read can be repeated",
           !first.empty() && Ok("a read", CallPins(kRead, 1, 1)) == first);
    HasCode("a read that skips a piece", CallPins(kRead, 1, 3).status(), kAborted);
    for (uint64_t session = 2; session <= 64; ++session) CallPins(kPin, session, 1).IgnoreError();
    HasCode("too many pins", CallPins(kPin, 65, 1).status(), kResourceExhausted);
    Sleep(Seconds(35));
    Ok("a pin after the others have expired", CallPins(kPin, 65, 1));
  }

  // Another shard has told of it.
  void ReportHeldEntry() {
    constexpr replica::EntryToken kEntry{GroupId(7), raft::Index(4), 5};
    fleet_.RunOn(fiber_, 0, [&](Fiber&, replica::GroupClient& client) {
      client.local().news->held[ShardId(1)] = {{kEntry}};
    });
    fleet_.good_group_calls(0) = 0;
    Sleep(Seconds(3));
    fleet_.good_group_calls(0) = kNever;
    for (const char* method : {replica::kStatusMethod, replica::kDiagnoseMethod}) {
      edge::GrpcChannel channel(environment_.scheduler, environment_.network, "n1:2379");
      Contains("a member's held entries",
               channel.Call(fiber_, method, "", {now() + Seconds(20)}).response, kEntry.ToString());
    }
  }

  void PurgeTwiceAtOnce() {
    absl::Status patient;
    absl::Status hurried;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      const auto purge = [&client](Fiber& fiber, const char* timeout_ms) {
        return client.node_calls()
            .Call(fiber, NodeId(1), replica::kFilePurgeMethod, timeout_ms,
                  fiber.now() + Seconds(10))
            .status();
      };
      fiber::Scope second(own.scheduler());
      second.Spawn("trial.purge", [&](Fiber& fiber) {
        fiber.SleepFor(Milliseconds(1));
        hurried = purge(fiber, "1");
      });
      patient = purge(own, "9999999999999");
    });
    // The last step is the store's, and this one cannot purge.
    HasCode("a purge with a huge timeout", patient, kUnimplemented);
    HasCode("a purge beside it", hurried, kUnavailable);
  }

  // Released programs open ports of their own.
  void UseOtherPorts() {
    Equal("the port of a group without gRPC", Get("n1:2383", "/"), "third");
    std::string response;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      runtime::Environment& node = fleet_.host(0).environment(ShardId(0));
      replica::ShardDirectory& directory = replica::GroupModules::DirectoryOf(client);
      edge::HttpRegistry pages;
      replica::GroupOptions group;
      group.group = kHostedGroup;
      replica::ClientPort plain(node, directory, kHostedGroup, replica::NodeOptions());
      replica::ClientPort with_pages(node, directory, group, pages);
      fiber::Scope accepting(node.scheduler);
      for (const auto& [port, address] : {std::pair(&plain, "n1:2390"), {&with_pages, "n1:2391"}}) {
        if (!port->Listen(node.network, {address}).ok()) return;
        port->Spawn(accepting);
        response += edge::GrpcChannel(node.scheduler, node.network, address)
                        .Call(own, edge::kGroupQuery, "", {own.now() + Seconds(5)})
                        .response;
      }
    });
    Equal("queries at further ports", response, texts_[kHostedGroup] + texts_[kHostedGroup]);
  }

  void ChangeProgram() {
    Ok("a stop", fleet_.Stop(fiber_, 0));
    const auto refuses = [this](const std::string& words, const auto& spoil) {
      replica::NodeOptions other = options_;
      spoil(other);
      fleet_.Start(0, other);
      Sleep(Seconds(2));
      Contains("the reason for a refused start", Text(fleet_.Stop(fiber_, 0)), words);
    };
    refuses("cannot run", [](auto& node) { node.describe_hosted = nullptr; });
    refuses("odd spec", [](auto& node) {
      node.describe_hosted = [](auto&...) { return absl::InternalError("odd spec"); };
    });
    refuses("needs protocol",
            [](auto& node) { node.assumed_protocol_version = node.protocol_version_max + 1; });
    replica::NodeOptions forgetful = options_;
    forgetful.backup.placed = nullptr;
    Start(forgetful);
    Contains("a backup that would lack a group", Text(FetchBackup(fiber_).status()),
             "places groups");
  }

  BackupService& service_ = setup_.stage.scenario().Make<BackupService>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 1);
  replica::NodeOptions options_ = QuietOptions();
  std::map<GroupId, std::string> texts_;
};

}  // namespace

void TryOnlineBackups(const Setup& setup) { OnlineBackupsTrial(setup).Run(); }

}  // namespace lockstep::components
