// DirectRepairs of runs.h. Each run breaks a service in one way while a client books orders. The
// operator does what `doctor`, the error or the manual says. Members are then killed and one is
// added, and all must show the model's numbers, with no finding and no divergence.
#include <boost/json.hpp>
#include <deque>
#include <map>
#include <optional>
#include <stdexcept>

#include "absl/strings/match.h"
#include "framework/calls/inspection.h"
#include "framework/calls/routes.h"
#include "framework/node/admin_service.h"
#include "framework/replica/crash_report.h"
#include "lockstep/client.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/runs.h"
#include "workloads/services/workshop.h"

namespace lockstep::services {
namespace {

constexpr Duration kRepairPatience = Seconds(90);
constexpr char kBusyBench[] = "busy";
constexpr uint32_t kRepairSlotCount = 2;
// A rehearsal of a migration sees this index, which no entry has.
constexpr uint64_t kRehearsalIndex = uint64_t{1} << 62;

// A bench in the slot that kOddBench is not in.
std::string DistantBench() {
  const uint32_t odd_slot = service::SlotOf(kOddBench, kRepairSlotCount);
  std::string bench = "x";
  while (service::SlotOf(bench, kRepairSlotCount) == odd_slot) bench += 'x';
  return bench;
}

// The operator's eye on a member's log. Borrows both arguments.
class ForgettingWatch final : public runtime::Trace {
 public:
  ForgettingWatch(runtime::Trace& log, bool& has_forgotten)
      : log_(log), has_forgotten_(has_forgotten) {}

  bool enabled(runtime::TraceLevel level) const override { return log_.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    if (name == "service.types_forgotten") has_forgotten_ = true;
    log_.Emit(level, name, fields);
  }

 private:
  runtime::Trace& log_;
  bool& has_forgotten_;
};

class RepairRun final : Judge {
 public:
  explicit RepairRun(sim::Stage& stage) : stage_(stage) {
    stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
    stage.world().draws().FixLimit("service.backfill_rows", dice_.Pick({1u, 2u}));
    // Otherwise every member has every slot, so the new one has to copy them all.
    if (case_.repair == &RepairRun::RepairCrashingTrial) slots_.replicas = 2;
    if (case_.repair == &RepairRun::RepairLaggingSlot) slots_.count = kRepairSlotCount;
    if (case_.repair == &RepairRun::RepairInboxWithoutQuorum) slots_ = {kRepairSlotCount, 2};
    for (uint64_t id = 1; id <= 3; ++id) members_.emplace_back(stage, id, placeholder_);
    for (Member& member : members_) {
      for (const Member& peer : members_)
        member.node.options.members[peer.node.host.id()] = {peer.node.host.name() + ":2380"};
    }
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Direct(fiber); });
    stage_.Await(10 * kRepairPatience, "a repair hangs", [this] { return !desk_.running(); });
  }

 private:
  using Site = WorkshopSite;

  struct Member final {
    Member(sim::Stage& stage, uint64_t id, const Service& service) : node(stage, id, service) {}

    ApiCluster::Member node;
    WorkshopBuild build;
    uint64_t skew = 0;                 // outside the state, so it makes the member diverge
    bool is_stopping = false;          // or has stopped, and is not restarted
    bool loses_state = false;          // at its next start
    bool has_forgotten_types = false;  // as this process has logged
    std::string refusal;               // with which it has exited
    std::vector<std::string> accepted_replays;
    int crashes = 0;
  };

  struct Case final {
    absl::Status (RepairRun::*repair)(Fiber&);
    Site site;
    bool crashes = false;  // the flaw does, instead of throwing
  };

  // Of an upgrade's pause.
  enum class Phase : uint8_t { kTrial, kDecided };

