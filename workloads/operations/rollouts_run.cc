// RolloutsRun of runs.h.
#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/members/member_change.h"
#include "framework/node/admin_service.h"
#include "framework/node/node.h"
#include "framework/replica/group_build.h"
#include "lockstep/client.h"
#include "lockstep/service.h"
#include "sim/cluster/simulated_store.h"
#include "sim/cluster/trace_fields.h"
#include "sim/scenario/stage.h"
#include "workloads/operations/pod.h"
#include "workloads/operations/runs.h"
#include "workloads/operations/savings.h"

namespace lockstep::operations {
namespace {

constexpr int kRollouts = 4;
constexpr int kClaimsMax = 2;  // while no member starts
constexpr Duration kRolloutPatience = Seconds(60);
constexpr Duration kTakeoverPatience = Seconds(35);
constexpr Duration kSlowOpeningMax = Seconds(6);
constexpr std::array kSavers = {"ann", "bob"};

class RolloutOperator final {
 public:
  explicit RolloutOperator(sim::Stage& stage) : stage_(stage) {
    for (size_t pod = 0; pod < 3; ++pod) {
      members_.push_back({stage.AddHost({NodeId(pod + 1), PodName(pod), shards_})});
      members_.back().host.trace().set_on_emit([this](const sim::TraceEvent& event) {
        if (event.name == "replica.diverged") stage_.Fail("a deploy made the members diverge");
        if (event.name == "replica.build_changed") NoteBuildChange(event);
        is_member_awaited_ |= event.name == "replica.awaits_member";
        if (event.name == "raft.role" &&
            sim::NumberOf(event, "role") == static_cast<uint64_t>(raft::Role::kLeader)) {
          last_elected_ = event.node.value() - 1;
        }
      });
    }
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Operate(fiber); });
    stage_.Await(20 * kRolloutPatience, "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  struct Member final {
    std::string address() const { return host.name() + ":2379"; }

    sim::SimNode& host;
    SavingsBuild build{};
    bool has_data = false;
    bool is_stopping = false;
    bool has_refused = false;
    SavingsPace pace{};
    Member* loses_link_to = nullptr;  // when this member next applies a large amount
  };

  // What the shards of one start share.
  struct Process final {
    Process(SavingsBuild build, uint32_t slots, uint32_t shards,
            const std::function<void()>& on_large_amount, const SavingsPace& pace)
        : typed(build, slots, on_large_amount),
          plain("savings",
                [=, &pace] { return MakeSavingsMachine(build.bonus, on_large_amount, pace); }),
          shared(shards) {}

    const SavingsService typed;
    const Service plain;
    replica::NodeOptions options;
    replica::NodeShared shared;
    std::optional<ShardId> slow_shard;  // until it begins to open
    Duration opening_time{};
  };

  // A leader may claim the entries, and a majority may then take the group over for good.
  void NoteBuildChange(const sim::TraceEvent& event) {
    if (sim::NumberOf(event, "is_claim") == 0) return;
    if (++claims_since_start_[sim::NumberOf(event, "group")] > kClaimsMax)
      stage_.Fail("a group's build goes back and forth");
  }

  absl::Status Operate(Fiber& fiber) {
    Member& last = members_.back();
    // It will get the first entries of the log with a later program.
    const bool is_last_late = slots_ == 0 && Below(2) == 0;
    for (Member& member : members_) {
      if (&member != &last || !is_last_late) Start(member, newest_);
    }
    fiber::Scope work(fiber.scheduler());
    work.Spawn("supervisor", [this](Fiber& own) { Supervise(own); });
    for (size_t saver = 0; saver < kSavers.size(); ++saver)
      work.Spawn("saver", [this, saver](Fiber& own) { stage_.Judge(desk_, Save(own, saver)); });
    RETURN_IF_ERROR(AwaitServing(fiber, members_.front()));
    if (newest_.has_reminders && !is_last_late) RETURN_IF_ERROR(RemoveUsedTimer(fiber));
    for (int rollout = 0; rollout < kRollouts; ++rollout) {
      Pause(fiber, Seconds(2));
      RETURN_IF_ERROR(Deploy(fiber));
    }
    is_ending_ = true;
    while (ended_savers_ < kSavers.size() && !stage_.has_failed()) fiber.SleepFor(Seconds(1));
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    // The alarm takes a few rounds.
    fiber.SleepFor(Seconds(2));
    return absl::OkStatus();
  }

