// DirectUpgrade of runs.h.
#include <algorithm>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "framework/base/marks.h"
#include "framework/calls/routes.h"
#include "framework/calls/slot_group.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/node/admin_service.h"
#include "lockstep/client.h"
#include "lockstep/module.h"
#include "sim/cluster/exemptions.h"
#include "workloads/services/api_cluster.h"
#include "workloads/services/runs.h"
#include "workloads/services/ticket_office.h"

namespace lockstep::services {
namespace {

// Longer than a member's downtime and the pause that it can leave behind.
constexpr Duration kLongestUpgradeOutage = Seconds(25);
// For the planner to give a new member its slots, and for the members to compare their hashes.
constexpr Duration kNewMemberSettling = Seconds(8);
constexpr uint32_t kProtocolBeforePauses = 8;
constexpr char kAgreeMethod[] = "/lockstep.Group/Agree";
constexpr char kAgreeOnMethod[] = "/office.Upgrades/AgreeOn";        // with a protocol version
constexpr char kRaiseAloneMethod[] = "/office.Upgrades/RaiseAlone";  // with a slot, or 0

// Lets the operator upgrade as a program does, by calls inside a member.
class InsideUpgrades final : public Module {
 public:
  explicit InsideUpgrades(const ModuleHost& host) : main_(host.group) {}

  void AddMethods(edge::GrpcRegistry& methods) override {
    Add(methods, kAgreeOnMethod, [this](Fiber& fiber, uint32_t protocol, MonoTime deadline) {
      return main_.client().AgreeOn(fiber, protocol, deadline);
    });
    Add(methods, kRaiseAloneMethod, [this](Fiber& fiber, uint32_t slot, MonoTime deadline) {
      const Group group = slot == 0 ? main_ : main_.Of(service::GroupOfSlot(slot));
      return group.client().Ask(fiber, deadline, [deadline](Fiber& own, replica::Replica& one) {
        return one.FinishUpgrade(own, deadline);
      });
    });
  }

 private:
  static void Add(edge::GrpcRegistry& methods, const char* name,
                  std::function<absl::Status(Fiber&, uint32_t, MonoTime)> call) {
    methods.AddUnary(name, [call = std::move(call)](Fiber& fiber, const edge::GrpcRequest& request,
                                                    std::string*) {
      uint32_t number = 0;
      CHECK(absl::SimpleAtoi(request.message, &number));
      const MonoTime deadline = edge::AnswerDeadline(fiber.now(), request, Seconds(5));
      const absl::Status done = call(fiber, number, deadline);
      return done.ok() ? edge::GrpcStatus() : edge::GrpcStatus::Of(done);
    });
  }

  const Group main_;
};

// Clients sell tickets, and write and delete an odd row, while an operator upgrades the cluster.
// A restart and a new member end the run, wherever the upgrade has got to.
class UpgradeRun final {
 public:
  explicit UpgradeRun(sim::Stage& stage) : stage_(stage) {
    stage.world().draws().FixLimit("idempotency.bytes", 1 << 20);
    stage.world().draws().FixLimit("service.backfill_rows",
                                   has_long_conversion_ ? 1u : dice_.Pick({1u, 2u, 1000u}));
    for (uint64_t id = 1; id <= size_; ++id) members_.emplace_back(stage, id, previous_);
    for (ApiCluster::Member& member : members_) {
      for (const ApiCluster::Member& peer : members_)
        member.options.members[peer.host.id()] = {peer.host.name() + ":2380"};
    }
    // One show for each slot.
    for (uint32_t number = 0; shows_.size() < std::max(slots_.count, 1u); ++number) {
      const std::string show = absl::StrCat(number);
      if (slots_.count == 0 || service::SlotOf(show, slots_.count) == shows_.size() + 1)
        shows_.push_back({show});
    }
  }

  void Run() {
    for (ApiCluster::Member& member : members_) Start(member, previous_);
    stage_.Boot(desk_,
                [this](Fiber& fiber, runtime::Environment& own) { return Direct(fiber, own); });
    stage_.Await(Seconds(600), "an upgrade hangs", [this] { return !desk_.running(); });
  }

 private:
  struct Show final {
    std::string name;
    uint64_t sold = 0;
  };