  Case DrawCase() {
    return dice_.Pick<Case>({{&RepairRun::RepairCommand, Site::kCommand},
                             {&RepairRun::RepairForgottenVersion, Site::kCommand},
                             {&RepairRun::RepairRefusedManifest, Site::kCommand},
                             {&RepairRun::RepairDivergence, Site::kCommand},
                             {&RepairRun::RepairRefusedReplay, Site::kCommand},
                             {&RepairRun::RepairTypeMismatch, Site::kCommand},
                             {&RepairRun::RepairTimer, Site::kTimer},
                             {&RepairRun::RepairDeadLetter, Site::kInbox},
                             {&RepairRun::RepairDeadLetter, Site::kAnswer},
                             {&RepairRun::RepairOutbox, Site::kSending},
                             {&RepairRun::RepairOutbox, Site::kSending, true},
                             {&RepairRun::RepairRefusedUpgrade, Site::kMigrate},
                             {&RepairRun::RepairCrashingTrial, Site::kMigrate, true},
                             {&RepairRun::RepairStoppedMigration, Site::kBackfill},
                             {&RepairRun::RepairStoppedMigration, Site::kConversion},
                             {&RepairRun::RepairStoppedMigration, Site::kIndexFunction},
                             {&RepairRun::RepairStoppedMigration, Site::kUniqueIndex},
                             {&RepairRun::RepairCrashingBatch, Site::kIndexFunction, true},
                             {&RepairRun::RepairCrashingBatch, Site::kConversion, true},
                             {&RepairRun::RepairManifestByIgnoring, Site::kCommand},
                             {&RepairRun::RepairPause, Site::kConversion},
                             {&RepairRun::RepairLaggingSlot, Site::kMigrate},
                             {&RepairRun::RepairInboxBehindIndex, Site::kIndexFunction},
                             {&RepairRun::RepairInboxWithoutQuorum, Site::kMigrate}});
  }

  absl::Status Direct(Fiber& fiber) {
    fiber::Scope work(fiber.scheduler());
    work.Spawn("supervisor", [this](Fiber& own) {
      for (;; own.SleepFor(Milliseconds(150))) {
        for (Member& member : members_) StartIfDown(member);
      }
    });
    for (uint64_t number = 1; number <= kOddPartNumber + 1; ++number) {
      const bool is_odd =
          number == kOddPartNumber || (number == 1 && case_.site == Site::kUniqueIndex);
      RETURN_IF_ERROR(PutPart(fiber, number, is_odd ? kOddAmount : 100 * number));
    }
    bool is_ending = false;
    fiber::Event ended;
    work.Spawn("client", [&](Fiber& own) {
      for (; !is_ending; own.SleepFor(Milliseconds(700)))
        stage_.Judge(desk_, Book(own, kBusyBench, Site::kCommand, 1));
      ended.Set();
    });
    RETURN_IF_ERROR((this->*case_.repair)(fiber));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    is_ending = true;
    ended.Wait(fiber);
    const int crashes = CountCrashes();
    for (Member& member : members_) {
      if (&member == &members_.front() || dice_.OneIn(2)) member.node.host.Kill();
    }
    RETURN_IF_ERROR(AwaitHealth(fiber));
    RETURN_IF_ERROR(AddMember(fiber));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    return Same("number of crashes after the repair", CountCrashes(), crashes);
  }

  // ---- The members

  void StartIfDown(Member& member) {
    if (member.is_stopping || member.node.host.state() != sim::SimNode::State::kOff) return;
    stage_.Boot(member.node.host, [this, &member](Fiber& fiber, runtime::Environment& own) {
      return RunMember(fiber, own, member);
    });
  }

  absl::Status RunMember(Fiber& fiber, runtime::Environment& environment, Member& member) {
    if (std::exchange(member.loses_state, false)) {
      for (const char* directory : {"shard-0/db", "shard-0/outcomes"})
        RETURN_IF_ERROR(environment.disk.RemoveDirectory(fiber, directory));
    }
    ApiCluster::Member& node = member.node;
    Workshop service(
        member.build, slots_, case_.site, [this, &member] { Fail(member); }, member.skew);
    service.set_on_migrate([this, &member](Transaction& tx) { LoseQuorumIfDue(member, tx); });
    node.Deploy(service);
    // They refer to the service, which ends with this process.
    replica::NodeOptions options = std::exchange(node.options, {});
    node.options.members = options.members;
    options.replay.build = member.build.id;
    options.replay.accepted = member.accepted_replays;
    options.is_new_cluster &= node.shared == nullptr;
    node.shared = std::make_unique<replica::NodeShared>(1);
    fiber::Event stop;
    fiber::Scope signals(environment.scheduler);
    signals.Spawn("signal", [&](Fiber& own) {
      while (!member.is_stopping) own.SleepFor(Milliseconds(50));
      stop.Set();
    });
    ForgettingWatch log(environment.trace, member.has_forgotten_types);
    runtime::Environment watched{environment.node,
                                 environment.shard,
                                 environment.scheduler,
                                 environment.clock,
                                 environment.random,
                                 environment.network,
                                 environment.disk,
                                 environment.offload,
                                 environment.mailbox,
                                 environment.fault_points,
                                 log};
    absl::Status ended = replica::RunNode(fiber, watched, options, *node.shared, stop);
    if (ended.ok() || &member != may_refuse_) return ended;
    member.refusal = std::string(ended.message());
    member.is_stopping = true;
    return absl::OkStatus();
  }

  // As opposed to a trial, which is a query.
  static bool IsApplying(Member& member) {
    return member.node.host.environment(ShardId(0)).scheduler.current()->name() == "replica.apply";
  }