  absl::Status Deploy(Fiber& fiber) {
    Member& last = members_.back();
    const bool is_uniform = std::ranges::all_of(
        members_, [this](const Member& one) { return one.has_data && one.build == newest_; });
    if (is_uniform && Below(3) == 0) return RollSetting(fiber);
    const bool is_harmless = Below(3) == 0;
    newest_ = {newest_.id + 1, newest_.bonus + (is_harmless ? 0 : 1000),
               newest_.version + (raises_version_ ? 1 : 0), newest_.has_reminders};
    bonus_max_ = std::max(bonus_max_, newest_.bonus);
    const uint64_t manner = last.has_data ? Below(5) : 0;
    if (manner <= 1 && is_uniform && loses_deciders_) return LoseDecider(fiber, last);
    if (manner <= 2 && is_uniform && strands_followers_) return StrandFollowers(fiber, is_harmless);
    if (manner == 3 && is_uniform && !is_harmless) return OutvoteLastMember(fiber);
    if (manner == 0) return DeployWithout(fiber, last);
    if (manner == 1) return DeployAtOnce(fiber, nullptr);
    if (manner == 2 && is_uniform) return RollPastCrash(fiber, is_harmless);
    return Roll(fiber);
  }

  // The last old member sets a timer that the new build lacks, while the second member is down.
  absl::Status RemoveUsedTimer(Fiber& fiber) {
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    fiber.SleepFor(Seconds(3));
    const SavingsBuild without{.id = 1000};
    Stop(fiber, members_[0]);
    Start(members_[0], without);
    RETURN_IF_ERROR(AwaitServing(fiber, members_[0]));
    Stop(fiber, members_[1]);
    Client client(environment(),
                  {.endpoints = {members_[2].address()}, .discovers_members = false});
    RETURN_IF_ERROR(
        client.Call(fiber, kRemind(kSavers[0]), {.timeout = kRolloutPatience}).status());
    fiber.SleepFor(Seconds(3));
    Start(members_[1], without);
    fiber.SleepFor(Seconds(8));
    RETURN_IF_ERROR(AwaitServing(fiber, members_[2]));
    // A member that only votes in a slot passes its calls on.
    if (slots_ > 0) RETURN_IF_ERROR(AwaitServing(fiber, members_[0]));
    // A liveness probe restarts the members that only vote.
    for (const size_t pod : {0, 1}) {
      if (Below(2) == 0) members_[pod].host.Kill();
      Stop(fiber, members_[pod]);
      Start(members_[pod], without);
      Pause(fiber, Seconds(3));
    }
    fiber.SleepFor(Seconds(8));
    RETURN_IF_ERROR(AwaitServing(fiber, members_[2]));
    // Another slot would rightly refuse the next program.
    if (stage_.Happens("nemesis.crash", slots_ == 0 && Below(2) == 0)) members_[0].host.PowerLoss();
    for (const size_t pod : {0, 1}) {
      Stop(fiber, members_[pod]);
      Start(members_[pod], newest_);
      RETURN_IF_ERROR(AwaitServing(fiber, members_[pod]));
    }
    return absl::OkStatus();
  }

  // Members with one build id tell their settings apart only by outcomes that they have exchanged.
  // So no large amount is under way when a member stops.
  absl::Status RollSetting(Fiber& fiber) {
    const SavingsBuild before = newest_;
    const uint64_t refusals = refusals_;
    newest_.bonus += 1000;
    bonus_max_ = std::max(bonus_max_, newest_.bonus);
    const auto restart = [&](Member& member, SavingsBuild build) -> absl::Status {
      large_one_in_ = 0;
      fiber.SleepFor(Seconds(3));
      Stop(fiber, member);
      fiber.SleepFor(Seconds(1));
      Start(member, build);
      RETURN_IF_ERROR(AwaitServing(fiber, member));
      large_one_in_ = Below(2) == 0 ? 3 : 200;
      Pause(fiber, Seconds(4));
      return AwaitServing(fiber, member);
    };
    for (Member& member : members_) {
      if (refusals_ == refusals && member.build != newest_)
        RETURN_IF_ERROR(restart(member, newest_));
    }
    // A refusal advises the setting of the others.
    const bool is_taken = std::ranges::count(members_, newest_, &Member::build) > 1;
    if (!is_taken) newest_ = before;
    for (Member& member : members_) {
      if (member.build != newest_) RETURN_IF_ERROR(restart(member, newest_));
    }
    large_one_in_ = 3;
    stage_.Count({"rollouts.setting_changed"});
    return absl::OkStatus();
  }