  void Start(ApiCluster::Member& member, const Service& program) {
    program_ = &program;
    member.Deploy(program);
    AddModule<InsideUpgrades>(member.options);
    if ((&program == &previous_ && is_of_old_release_) || &member == straggler_)
      member.options.protocol_version_max = kProtocolBeforePauses;
    if (has_builds_) member.options.replay.build = &member == odd_build_ ? 2 : 1;
    member.Start(stage_);
  }

  // A killed member replays its log, as a new member does.
  void DeployAll(Fiber& fiber, const Service& program) {
    for (ApiCluster::Member& member : members_) ApiCluster::Stop(fiber, member);
    for (ApiCluster::Member& member : members_) Start(member, program);
  }

  absl::Status Direct(Fiber& fiber, runtime::Environment& environment) {
    Client::Options options{.timeout = kLongestUpgradeOutage, .discovers_members = false};
    for (const ApiCluster::Member& member : members_) options.endpoints.push_back(member.address());
    Client client(environment, options);
    client_ = &client;
    for (Show& show : shows_) {
      // With batches of one row, that is too many to convert within a pause.
      const uint64_t count = has_long_conversion_ && &show == &shows_.back() ? 33 : 0;
      for (uint64_t left = count + dice_.Below(8); left > 0; --left)
        RETURN_IF_ERROR(SellOne(fiber, show));
    }
    // Without a command, the next program would found the cluster at its own version.
    if (std::ranges::all_of(shows_, [](const Show& show) { return show.sold == 0; }))
      RETURN_IF_ERROR(SellOne(fiber, shows_.front()));
    RETURN_IF_ERROR(UpgradeOrGiveUp(fiber));
    RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] { return CheckTakings(fiber); }));
    marks::Sometimes(version_ < target_, {"service.joined_after_refused_upgrade"});
    RETURN_IF_ERROR(RestartAndAddMember(fiber));
    options.endpoints = {members_.back().address()};
    Client client_of_added(environment, options);
    client_ = &client_of_added;
    return CheckGrownCluster(fiber);
  }

  absl::Status UpgradeOrGiveUp(Fiber& fiber) {
    if (has_builds_ && is_of_old_release_) RETURN_IF_ERROR(ServeWithOneCap(fiber));
    if (has_builds_) RETURN_IF_ERROR(TryMixedBuilds(fiber));
    if (slots_.count > 0 && manners_.OneIn(3)) RETURN_IF_ERROR(TryUnsafeUpgrade(fiber));
    if (straggler_ != nullptr) {
      if (endings_.OneIn(3)) return absl::OkStatus();
      straggler_ = nullptr;
      is_deployed_ = false;
    }
    if (failures_.OneIn(3)) RETURN_IF_ERROR(TryWithFailingCalls(fiber));
    for (int round = 0; round < 4 && version_ == 1; ++round) {
      if (!stage_.TakesTurn(0)) continue;
      RETURN_IF_ERROR(TryUnderLoad(fiber));
      if (version_ == 1 && dice_.OneIn(2)) RETURN_IF_ERROR(ReturnToPrevious(fiber));
      // Few runs stop between two steps, so more of those end there.
      if (version_ < target_ && endings_.OneIn(version_ == 1 ? 4 : 2)) return absl::OkStatus();
    }
    for (const Show& show : shows_) RETURN_IF_ERROR(SetOdd(fiber, show, false));
    RETURN_IF_ERROR(Deploy(fiber));
    allows_steps_ = true;
    // The first answer may be that of an attempt which nobody waited for.
    RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] { return Finish(fiber); }));
    ASSIGN_OR_RETURN(version_, ReadVersion(fiber));
    return judge_.Same("version after an upgrade", version_, target_);
  }

  absl::Status ReturnToPrevious(Fiber& fiber) {
    marks::Reach({"service.previous_program_returned"});
    DeployAll(fiber, previous_);
    is_deployed_ = false;
    for (Show& show : shows_) RETURN_IF_ERROR(SellOne(fiber, show));
    return absl::OkStatus();
  }

  // Waits for a minute.
  static absl::Status AwaitLong(Fiber& fiber, absl::FunctionRef<absl::Status()> attempt) {
    absl::Status status = attempt();
    for (int left = 5; left > 0 && !status.ok(); --left) status = ApiCluster::Await(fiber, attempt);
    return status;
  }

  absl::Status RestartAndAddMember(Fiber& fiber) {
    ApiCluster::Member& restarted = straggler_ != nullptr ? *straggler_ : endings_.From(members_);
    ApiCluster::Stop(fiber, restarted);
    Start(restarted, *program_);
    ApiCluster::Member& added = members_.emplace_back(stage_, size_ + 1, *program_);
    // A second voter would take the quorum away until it has started.
    const bool is_learner = size_ == 1;
    RETURN_IF_ERROR(AwaitLong(fiber, [&] {
      return added.Join(fiber, desk_.environment(ShardId(0)).network, members_.front(), is_learner);
    }));
    Start(added, *program_);
    return absl::OkStatus();
  }

  absl::Status CheckGrownCluster(Fiber& fiber) {
    fiber.SleepFor(kNewMemberSettling);
    RETURN_IF_ERROR(AwaitLong(fiber, [&]() -> absl::Status {
      ASSIGN_OR_RETURN(const uint32_t version, ReadVersion(fiber));
      return judge_.Same("version at a new member", version, version_);
    }));
    for (Show& show : shows_) RETURN_IF_ERROR(SellOne(fiber, show));
    RETURN_IF_ERROR(AwaitLong(fiber, [&] { return CheckTakings(fiber); }));
    for (const ApiCluster::Member& member : members_)
      RETURN_IF_ERROR(AwaitLong(fiber, [&] { return CheckReport(fiber, member); }));
    return absl::OkStatus();
  }

  absl::Status CheckReport(Fiber& fiber, const ApiCluster::Member& member) {
    edge::GrpcChannel channel(fiber.scheduler(), desk_.environment(ShardId(0)).network,
                              member.address());
    ASSIGN_OR_RETURN(
        const std::string report,
        ResponseOf(channel.Call(fiber, replica::kDiagnoseMethod, "", {fiber.now() + Seconds(10)})));
    return Require(absl::StrContains(report, R"("divergences":[])"), "doctor reports: " + report);
  }

  absl::Status Deploy(Fiber& fiber) {
    if (!std::exchange(is_deployed_, true)) DeployAll(fiber, next_);
    return ReadVersion(fiber).status();
  }

  // These could leave a slot behind, so they are refused although every migration would pass.
  absl::Status TryUnsafeUpgrade(Fiber& fiber) {
    if (is_of_old_release_) straggler_ = &manners_.From(members_);
    RETURN_IF_ERROR(Deploy(fiber));
    const uint64_t slot = manners_.Below(slots_.count + 1);
    RETURN_IF_ERROR(ApiCluster::Await(fiber, [&] {
      const absl::Status raised = Call(fiber, manners_.From(members_), kRaiseAloneMethod, slot);
      return Require(absl::StrContains(raised.message(), "could leave a slot behind"),
                     "one group is raised alone: " + raised.ToString());
    }));
    if (straggler_ != nullptr) {
      const absl::Status finished = Finish(fiber);
      const std::string cause =
          absl::StrCat("member ", straggler_->host.id().value(), " speaks protocol version 8");
      RETURN_IF_ERROR(Require(absl::StrContains(finished.message(), cause),
                              "a member without pauses is not named: " + finished.ToString()));
    }
    ASSIGN_OR_RETURN(version_, ReadVersion(fiber));
    return judge_.Same("version after an unsafe upgrade", version_, 1);
  }

  // The operator takes --max-protocol-version from one member after the other.
  absl::Status ServeWithOneCap(Fiber& fiber) {
    straggler_ = &builds_.From(members_);
    is_of_old_release_ = false;
    DeployAll(fiber, previous_);
    Client of_capped(desk_.environment(ShardId(0)), {.endpoints = {straggler_->address()},
                                                     .timeout = kLongestUpgradeOutage,
                                                     .discovers_members = false});
    Client* const usual = std::exchange(client_, &of_capped);
    absl::Status sold = SellOne(fiber, shows_.front());
    client_ = usual;
    straggler_ = nullptr;
    is_of_old_release_ = true;
    return sold;
  }

  // Any leader's build could decide the migration, so each way to raise the version refuses.
  absl::Status TryMixedBuilds(Fiber& fiber) {
    odd_build_ = &builds_.From(members_);
    DeployAll(fiber, next_);
    const char* const method = builds_.Pick(
        {kAgreeMethod, kAgreeOnMethod, slots_.count == 0 ? kRaiseAloneMethod : kAgreeMethod});
    const uint32_t protocol = builds_.Pick({kProtocolBeforePauses, wire::kProtocolVersion});
    RETURN_IF_ERROR(AwaitLong(fiber, [&] {
      const absl::Status raised =
          Call(fiber, builds_.From(members_), method, method == kRaiseAloneMethod ? 0 : protocol);
      return Require(absl::StrContains(raised.message(), "run different builds"),
                     "mixed builds are not refused: " + raised.ToString());
    }));
    ASSIGN_OR_RETURN(version_, ReadVersion(fiber));
    odd_build_ = nullptr;
    DeployAll(fiber, previous_);
    return judge_.Same("version with mixed builds", version_, 1);
  }

  // Each attempt meets a failure later than the one before. All groups must end at one version, and
  // a refusal that says "stays" must be true.
  absl::Status TryWithFailingCalls(Fiber& fiber) {
    RETURN_IF_ERROR(Deploy(fiber));
    const uint64_t stride = failures_.Pick({6u, 30u});
    uint64_t good = 0;
    for (int left = 12; left > 0 && version_ == 1; --left) {
      good += failures_.Between<uint64_t>(1, stride);
      for (ApiCluster::Member& member : members_)
        member.good_group_calls = static_cast<int64_t>(good);
      const absl::Status finished = Finish(fiber);
      for (ApiCluster::Member& member : members_) member.good_group_calls = INT64_MAX;
      const bool stays = absl::StrContains(finished.message(), "stays at version 1");
      RETURN_IF_ERROR(CheckOutcome(fiber, finished, /*had_fault=*/!finished.ok() && !stays, 0));
      if (stays) RETURN_IF_ERROR(judge_.Same("version after " + finished.ToString(), version_, 1));
    }
    // An attempt may have ended after it raised the protocol.
    is_of_old_release_ = false;
    return absl::OkStatus();
  }

  absl::Status TryUnderLoad(Fiber& fiber) {
    RETURN_IF_ERROR(Deploy(fiber));
    const bool has_fault = dice_.OneIn(3);
    const uint64_t odd_rows = dice_.Below(5);  // none, one that stays, a late one, or a fickle one
    const Show& odd_show = dice_.From(shows_);
    for (const Show& show : shows_)
      RETURN_IF_ERROR(SetOdd(fiber, show, &show == &odd_show && odd_rows == 1));

    absl::Status load;
    bool is_over = false;
    fiber::Scope helpers(fiber.scheduler());
    const auto repeat = [&](std::function<absl::Status(Fiber&)> step) {
      helpers.Spawn("client", [&, step](Fiber& own) {
        for (int left = 40; left > 0 && !is_over && load.ok(); --left) load.Update(step(own));
      });
    };
    for (Show& show : shows_) repeat([&](Fiber& own) { return SellOne(own, show); });
    bool is_odd = false;
    if (odd_rows == 2 || odd_rows == 3) {
      helpers.Spawn("client", [&](Fiber& own) {
        AwaitMigrations(own, 1, is_over);
        load.Update(SetOdd(own, odd_show, true));
      });
    } else if (odd_rows == 4) {
      repeat([&](Fiber& own) {
        is_odd = !is_odd;
        return SetOdd(own, odd_show, is_odd);
      });
    }
    const uint64_t kills_before = kills_;
    if (has_fault) helpers.Spawn("fault", [&](Fiber& own) { KillOne(own, is_over); });
    fiber.SleepFor(Microseconds(dice_.Between(0, 10'000)));
    const absl::Status finished = Finish(fiber);
    const bool met_kill = kills_ > kills_before;
    // Sales go on during the conversion.
    fiber.SleepFor(Milliseconds(finished.ok() ? 100 : 0));
    is_over = true;
    while (helpers.size() > 0) fiber.SleepFor(Milliseconds(10));
    RETURN_IF_ERROR(load);
    RETURN_IF_ERROR(CheckOutcome(fiber, finished, has_fault, odd_rows));
    return finished.ok() ? absl::OkStatus() : CheckRefusal(finished, met_kill, odd_rows);
  }

  absl::Status CheckOutcome(Fiber& fiber, const absl::Status& finished, bool had_fault,
                            uint64_t odd_rows) {
    // Without a fault, all groups have their version when the command returns.
    if (had_fault) fiber.SleepFor(Seconds(15));
    // No group may stay paused.
    for (Show& show : shows_) RETURN_IF_ERROR(SellOne(fiber, show));
    ASSIGN_OR_RETURN(version_, ReadVersion(fiber));
    if (finished.ok()) RETURN_IF_ERROR(judge_.Same("version after an upgrade", version_, target_));
    if (!allows_steps_ && version_ > 1)
      RETURN_IF_ERROR(judge_.Same("version after a jump", version_, target_));
    if (odd_rows == 1)
      RETURN_IF_ERROR(Require(version_ < fussy_version_, "a failed migration has taken effect"));
    // A fault may have ended the attempt after it raised the protocol.
    if (had_fault) is_of_old_release_ = false;
    return absl::OkStatus();
  }

  // `met_kill`: a member was killed before the command returned.
  absl::Status CheckRefusal(const absl::Status& finished, bool met_kill, uint64_t odd_rows) {
    const auto says = [&](const char* text) { return absl::StrContains(finished.message(), text); };
    const std::string refusal = ": " + finished.ToString();
    if (says("--in-steps")) {
      const auto is_long = [](const Show& show) { return show.sold > 8; };
      return Require(!allows_steps_ && target_ > 2 && std::ranges::any_of(shows_, is_long),
                     "a short jump is refused" + refusal);
    }
    // A kill can end an attempt at any step, but does not make a migration fail.
    const bool blames_migration =
        says("not deterministic") || (says("an odd row") && odd_rows == 0);
    if (sim::Exempts(met_kill && !blames_migration, {"exemption.upgrade_met_kill"}))
      return absl::OkStatus();
    RETURN_IF_ERROR(Require(odd_rows > 0, "an upgrade is refused without a cause" + refusal));
    RETURN_IF_ERROR(Require(says("an odd row") && (slots_.count == 0 || says("in slot ")),
                            "a refusal does not name the slot and the cause" + refusal));
    RETURN_IF_ERROR(Require(!says("new protocol"), "a refusal has raised the protocol" + refusal));
    return judge_.Same("version after a refusal" + refusal, version_,
                       says("stays at version 1") ? 1 : fussy_version_ - 1);
  }

  void AwaitMigrations(Fiber& fiber, uint64_t count, const bool& is_over) const {
    for (count += next_.migrations(); next_.migrations() < count && !is_over;)
      fiber.SleepFor(Microseconds(500));
  }

  // During the rehearsal, the trials in the pause or the migration itself.
  void KillOne(Fiber& fiber, const bool& is_over) {
    AwaitMigrations(fiber, dice_.Between(1u, 3 * (slots_.count + 1)), is_over);
    fiber.SleepFor(Microseconds(dice_.Between(0, 3000)));
    ApiCluster::Member& member = dice_.From(members_);
    ++kills_;
    ApiCluster::Stop(fiber, member);
    fiber.SleepFor(Milliseconds(dice_.Pick({10, 500, 6000})));
    Start(member, next_);
  }

  absl::Status Call(Fiber& fiber, const ApiCluster::Member& member, const char* method,
                    uint64_t number) {
    edge::Metadata metadata;
    if (allows_steps_) metadata.Add(service::kUpgradeInStepsHeader, "1");
    edge::GrpcChannel channel(fiber.scheduler(), desk_.environment(ShardId(0)).network,
                              member.address());
    const MonoTime deadline = fiber.now() + Milliseconds(dice_.Pick({400, 5000}));
    return ResponseOf(channel.Call(fiber, method, absl::StrCat(number), {deadline, &metadata}))
        .status();
  }

  // As `lockstep upgrade finish` of this release or of 0.5.0, or as a program.
  absl::Status Finish(Fiber& fiber) {
    const uint32_t protocol = manners_.OneIn(2) ? kProtocolBeforePauses : wire::kProtocolVersion;
    // A program cannot allow steps.
    const char* const method = !allows_steps_ && manners_.OneIn(2) ? kAgreeOnMethod : kAgreeMethod;
    absl::Status answer;
    for (size_t at = 0, refused = 0; refused < 40 * size_; ++at) {
      answer = Call(fiber, members_[at % size_], method, protocol);
      if (absl::StartsWith(answer.message(), service::kUpgradeIsRunning)) continue;
      // The members may still be connecting.
      if (answer.message() != "this node does not lead" &&
          !absl::StrContains(answer.message(), "is not connected"))
        break;
      if (++refused % size_ == 0) fiber.SleepFor(Milliseconds(100));
    }
    return answer;
  }

  absl::Status SetOdd(Fiber& fiber, const Show& show, bool is_odd) {
    return client_->Call(fiber, kSetOdd({show.name, is_odd ? 1u : 0u})).status();
  }

  // Only one fiber sells a show's tickets.
  absl::Status SellOne(Fiber& fiber, Show& show) {
    const CallOptions options{.idempotency_key = dice_.OneIn(2) ? absl::StrCat(dice_.Bits()) : ""};
    ASSIGN_OR_RETURN(const uint64_t sold, client_->Call(fiber, kSell({show.name}), options));
    RETURN_IF_ERROR(judge_.Same("count of sales", sold, ++show.sold));
    const uint64_t first = dice_.Between<uint64_t>(1, sold);
    ASSIGN_OR_RETURN(const uint64_t count, client_->Call(fiber, kCountTickets({show.name, first})));
    return judge_.Same("count by an index", count, sold - first + 1);
  }

  absl::StatusOr<uint32_t> ReadVersion(Fiber& fiber) {
    ASSIGN_OR_RETURN(const uint32_t version, client_->Call(fiber, kMainVersion()));
    for (const Show& show : shows_) {
      ASSIGN_OR_RETURN(const Takings takings, client_->Call(fiber, kTakings({show.name})));
      RETURN_IF_ERROR(judge_.Same("version of a slot", takings.version, version));
    }
    return version;
  }

  // No handler fails by itself, so a missing admission would be the framework's dead letter.
  absl::Status CheckTakings(Fiber& fiber) {
    for (const Show& show : shows_) {
      ASSIGN_OR_RETURN(const Takings takings, client_->Call(fiber, kTakings({show.name})));
      RETURN_IF_ERROR(judge_.Same("count of inbox messages", takings.admitted, show.sold));
      RETURN_IF_ERROR(judge_.Same("count of timers", takings.reminded, show.sold));
    }
    return absl::OkStatus();
  }

  sim::Stage& stage_;
  Dice dice_{stage_.seed()};
  Dice manners_{stage_.seed() + 1};  // of asking for an upgrade
  Dice endings_{stage_.seed() + 2};
  Dice builds_{stage_.seed() + 3};
  Dice failures_{stage_.seed() + 4};
  Judge judge_;
  const size_t size_ = dice_.OneIn(3) ? 1 : 3;
  const Slots slots_{dice_.Pick({0u, 2u, 3u, 3u}), dice_.Pick({1u, 3u})};
  const uint32_t target_ = dice_.Pick({2u, 2u, 3u});
  const uint32_t fussy_version_ = dice_.Between(2u, target_);
  const TicketOffice previous_{1, slots_, fussy_version_};
  const TicketOffice next_{target_, slots_, fussy_version_};
  bool is_of_old_release_ = dice_.OneIn(3);  // the previous program
  const bool has_long_conversion_ = target_ > 2 && dice_.OneIn(2);
  bool allows_steps_ = dice_.OneIn(2);
  const bool has_builds_ = size_ > 1 &&
                           builds_.OneIn(slots_.count == 0 ? 2
                                                           : 4);  // otherwise members tell no build
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "desk"});
  std::deque<ApiCluster::Member> members_;
  std::vector<Show> shows_;
  Client* client_ = nullptr;                 // while Direct runs
  const Service* program_ = nullptr;         // that the members run
  ApiCluster::Member* straggler_ = nullptr;  // has the next program on the old release
  ApiCluster::Member* odd_build_ = nullptr;  // has another build than the rest
  bool is_deployed_ = false;
  uint64_t kills_ = 0;    // during upgrades
  uint32_t version_ = 1;  // as last read
};

}  // namespace

void DirectUpgrade(sim::Stage& stage) { stage.scenario().Make<UpgradeRun>(stage).Run(); }

}  // namespace lockstep::services