  // Spares a member whose replica of the main group is paused.
  void LoseQuorumIfDue(Member& member, Transaction& tx) {
    if (!fatal_phase_ || tx.index() >= kRehearsalIndex) return;
    if (slots_.count > 0 && (tx.IsSlotOf(kOddBench) || tx.IsSlotOf(DistantBench()))) return;
    if (fatal_phase_ != (IsApplying(member) ? Phase::kDecided : Phase::kTrial)) return;
    fatal_phase_.reset();
    for (Member& other : members_) {
      if (&other != &member) KeepDown(other);
    }
  }

  static void KeepDown(Member& member) {
    member.is_stopping = true;
    member.node.host.Kill();
  }

  void StartAllMembers() {
    for (Member& member : members_) member.is_stopping = false;
  }

  void Fail(Member& member) {
    if (spares_trials_ && !IsApplying(member)) return;
    spares_trials_ = false;
    if (!case_.crashes) throw std::runtime_error("an odd part");  // lint: allow(throw) the flaw
    if (!member.node.host.running()) return;
    ++member.crashes;
    replica::RecordCrashOfRunningCall(replica::CrashCause::kSegmentationFault);
    member.node.host.Kill();
  }

  int CountCrashes() const {
    int crashes = 0;
    for (const Member& member : members_) crashes += member.crashes;
    return crashes;
  }

  static void Stop(Fiber& fiber, Member& member) {
    member.is_stopping = true;
    while (member.node.host.state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(10));
  }

  static void Restart(Fiber& fiber, Member& member, const WorkshopBuild& build) {
    Stop(fiber, member);
    member.build = build;
    member.has_forgotten_types = false;
    member.is_stopping = false;
  }

  // One by one, with `lockstep member check`.
  absl::Status Roll(Fiber& fiber, const WorkshopBuild& build) {
    build_ = build;
    for (Member& member : members_) {
      RETURN_IF_ERROR(AwaitCopies(fiber));
      Restart(fiber, member, build);
    }
    return AwaitCopies(fiber);
  }

  // The operator is slow at times, so the members stop at different entries.
  void RestartTogether(Fiber& fiber, const WorkshopBuild& build) {
    build_ = build;
    for (Member& member : members_) {
      Stop(fiber, member);
      fiber.SleepFor(Seconds(dice_.Pick({0, 0, 6})));
    }
    for (Member& member : members_) {
      Restart(fiber, member, build);
      fiber.SleepFor(Seconds(dice_.Pick({0, 0, 6})));
    }
  }

  WorkshopBuild NextBuild(uint32_t version, uint32_t corrected_since = UINT32_MAX) {
    return {++builds_, version, corrected_since};
  }