  // The last member with the old build crashes before the second one with the new build is up.
  absl::Status RollPastCrash(Fiber& fiber, bool is_harmless) {
    const size_t first = Below(members_.size());
    Member& early = members_[first];
    Member& second = members_[(first + 1) % members_.size()];
    Member& last = members_[(first + 2) % members_.size()];
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    Stop(fiber, second);
    Stop(fiber, early);
    Start(early, newest_);
    fiber.SleepFor(Seconds(2));
    Pause(fiber, Seconds(3));
    last.host.Kill();
    AwaitOff(fiber, last);
    is_member_awaited_ = false;
    Start(second, newest_);
    fiber.SleepFor(Seconds(8));
    if (is_member_awaited_ && is_harmless) RETURN_IF_ERROR(AcceptBuild(fiber, early, second));
    Start(last, last.build);
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    return absl::OkStatus();
  }

  // Two members differ from the third at every command, and a plain machine takes seconds to load
  // each snapshot. If the third one refuses its build, the others must serve without it.
  absl::Status OutvoteLastMember(Fiber& fiber) {
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    large_one_in_ = 1;
    is_supervising_ = false;
    for (const size_t pod : {0, 1}) Stop(fiber, members_[pod]);
    for (const size_t pod : {0, 1}) Start(members_[pod], newest_);
    fiber.SleepFor(Milliseconds(500));
    for (const size_t pod : {0, 1}) members_[pod].pace.load_time = Seconds(3 + Below(5));
    for (const MonoTime end = fiber.now() + kTakeoverPatience; last_bonus_ != newest_.bonus;
         fiber.SleepFor(Milliseconds(100))) {
      if (fiber.now() > end) return absl::UnavailableError("a majority's build does not take over");
    }
    stage_.Count({"rollouts.majority_took_over"});
    for (const size_t pod : {0, 1}) members_[pod].pace.load_time = Duration(0);
    fiber.SleepFor(Seconds(5));
    for (const size_t pod : {0, 1}) RETURN_IF_ERROR(AwaitServing(fiber, members_[pod]));
    large_one_in_ = 3;
    Stop(fiber, members_.back());
    is_supervising_ = true;
    Start(members_.back(), newest_);
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    return absl::OkStatus();
  }

  // What `member_awaited` advises if the third member is lost.
  absl::Status AcceptBuild(Fiber& fiber, Member& one, Member& other) {
    for (Member* const member : {&one, &other}) Stop(fiber, *member);
    for (Member* const member : {&one, &other}) Start(*member, newest_, /*accepts=*/true);
    stage_.Count({"rollouts.build_accepted"});
    return AwaitServing(fiber, other);
  }

  // The followers apply nothing while the leader answers commands, changes the members twice and
  // crashes. They cannot campaign before they have applied all that.
  absl::Status StrandFollowers(Fiber& fiber, bool is_harmless) {
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    Member& leader = members_[last_elected_];
    Member& one = members_[(last_elected_ + 1) % members_.size()];
    Member& other = members_[(last_elected_ + 2) % members_.size()];
    const uint64_t updated = std::min<uint64_t>(Below(4), 2);
    for (Member* const follower : {&one, &other}) {
      const bool is_updated = updated > (follower == &one ? 0 : 1);
      if (is_updated) Stop(fiber, *follower);
      fiber.SleepFor(Seconds(1));
      if (is_updated) Start(*follower, newest_);
      follower->pace.is_stuck = true;
      fiber.SleepFor(Seconds(2));
    }
    using enum replica::MemberStep::Kind;
    const NodeId learner(++last_learner_);
    const bool is_staged = ChangeMembers(fiber, leader, kAdd, learner) &&
                           ChangeMembers(fiber, leader, kRemove, learner);
    leader.host.Kill();
    AwaitOff(fiber, leader);
    is_member_awaited_ = one.pace.is_stuck = other.pace.is_stuck = false;
    fiber.SleepFor(Seconds(15));
    if (is_staged) stage_.Count({"rollouts.followers_stranded"});
    if (updated < 2) {
      RETURN_IF_ERROR(AwaitServing(fiber, other));
    } else if (is_member_awaited_ && is_harmless) {
      RETURN_IF_ERROR(AcceptBuild(fiber, one, other));
    }
    Start(leader, leader.build);
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    return absl::OkStatus();
  }

  bool ChangeMembers(Fiber& fiber, const Member& at, replica::MemberStep::Kind kind,
                     NodeId learner) {
    replica::MemberStep step{kind, {}};
    step.member.id = learner;
    step.member.is_learner = true;
    for (uint32_t shard = 0; shard < shards_; ++shard)
      step.member.peers.push_back(absl::StrCat("learner", learner.value(), ":", 2380 + shard));
    edge::GrpcChannel channel(fiber.scheduler(), environment().network, at.address());
    const edge::GrpcResult result =
        channel.Call(fiber, replica::kChangeMembersMethod, replica::EncodeMemberChange({{step}}),
                     {fiber.now() + Seconds(3)});
    fiber.SleepFor(Milliseconds(300));
    return result.response.starts_with(replica::EncodeRefusal(replica::MemberRefusal::kNone));
  }

  absl::Status Roll(Fiber& fiber) {
    const size_t first = Below(members_.size());
    for (size_t step = 0; step < members_.size(); ++step) {
      Member& member = members_[(first + step) % members_.size()];
      Stop(fiber, member);
      Pause(fiber, Seconds(1));
      // With rare large amounts, a rollout gets past its first member.
      large_one_in_ = Below(2) == 0 ? 3 : 200;
      Start(member, newest_);
      RETURN_IF_ERROR(AwaitServing(fiber, member));
      Pause(fiber, Seconds(2));
      if (stage_.Happens("nemesis.crash", Below(4) == 0))
        RETURN_IF_ERROR(Crash(fiber, members_[Below(members_.size())]));
    }
    large_one_in_ = 3;
    return absl::OkStatus();
  }

  void RestartAtOnce(Fiber& fiber, const Member* absent) {
    for (Member& member : members_) member.is_stopping = true;
    for (Member& member : members_) Stop(fiber, member);
    for (Member& member : members_) {
      if (&member != absent) Start(member, newest_);
      Pause(fiber, Below(4) == 0 ? Seconds(8) : Milliseconds(200));
    }
  }

  absl::Status DeployAtOnce(Fiber& fiber, const Member* absent) {
    RestartAtOnce(fiber, absent);
    for (Member& member : members_) {
      if (&member != absent) RETURN_IF_ERROR(AwaitServing(fiber, member));
    }
    return absl::OkStatus();
  }

  // The absent member misses entries of two builds, and may come back with its old one.
  absl::Status DeployWithout(Fiber& fiber, Member& absent) {
    for (Member& member : members_) {
      if (member.has_data) RETURN_IF_ERROR(AwaitServing(fiber, member));
    }
    Stop(fiber, absent);
    fiber.SleepFor(Seconds(1));
    const bool keeps_its_build = absent.has_data && Below(3) == 0;
    // A member that keeps differing lags at its stop. The group then waits for the absent one.
    const bool may_wait = std::ranges::any_of(members_, [this](const Member& one) {
      return one.has_data && one.build.bonus != members_[0].build.bonus;
    });
    if (may_wait) {
      RestartAtOnce(fiber, &absent);
    } else {
      RETURN_IF_ERROR(DeployAtOnce(fiber, &absent));
    }
    Pause(fiber, Seconds(2));
    if (absent.has_data && retained_bytes_ > 0 && Below(2) == 0)
      return ReturnAndLoseLink(fiber, absent);
    Start(absent, keeps_its_build ? absent.build : newest_);
    return AwaitServing(fiber, absent);
  }