  absl::Status AddMember(Fiber& fiber) {
    Member& added = members_.emplace_back(stage_, 4, placeholder_);
    added.build = build_;
    added.is_stopping = true;
    RETURN_IF_ERROR(Await(fiber, [&] {
      return added.node.Join(fiber, environment().network, members_.front().node, false);
    }));
    added.is_stopping = false;
    if (slots_.replicas < members_.size()) return absl::OkStatus();
    return Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const auto slots, List(fiber, service::Inspection::Subject::kSlots));
      const auto has_it = [](const std::string& slot) { return absl::StrContains(slot, "n4"); };
      return Require(std::ranges::all_of(slots, has_it), "the new member gets no slot");
    });
  }

  // ---- Clients

  runtime::Environment& environment() { return desk_.environment(ShardId(0)); }

  template <typename Response>
  absl::StatusOr<Response> Call(Fiber& fiber, const Request<Response>& request) {
    Client client(environment(), {.endpoints = {"n1:2379", "n2:2379", "n3:2379"},
                                  .timeout = kRepairPatience,
                                  .discovers_members = false});
    return client.Call(fiber, request, {.idempotency_key = absl::StrCat(++calls_)});
  }

  absl::Status PutPart(Fiber& fiber, uint64_t number, uint64_t amount) {
    parts_[number] = amount;
    return Call(fiber, kPutPart({kOddBench, number, amount})).status();
  }

  absl::Status Order(Fiber& fiber, const std::string& bench, Site way, uint64_t amount) {
    return Call(fiber, kPlaceOrder({bench, static_cast<uint64_t>(way), amount})).status();
  }

  absl::Status Book(Fiber& fiber, const std::string& bench, Site way, uint64_t amount) {
    RETURN_IF_ERROR(Order(fiber, bench, way, amount));
    booked_[bench] += amount;
    return absl::OkStatus();
  }

  // The inbox of kOddBench gets it from the other slot.
  absl::Status BookFromAfar(Fiber& fiber, uint64_t amount) {
    booked_[kOddBench] += amount;
    return Call(fiber, kPassOrder({DistantBench(), 0, amount})).status();
  }

  absl::Status ExpectFailingCommand(Fiber& fiber) {
    return HasCode("answer of the flawed handler", Order(fiber, kOddBench, Site::kCommand, 7),
                   absl::StatusCode::kInternal);
  }

  // ---- The operator's commands

  absl::StatusOr<std::string> Ask(Fiber& fiber, const Member& member, const std::string& method,
                                  const std::string& request) {
    edge::GrpcChannel channel(fiber.scheduler(), environment().network, member.node.address());
    return ResponseOf(channel.Call(fiber, method, request, {fiber.now() + Seconds(10)}));
  }

  absl::StatusOr<std::string> AskAny(Fiber& fiber, const std::string& method,
                                     const std::string& request) {
    return Ask(fiber, dice_.From(members_), method, request);
  }

  static absl::Status Await(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt) {
    for (const MonoTime end = fiber.now() + kRepairPatience;; fiber.SleepFor(Milliseconds(300))) {
      absl::Status status = attempt();
      if (status.ok() || fiber.now() >= end) return status;
    }
  }

  absl::Status AwaitCopies(Fiber& fiber) {
    return Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const std::string risks, AskAny(fiber, replica::kCheckMemberMethod, ""));
      return Same("answer of member check", risks, "");
    });
  }

  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber,
                                                service::Inspection::Subject subject) {
    std::vector<std::string> items;
    service::Inspection asked{subject};
    do {
      ASSIGN_OR_RETURN(const std::string bytes,
                       AskAny(fiber, replica::kInspectMethod, service::Encoded(asked)));
      const auto page = service::Decoded<service::InspectionPage>(bytes);
      items.insert(items.end(), page.items.begin(), page.items.end());
      asked.token = page.next_token;
    } while (!asked.token.empty());
    return items;
  }

  // `lockstep outbox retry` or `drop` for each message, until none is listed.
  absl::Status ResolveMessages(Fiber& fiber, service::Inspection::Subject subject, bool drops) {
    return Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const auto items, List(fiber, subject));
      for (const std::string& item : items) {
        const service::Resolution resolution{boost::json::parse(item).at("id").as_string().c_str(),
                                             drops};
        RETURN_IF_ERROR(
            AskAny(fiber, replica::kResolveMessageMethod, service::Encoded(resolution)).status());
      }
      return absl::OkStatus();
    });
  }

  absl::Status Resume(Fiber& fiber) {
    const std::string request = service::Encoded(service::Resolution{.is_of_migrations = true});
    return Await(fiber,
                 [&] { return AskAny(fiber, replica::kResolveMessageMethod, request).status(); });
  }

  absl::Status TryToFinish(Fiber& fiber) {
    return AskAny(fiber, "/lockstep.Group/Agree", absl::StrCat(wire::kProtocolVersion)).status();
  }

  absl::Status Finish(Fiber& fiber) {
    version_ = build_.version;
    return Await(fiber, [&] { return TryToFinish(fiber); });
  }

  absl::Status Upgrade(Fiber& fiber, const WorkshopBuild& build) {
    RETURN_IF_ERROR(Roll(fiber, build));
    return Finish(fiber);
  }

  absl::Status AwaitRefusedUpgrade(Fiber& fiber, const std::string& cause,
                                   const std::string& standing = "stays at version 1") {
    return Await(fiber, [&] {
      const absl::Status finished = TryToFinish(fiber);
      return Require(absl::StrContains(finished.message(), cause) &&
                         absl::StrContains(finished.message(), standing),
                     "wrong answer to an upgrade: " + finished.ToString());
    });
  }

  absl::Status RepairRow(Fiber& fiber) {
    return PutPart(fiber, kOddPartNumber, dice_.Pick<uint64_t>({0, kOddAmount + 1}));
  }

  // ---- Oracles

  // Returns what follows the advice in the report.
  absl::StatusOr<std::string> AwaitFinding(Fiber& fiber, const std::string& finding,
                                           const std::string& advice) {
    std::string report;
    RETURN_IF_ERROR(Await(fiber, [&] {
      report = AskAny(fiber, replica::kDiagnoseMethod, "").value_or("");
      return Require(absl::StrContains(report, finding) && absl::StrContains(report, advice),
                     absl::StrCat("doctor lacks ", finding, " or ", advice, ": ", report));
    }));
    return report.substr(report.find(advice) + advice.size());
  }

  // The advice is to look at `lockstep service migrations`, which must then show `cause`.
  absl::Status AwaitInboxBehindMigration(Fiber& fiber, const std::string& cause) {
    RETURN_IF_ERROR(AwaitFinding(fiber, "inbox_stuck", "lockstep service migrations").status());
    return Await(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const auto items, List(fiber, service::Inspection::Subject::kMigrations));
      const auto shows = [&](const std::string& item) { return absl::StrContains(item, cause); };
      return Require(std::ranges::any_of(items, shows), "no migration is listed with " + cause);
    });
  }

  absl::Status AwaitExit(Fiber& fiber, const Member& member, const std::string& cause) {
    return Await(fiber, [&] {
      return Require(absl::StrContains(member.refusal, cause),
                     absl::StrCat("a member does not exit with ", cause, ": ", member.refusal));
    });
  }

  absl::Status CheckMember(Fiber& fiber, const Member& member) {
    Client client(environment(),
                  {.endpoints = {member.node.address()}, .discovers_members = false});
    const std::string benches[] = {kBusyBench, kOddBench, DistantBench()};
    for (const std::string& name : benches) {
      ASSIGN_OR_RETURN(const WorkshopBench bench, client.Call(fiber, kReadBench({name})));
      RETURN_IF_ERROR(Same("version", bench.version, version_));
      RETURN_IF_ERROR(Same(absl::StrCat("bookings of ", name), bench.booked, booked_[name]));
      uint64_t parts = 0;
      for (const auto& [number, amount] : parts_) parts += amount;
      RETURN_IF_ERROR(Same("sum of parts", bench.parts, name == kOddBench ? parts : 0));
    }
    ASSIGN_OR_RETURN(const std::string report, Ask(fiber, member, replica::kDiagnoseMethod, ""));
    for (const char* check :
         {"timer_failing", "dead_letters", "outbox_stuck", "migration_failing", "entry_held",
          "member_awaited", "type_mismatch", "slot_version", "upgrade_pause", "inbox_stuck"}) {
      RETURN_IF_ERROR(Require(!absl::StrContains(report, check), "doctor reports: " + report));
    }
    return Require(absl::StrContains(report, R"("divergences":[])"), "doctor reports: " + report);
  }

  absl::Status AwaitHealth(Fiber& fiber) {
    RETURN_IF_ERROR(AwaitCopies(fiber));
    // Long enough for the members to compare their hashes.
    fiber.SleepFor(Seconds(1));
    for (const Member& member : members_)
      RETURN_IF_ERROR(Await(fiber, [&] { return CheckMember(fiber, member); }));
    return absl::OkStatus();
  }

  // ---- The repairs

  absl::Status RepairCommand(Fiber& fiber) {
    RETURN_IF_ERROR(ExpectFailingCommand(fiber));
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2, 2)));
    RETURN_IF_ERROR(ExpectFailingCommand(fiber));
    RETURN_IF_ERROR(Finish(fiber));
    return Book(fiber, kOddBench, Site::kCommand, 7);
  }

  absl::Status RepairForgottenVersion(Fiber& fiber) {
    Member& first = *(may_refuse_ = &dice_.From(members_));
    RETURN_IF_ERROR(AwaitCopies(fiber));
    Restart(fiber, first, NextBuild(1, 1));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    RETURN_IF_ERROR(ExpectFailingCommand(fiber));
    RETURN_IF_ERROR(AwaitExit(fiber, first, "replay refused"));
    may_refuse_ = nullptr;
    Restart(fiber, first, build_);
    return RepairCommand(fiber);
  }

  absl::Status ExpectRefusedManifest(Fiber& fiber, Member& first) {
    may_refuse_ = &first;
    RETURN_IF_ERROR(Book(fiber, kBusyBench, Site::kCommand, 1));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    Restart(fiber, first, {.id = ++builds_, .has_other_type = true});
    RETURN_IF_ERROR(AwaitExit(fiber, first, "start the previous program"));
    may_refuse_ = nullptr;
    return absl::OkStatus();
  }

  absl::Status RepairRefusedManifest(Fiber& fiber) {
    Member& first = dice_.From(members_);
    RETURN_IF_ERROR(ExpectRefusedManifest(fiber, first));
    Restart(fiber, first, build_);
    return absl::OkStatus();
  }

  // The change is safe. Each slot has rows, and one of them gets no command meanwhile.
  absl::Status RepairManifestByIgnoring(Fiber& fiber) {
    RETURN_IF_ERROR(Book(fiber, DistantBench(), Site::kCommand, 1));
    RETURN_IF_ERROR(BookFromAfar(fiber, 7));
    Member& first = dice_.From(members_);
    RETURN_IF_ERROR(ExpectRefusedManifest(fiber, first));
    RETURN_IF_ERROR(AwaitExit(fiber, first, "IgnoreStoredType"));
    build_ = {.id = ++builds_, .has_other_type = true, .ignores_type = true};
    Restart(fiber, first, build_);
    for (Member& member : members_) {
      RETURN_IF_ERROR(AwaitCopies(fiber));
      if (&member != &first) Restart(fiber, member, build_);
    }
    RETURN_IF_ERROR(Await(fiber, [&] {
      return Require(std::ranges::all_of(members_, &Member::has_forgotten_types),
                     "a member does not log service.types_forgotten");
    }));
    return Roll(fiber, {.id = ++builds_, .has_other_type = true});
  }

  absl::Status RepairDivergence(Fiber& fiber) {
    Member& odd = *(may_refuse_ = &dice_.From(members_));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    // A follower compares its first batch after a start, and would take a snapshot instead.
    RETURN_IF_ERROR(Book(fiber, kBusyBench, Site::kCommand, 1));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    odd.skew = 1;
    return ReplaceState(fiber, odd);
  }

  // The operator takes Apply for not deterministic, and accepts the replay.
  absl::Status RepairRefusedReplay(Fiber& fiber) {
    constexpr std::string_view kFlag = "--accept-replay ";
    Member& odd = *(may_refuse_ = &dice_.From(members_));
    RETURN_IF_ERROR(Book(fiber, kBusyBench, Site::kCommand, 1));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    odd.node.host.Kill();
    odd.skew = 1;
    RETURN_IF_ERROR(AwaitExit(fiber, odd, "replay refused"));
    // Without the flag, its store had flushed all, and it has refused a new entry.
    if (const size_t flag = odd.refusal.find(kFlag); flag != std::string::npos) {
      const std::string rest = std::exchange(odd.refusal, "").substr(flag + kFlag.size());
      odd.accepted_replays = {rest.substr(0, rest.find(' '))};
      Restart(fiber, odd, build_);
    }
    return ReplaceState(fiber, odd);
  }

  absl::Status RepairTypeMismatch(Fiber& fiber) {
    const WorkshopBuild previous = build_;
    // A table has a stored type only in the groups that have rows of it.
    RETURN_IF_ERROR(Order(fiber, kMisreadBench, Site::kCommand, 1));
    RETURN_IF_ERROR(Roll(fiber, {.id = ++builds_, .misreads = true}));
    RETURN_IF_ERROR(HasCode("read with another type",
                            Call(fiber, kReadBench({kMisreadBench})).status(),
                            absl::StatusCode::kInternal));
    RETURN_IF_ERROR(AwaitFinding(fiber, "type_mismatch", "the previous program").status());
    RETURN_IF_ERROR(Roll(fiber, dice_.OneIn(2) ? previous : NextBuild(1)));
    return Call(fiber, kReadBench({kMisreadBench})).status();
  }

  // Waits until the member is found out.
  absl::Status ReplaceState(Fiber& fiber, Member& odd) {
    RETURN_IF_ERROR(Await(fiber, [&]() -> absl::Status {
      // On probation, it exits before it diverges.
      if (absl::StrContains(odd.refusal, "replay refused")) return absl::OkStatus();
      ASSIGN_OR_RETURN(const std::string risks, AskAny(fiber, replica::kCheckMemberMethod, ""));
      return Require(absl::StrContains(risks, odd.node.host.name() + " (diverged)"),
                     "member check names no diverged member: " + risks);
    }));
    Stop(fiber, odd);
    may_refuse_ = nullptr;
    odd.skew = 0;
    odd.accepted_replays.clear();
    odd.loses_state = true;
    Restart(fiber, odd, build_);
    return absl::OkStatus();
  }

  absl::Status RepairTimer(Fiber& fiber) {
    RETURN_IF_ERROR(Book(fiber, kOddBench, Site::kTimer, 7));
    RETURN_IF_ERROR(AwaitFinding(fiber, "timer_failing", "Since{2}").status());
    return dice_.OneIn(3) ? RepairRow(fiber) : Upgrade(fiber, NextBuild(2, 2));
  }

  absl::Status RepairDeadLetter(Fiber& fiber) {
    const bool drops = dice_.OneIn(4);
    RETURN_IF_ERROR(Order(fiber, kOddBench, case_.site, 7));
    RETURN_IF_ERROR(AwaitFinding(fiber, "dead_letters", "deploy it as version 2").status());
    if (!drops) {
      RETURN_IF_ERROR(dice_.OneIn(3) ? RepairRow(fiber) : Upgrade(fiber, NextBuild(2, 2)));
      booked_[kOddBench] += 7;
    }
    return ResolveMessages(fiber, service::Inspection::Subject::kDeadMessages, drops);
  }

  absl::Status RepairOutbox(Fiber& fiber) {
    // Each bench's message is another input for the handler.
    const uint64_t count = dice_.Pick({1u, 4u});
    for (uint64_t bench = 1; bench <= count; ++bench) {
      const std::string name = bench == 1 ? kOddBench : absl::StrCat(bench);
      RETURN_IF_ERROR(Order(fiber, name, Site::kSending, kOddAmount));
    }
    RETURN_IF_ERROR(AwaitFinding(fiber, "outbox_stuck", "lockstep outbox drop").status());
    if (dice_.OneIn(3)) {
      RETURN_IF_ERROR(ResolveMessages(fiber, service::Inspection::Subject::kMessages, true));
    } else {
      RETURN_IF_ERROR(Roll(fiber, NextBuild(1, 1)));
      booked_[kOddBench] += kOddAmount;
    }
    const auto is_spared = [&](const Member& one) { return one.crashes <= (count > 1 ? 2 : 1); };
    return Require(std::ranges::all_of(members_, is_spared),
                   "an outbox crashes a member too often");
  }

  absl::Status RepairRefusedUpgrade(Fiber& fiber) {
    const WorkshopBuild previous = build_;
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2)));
    RETURN_IF_ERROR(AwaitRefusedUpgrade(fiber, "an odd part"));
    const uint64_t way = dice_.Below(3);
    if (way == 0) return Roll(fiber, previous);
    RETURN_IF_ERROR(way == 1 ? RepairRow(fiber) : Roll(fiber, NextBuild(2, 2)));
    return Finish(fiber);
  }

  absl::Status RepairCrashingTrial(Fiber& fiber) {
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2)));
    for (int left = 3; left > 0; --left) RETURN_IF_ERROR(AwaitRefusedUpgrade(fiber, "has crashed"));
    RETURN_IF_ERROR(Same("number of members that a trial has crashed", CountCrashes(), 1));
    RETURN_IF_ERROR(dice_.OneIn(3) ? RepairRow(fiber) : Roll(fiber, NextBuild(2, 2)));
    return Finish(fiber);
  }

  absl::Status RepairStoppedMigration(Fiber& fiber) {
    RETURN_IF_ERROR(Upgrade(fiber, NextBuild(2)));
    RETURN_IF_ERROR(AwaitFinding(fiber, "migration_failing", "lockstep service resume").status());
    const bool corrects_program = dice_.OneIn(2);
    if (corrects_program && case_.site == Site::kConversion) return Upgrade(fiber, NextBuild(3, 3));
    RETURN_IF_ERROR(corrects_program && case_.site == Site::kBackfill ? Roll(fiber, NextBuild(2, 2))
                                                                      : RepairRow(fiber));
    return Resume(fiber);
  }

  absl::Status RepairCrashingBatch(Fiber& fiber) {
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2)));
    version_ = 2;
    // The crash may cost the command its answer.
    RETURN_IF_ERROR(Await(fiber, [&] {
      if (CountCrashes() == 0) TryToFinish(fiber).IgnoreError();
      return Require(CountCrashes() > 0, "the migration does not begin");
    }));
    ASSIGN_OR_RETURN(const std::string rest,
                     AwaitFinding(fiber, "entry_held", "lockstep entry skip "));
    const auto decide = [&](const std::string& verb) {
      const std::string request = verb + " " + rest.substr(0, rest.find('"'));
      return Await(fiber,
                   [&] { return AskAny(fiber, replica::kResolveEntryMethod, request).status(); });
    };
    RETURN_IF_ERROR(decide("skip"));
    RETURN_IF_ERROR(AwaitFinding(fiber, "migration_failing", "lockstep entry retry").status());
    // That is too early, and must lift no guard.
    if (dice_.OneIn(2)) RETURN_IF_ERROR(Resume(fiber));
    RETURN_IF_ERROR(HasCode("read of a row that has crashed",
                            Call(fiber, kReadBench({kOddBench})).status(),
                            absl::StatusCode::kFailedPrecondition));
    RETURN_IF_ERROR(dice_.OneIn(2) ? PutPart(fiber, kOddPartNumber, 0)
                                   : Roll(fiber, NextBuild(2, 2)));
    RETURN_IF_ERROR(Require(CountCrashes() <= 3, "a migration crashes a member twice"));
    RETURN_IF_ERROR(decide("retry"));
    return Resume(fiber);
  }

  absl::Status RepairPause(Fiber& fiber) {
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2, 2)));
    const Phase phase = dice_.Pick({Phase::kTrial, Phase::kDecided});
    fatal_phase_ = phase;
    RETURN_IF_ERROR(Await(fiber, [&] {
      TryToFinish(fiber).IgnoreError();
      return Require(!fatal_phase_, "the upgrade does not reach its pause");
    }));
    RETURN_IF_ERROR(AwaitFinding(fiber, "upgrade_pause", "It needs a quorum").status());
    StartAllMembers();
    // The pause ends without another command of the operator, in all groups with the same version.
    if (phase == Phase::kDecided) version_ = 2;
    RETURN_IF_ERROR(BookFromAfar(fiber, 7));
    RETURN_IF_ERROR(AwaitHealth(fiber));
    return Finish(fiber);
  }

  // The migration passes its trials and then fails. A slot without a quorum would stay paused.
  absl::Status RepairLaggingSlot(Fiber& fiber) {
    RETURN_IF_ERROR(Roll(fiber, NextBuild(2)));
    spares_trials_ = true;
    RETURN_IF_ERROR(AwaitRefusedUpgrade(fiber, "an odd part", "has decided on version 2"));
    RETURN_IF_ERROR(BookFromAfar(fiber, 7));
    RETURN_IF_ERROR(AwaitInboxBehindMigration(fiber, "the upgrade from version 1 to 2"));
    RETURN_IF_ERROR(AwaitFinding(fiber, "slot_version", "stop all members with SIGTERM").status());
    if (dice_.OneIn(2)) {
      RETURN_IF_ERROR(RepairRow(fiber));
    } else {
      RestartTogether(fiber, NextBuild(2, 2));
    }
    return Finish(fiber);
  }

  absl::Status RepairInboxBehindIndex(Fiber& fiber) {
    RETURN_IF_ERROR(Upgrade(fiber, NextBuild(2)));
    RETURN_IF_ERROR(AwaitFinding(fiber, "migration_failing", "lockstep service resume").status());
    RETURN_IF_ERROR(BookFromAfar(fiber, 7));
    RETURN_IF_ERROR(AwaitInboxBehindMigration(fiber, R"("error":)"));
    RETURN_IF_ERROR(RepairRow(fiber));
    return Resume(fiber);
  }

  absl::Status RepairInboxWithoutQuorum(Fiber& fiber) {
    RETURN_IF_ERROR(AwaitHealth(fiber));
    RETURN_IF_ERROR(Await(fiber, [&] { return StopOddSlotAlone(fiber); }));
    RETURN_IF_ERROR(BookFromAfar(fiber, 7));
    RETURN_IF_ERROR(AwaitFinding(fiber, "inbox_stuck", "once that slot has a quorum").status());
    StartAllMembers();
    return absl::OkStatus();
  }

  // Kills a member that has one of the two replicas of the odd bench's slot, and no other slot.
  absl::Status StopOddSlotAlone(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto slots, List(fiber, service::Inspection::Subject::kSlots));
    RETURN_IF_ERROR(Same("number of slots", slots.size(), kRepairSlotCount));
    const std::string& odd = slots[service::SlotOf(kOddBench, kRepairSlotCount) - 1];
    const std::string& other = slots[service::SlotOf(DistantBench(), kRepairSlotCount) - 1];
    const std::string both = odd + other;
    RETURN_IF_ERROR(
        Require(!absl::StrContains(both, R"("is_moving":true)"), "a slot moves: " + both));
    for (Member& member : members_) {
      const std::string& name = member.node.host.name();
      if (!absl::StrContains(odd, name) || absl::StrContains(other, name)) continue;
      KeepDown(member);
      return absl::OkStatus();
    }
    return absl::InternalError("two members have all slots: " + both);
  }

  sim::Stage& stage_;
  Dice dice_{stage_.seed()};
  const Case case_ = DrawCase();
  Slots slots_{dice_.Pick({0u, kRepairSlotCount}), 5};
  const Service placeholder_{"workshop"};
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "desk"});
  std::deque<Member> members_;
  Member* may_refuse_ = nullptr;      // its program
  WorkshopBuild build_;               // of the last complete rollout
  std::optional<Phase> fatal_phase_;  // in which the main group is yet to lose its quorum
  bool spares_trials_ = false;        // the flaw does, until it has shown in the log
  uint64_t builds_ = 1;
  uint64_t calls_ = 0;
  // The model.
  uint32_t version_ = 1;
  std::map<std::string, uint64_t> booked_;
  std::map<uint64_t, uint64_t> parts_;  // of kOddBench
};

}  // namespace

void DirectRepairs(sim::Stage& stage) { stage.scenario().Make<RepairRun>(stage).Run(); }

}  // namespace lockstep::services