  // Only the leader keeps outcomes for a lagging member. If their link breaks, that member must not
  // apply with its old build what the third one has applied and forgotten.
  absl::Status ReturnAndLoseLink(Fiber& fiber, Member& absent) {
    absent.loses_link_to = &members_[Below(2)];
    fiber.SleepFor(Seconds(10));
    Start(absent, absent.build);
    fiber.SleepFor(Seconds(20));
    if (std::exchange(absent.loses_link_to, nullptr) == nullptr)
      stage_.Count({"rollouts.link_lost_at_return"});
    stage_.network().RestoreAll();
    return AwaitServing(fiber, absent);
  }

  // Two members with the new build wait 2 s for the absent one, and then their leader decides.
  // Around that moment they are parted, and one crashes. The absent one returns with its old build.
  absl::Status LoseDecider(Fiber& fiber, Member& absent) {
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    Stop(fiber, absent);
    large_one_in_ = 1;
    fiber.SleepFor(Seconds(1));
    for (Member& member : members_) member.is_stopping = true;
    for (Member& member : members_) Stop(fiber, member);
    const uint64_t before = large_amounts_;
    for (const size_t pod : {0, 1}) Start(members_[pod], newest_);
    for (const MonoTime end = fiber.now() + kRolloutPatience;
         large_amounts_ == before && fiber.now() < end;) {
      fiber.SleepFor(Milliseconds(10));
    }
    fiber.SleepFor(Milliseconds(1900));
    Pause(fiber, Milliseconds(200));
    stage_.network().CutBoth(members_[0].host.host(), members_[1].host.host());
    fiber.SleepFor(Milliseconds(500));
    Member& lost = members_[Below(4) == 0 ? Below(2) : last_elected_];
    lost.host.Kill();
    AwaitOff(fiber, lost);
    stage_.network().RestoreAll();
    Start(absent, absent.build);
    fiber.SleepFor(Seconds(Below(4) == 0 ? 2 : 12));
    large_one_in_ = 3;
    Start(lost, newest_);
    stage_.Count({"rollouts.decider_lost"});
    for (Member& member : members_) RETURN_IF_ERROR(AwaitServing(fiber, member));
    return absl::OkStatus();
  }

  absl::Status Crash(Fiber& fiber, Member& member) {
    for (Member& one : members_) RETURN_IF_ERROR(AwaitServing(fiber, one));
    if (!member.host.running() || member.has_refused) return absl::OkStatus();
    member.host.Kill();
    AwaitOff(fiber, member);
    Start(member, member.build);
    return AwaitServing(fiber, member);
  }

  // Does what a refusal advises.
  [[noreturn]] void Supervise(Fiber& fiber) {
    for (;; fiber.SleepFor(Milliseconds(50))) {
      for (size_t pod = 0; is_supervising_ && pod < members_.size(); ++pod) {
        Member& member = members_[pod];
        if (!member.has_refused || member.is_stopping || member.host.running()) continue;
        AwaitOff(fiber, member);
        if (!member.has_refused || member.is_stopping) continue;
        Start(member, advised_[pod]);
      }
    }
  }

  void OnRefusal(size_t pod) {
    const SavingsBuild& own = members_[pod].build;
    const SavingsBuild& next = members_[(pod + 1) % members_.size()].build;
    const SavingsBuild& other = members_[(pod + 2) % members_.size()].build;
    // One of them may have been restarted since it reported its build.
    const SavingsBuild& majority = next == newest_ ? other : next;
    if (majority.bonus == own.bonus && other.bonus == own.bonus && next.bonus == own.bonus)
      stage_.Fail("a member refused a build that applies all commands as the others do");
    advised_[pod] = majority;
    ++refusals_;
    stage_.Count({"rollouts.refused"});
  }

  void Start(Member& member, SavingsBuild build, bool accepts = false) {
    const bool is_new = !std::exchange(member.has_data, true);
    member.build = build;
    claims_since_start_.clear();
    member.is_stopping = member.has_refused = false;
    const auto on_large_amount = [this, &member] {
      ++large_amounts_;
      if (const Member* const peer = std::exchange(member.loses_link_to, nullptr))
        stage_.network().CutBoth(member.host.host(), peer->host.host());
    };
    const auto process =
        std::make_shared<Process>(build, slots_, shards_, on_large_amount, member.pace);
    process->options = OptionsOf(member);
    process->options.is_new_cluster = is_new;
    process->options.replay.build = build.id;
    if (accepts) process->options.replay.accepted = {replica::BuildToken(build.id)};
    (is_plain_ ? process->plain : process->typed).Configure(process->options);
    if (shards_ > 1 && !is_new && Below(2) == 0) {
      process->slow_shard = ShardId(static_cast<uint32_t>(Below(shards_)));
      process->opening_time = kSlowOpeningMax * static_cast<int64_t>(Below(4) + 1) / 4;
    }
    stage_.Boot(member.host, [this, &member, process](Fiber& fiber, runtime::Environment& own) {
      return RunShard(fiber, own, member, *process);
    });
  }

  absl::Status RunShard(Fiber& fiber, runtime::Environment& environment, Member& member,
                        Process& process) {
    if (process.slow_shard == environment.shard) {
      fiber.SleepFor(process.opening_time);
      process.slow_shard.reset();
    }
    fiber::Event stop;
    fiber::Scope signals(environment.scheduler);
    signals.Spawn("signal", [&](Fiber& own) {
      while (!member.is_stopping && !member.has_refused) own.SleepFor(Milliseconds(10));
      stop.Set();
    });
    absl::Status ended =
        replica::RunNode(fiber, environment, process.options, process.shared, stop);
    if (!absl::StrContains(ended.message(), "than the program that the other members run"))
      return ended;
    // That shard may have entries that only this build can replay.
    if (process.slow_shard) stage_.Fail("a member refused its build before all shards had opened");
    if (!std::exchange(member.has_refused, true)) OnRefusal(member.host.id().value() - 1);
    return absl::OkStatus();
  }

  replica::NodeOptions OptionsOf(const Member& member) const {
    replica::NodeOptions options;
    options.cluster = ClusterId(1);
    for (const Member& one : members_) {
      for (uint32_t shard = 0; shard < shards_; ++shard)
        options.members[one.host.id()].push_back(absl::StrCat(one.host.name(), ":", 2380 + shard));
    }
    options.name = member.host.name();
    options.client_listen = {member.address()};
    // The default timeouts, with fewer events.
    options.tick = Milliseconds(100);
    options.raft.heartbeat_ticks = 1;
    options.raft.election_ticks = 10;
    options.log.segment_bytes = 64 << 10;
    options.log_bytes_retained = retained_bytes_;
    options.open_store = sim::OpenSimulatedRocks(member.host);
    options.store_name = "db";
    return options;
  }

  static void Stop(Fiber& fiber, Member& member) {
    member.is_stopping = true;
    AwaitOff(fiber, member);
  }

  static void AwaitOff(Fiber& fiber, const Member& member) {
    while (member.host.state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(10));
  }

  // Each answer must continue the one before, and any member must show it afterwards.
  absl::Status Save(Fiber& fiber, size_t saver) {
    const std::string account = kSavers[saver];
    Client client(environment(), {.endpoints = {members_[0].address(), members_[1].address(),
                                                members_[2].address()},
                                  .discovers_members = false});
    for (uint64_t number = 0; !is_ending_; ++number) {
      const bool is_large = large_one_in_ > 0 && random_.Below(large_one_in_) == 0;
      const int64_t amount = is_large ? kPlainSavingMax + 1 : 1;
      is_saving_[saver] = true;
      const CallOptions options{.timeout = kRolloutPatience,
                                .idempotency_key = absl::StrCat(account, number)};
      ASSIGN_OR_RETURN(const Receipt receipt, Pay(fiber, client, {account, amount}, options));
      const auto [before, balance] = receipt;
      const int64_t bonus = balance - before - amount;
      if (before != balances_[saver] || bonus < 0 || bonus % 1000 != 0 ||
          bonus > (is_large ? bonus_max_ : 0)) {
        return absl::DataLossError("a balance does not continue the one before");
      }
      balances_[saver] = balance;
      last_bonus_ = bonus;
      is_saving_[saver] = false;
      const absl::Status shown = CheckBalance(fiber, members_[random_.Below(3)], saver);
      if (absl::IsDataLoss(shown)) return shown;
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(200))));
    }
    ++ended_savers_;
    return absl::OkStatus();
  }

  // A member that has just returned refuses commands until it has caught up.
  static absl::StatusOr<Receipt> Pay(Fiber& fiber, Client& client, const Saving& saving,
                                     const CallOptions& options) {
    for (const MonoTime end = fiber.now() + kRolloutPatience;; fiber.SleepFor(Milliseconds(200))) {
      absl::StatusOr<Receipt> receipt = client.Call(fiber, kSave(saving), options);
      if (!absl::StrContains(receipt.status().message(), "too much to apply") || fiber.now() > end)
        return receipt;
    }
  }

  absl::Status CheckBalance(Fiber& fiber, const Member& member, size_t saver) {
    const int64_t before = balances_[saver];
    Client client(environment(), {.endpoints = {member.address()},
                                  .timeout = Milliseconds(300),
                                  .discovers_members = false});
    ASSIGN_OR_RETURN(const int64_t balance, client.Call(fiber, kSavings(kSavers[saver])));
    if (balance >= before && (balance <= balances_[saver] || is_saving_[saver]))
      return absl::OkStatus();
    return absl::DataLossError(absl::StrCat(
        "a member shows another balance than was answered: ", balance, ", not ", balances_[saver]));
  }

  absl::Status AwaitServing(Fiber& fiber, const Member& member) {
    const MonoTime end = fiber.now() + kRolloutPatience;
    for (size_t saver = 0; saver < kSavers.size();) {
      absl::Status shown = CheckBalance(fiber, member, saver);
      if (absl::IsDataLoss(shown)) return shown;
      if (fiber.now() > end)
        return absl::UnavailableError("a member does not serve after a deploy");
      saver += shown.ok() ? 1 : 0;
      fiber.SleepFor(Milliseconds(50));
    }
    return absl::OkStatus();
  }

  void Pause(Fiber& fiber, Duration most) {
    fiber.SleepFor(most * static_cast<int64_t>(Below(11)) / 10);
  }
  uint64_t Below(uint64_t bound) { return stage_.Choose("operator.choice", choices_, bound); }
  runtime::Environment& environment() { return desk_.environment(ShardId(0)); }

  sim::Stage& stage_;
  sim::SimNode& desk_ = stage_.AddHost({NodeId(101), "operator"});
  base::SequentialRandom choices_{stage_.seed()};
  base::SequentialRandom random_{stage_.seed() + 1};
  const uint32_t slots_ = Below(3) == 0 ? 2 : 0;
  // With a short log, the members forget outcomes.
  const uint64_t retained_bytes_ = Below(3) == 0 ? 2048 : 0;
  const bool is_plain_ = slots_ == 0 && base::SequentialRandom(stage_.seed() + 2).Below(3) == 0;
  const uint32_t shards_ = base::SequentialRandom(stage_.seed() + 3).Below(4) == 0 ? 2 : 1;
  const bool loses_deciders_ = base::SequentialRandom(stage_.seed() + 4).Below(3) == 0;
  const bool strands_followers_ = is_plain_ && !loses_deciders_;
  const bool raises_version_ = base::SequentialRandom(stage_.seed() + 5).Below(3) == 0;
  uint64_t last_learner_ = 10;
  std::deque<Member> members_;
  std::array<SavingsBuild, 3> advised_{};
  SavingsBuild newest_{.has_reminders =
                           !is_plain_ && base::SequentialRandom(stage_.seed() + 6).Below(6) == 0};
  std::map<uint64_t, int> claims_since_start_;  // by group
  int64_t bonus_max_ = 0;
  int64_t last_bonus_ = 0;  // in an answer
  uint64_t refusals_ = 0;
  size_t last_elected_ = 0;
  uint64_t large_amounts_ = 0;  // counts the runs of their handler
  bool is_member_awaited_ = false;
  uint64_t large_one_in_ = 3;  // 0: never
  std::array<int64_t, kSavers.size()> balances_{};
  std::array<bool, kSavers.size()> is_saving_{};
  bool is_supervising_ = true;
  bool is_ending_ = false;
  size_t ended_savers_ = 0;
};

}  // namespace

sim::RunOptions RolloutsRun() {
  return sim::DirectedBy<RolloutOperator>("deploys", OperatorProfile());
}

}  // namespace lockstep::operations
