// One of three members applies an entry differently, at once or in a replay. All must name that
// entry, and that member alone must stop serving until it is repaired
// (docs/operations/divergence.md). If two differ, the members serve that this page names.
#include <algorithm>
#include <array>
#include <deque>
#include <optional>

#include "framework/base/status_macros.h"
#include "framework/machine/forwarding.h"
#include "framework/recovery/offline_backup.h"
#include "framework/replica/replay_check.h"
#include "sim/cluster/recovery_drill.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/replication/tally_machine.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

constexpr uint64_t kDivergences = 3;
constexpr Duration kAlarmLimit = Seconds(20);

struct Deviation final {
  std::string command;  // empty: none
  bool is_in_result = false;
  raft::Index index{};  // at which it happened
};

class DeviatingMachine final : public machine::ForwardingMachine {
 public:
  explicit DeviatingMachine(Deviation& deviation)
      : ForwardingMachine(MakeTallyMachine()), deviation_(deviation) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    ASSIGN_OR_RETURN(std::string result, ForwardingMachine::Apply(fiber, command, context));
    if (command != deviation_.command) return result;
    deviation_.index = raft::Index(context.index());
    if (deviation_.is_in_result) return result + "!";
    context.store().Put(machine::Column::kPrimary, "!stray", "");
    return result;
  }

 private:
  Deviation& deviation_;
};

struct Voter final {
  Voter(Host& host, uint64_t id)
      : node(host.world(), host.network(), {NodeId(id), absl::StrCat("v", id)}) {
    options.cluster = ClusterId(7);
    for (uint64_t peer = 1; peer <= 3; ++peer)
      options.members[NodeId(peer)] = {absl::StrCat("v", peer, ":2380")};
    options.make_machine = [this] { return std::make_unique<DeviatingMachine>(deviation); };
    options.is_new_cluster = true;
    options.tick = Milliseconds(20);
    options.raft.election_ticks = 12;
    options.raft.heartbeat_ticks = options.raft.lost_leader_ticks = 3;
    options.log.segment_bytes = 65'536;
    options.scrub.bytes_per_second = 0;
    options.store_name = "db";
    options.open_store = sim::OpenSimulatedRocks(node);
    options.store_reader = sim::ReadSimulatedRocks(node);
  }

  void Start() {
    shared.emplace(1);
    stop.emplace();
    node.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      ended = replica::RunNode(fiber, environment, options, *shared, *stop);
    });
  }
  replica::Replica* group() {
    replica::Shard* const shard =
        node.running() ? shared->directory.slot(ShardId(0)).shard : nullptr;
    return shard == nullptr ? nullptr : shard->group(options.group);
  }
  replica::ReplicaStatus status() {
    return group() == nullptr ? replica::ReplicaStatus() : group()->status();
  }
  void AcceptReplay(const absl::Status& refusal) {
    constexpr std::string_view kFlag = "--accept-replay ";
    const std::string message(refusal.message());
    const size_t at = message.find(kFlag) + kFlag.size();
    options.replay.accepted = {message.substr(at, message.find(' ', at) - at)};
  }

  Deviation deviation;
  replica::NodeOptions options;
  std::optional<replica::NodeShared> shared;
  std::optional<fiber::Event> stop;
  absl::Status ended;
  sim::SimNode node;
};

class DivergenceTrial final {
 public:
  explicit DivergenceTrial(Trial& trial) : trial_(trial), host_(trial) {
    for (uint64_t id = 1; id <= 3; ++id) voters_.emplace_back(host_, id).Start();
    model_.Migrate();
  }

  absl::Status Run() {
    RETURN_IF_ERROR(Write(voters_[0], "pa"));
    while (trial_.NextStep(kDivergences)) {
      RETURN_IF_ERROR(AwaitAgreement());
      const size_t chosen = trial_.Below(3);
      Voter& victim = voters_[chosen];
      Voter& other = voters_[(chosen + 1) % 3];
      if (trial_.OneIn(4)) {
        const std::array victims = {&victim, &voters_[(chosen + 2) % 3]};
        RETURN_IF_ERROR(trial_.OneIn(2) ? DivergeThreeWays(victims, other)
                                        : ReplayDifferentlyTwice(victims, other));
        continue;
      }
      RETURN_IF_ERROR(trial_.OneIn(4) ? RunWithoutCheck(victim, other)
                                      : DivergeAndRepair(victim, other));
    }
    return AwaitAgreement();
  }

 private:
  absl::Status Await(const char* what, const std::function<bool()>& holds) {
    sim::World& world = host_.world();
    for (const sim::VirtualTime limit = world.now() + kAlarmLimit; !holds();
         world.RunFor(Milliseconds(10))) {
      if (world.now() >= limit)
        return absl::DeadlineExceededError(absl::StrCat("waiting for ", what));
    }
    return absl::OkStatus();
  }

  absl::Status Call(Voter& voter,
                    const std::function<absl::Status(Fiber&, replica::Replica&)>& call) {
    RETURN_IF_ERROR(Await("a start", [&] { return voter.group() != nullptr; }));
    return sim::RunOnShard(voter.node, ShardId(0), [&](Fiber& fiber, runtime::Environment&) {
      return call(fiber, *voter.group());
    });
  }

  // The command, and some more after it.
  absl::Status Write(Voter& voter, std::string command) {
    return Call(voter, [&](Fiber& fiber, replica::Replica& group) -> absl::Status {
      for (uint64_t count = 1 + trial_.Below(12); count > 0; --count) {
        ASSIGN_OR_RETURN(const std::string result,
                         group.Propose(fiber, command, fiber.now() + kAlarmLimit));
        trial_.Expect(result == model_.Apply(command), "a command has a wrong result");
        command = DrawTallyCommand(trial_);
      }
      return absl::OkStatus();
    });
  }

  absl::Status AwaitAgreement() {
    const auto agrees = [&](Voter& voter) {
      const replica::ReplicaStatus status = voter.status();
      return status.leader != NodeId(0) && !status.divergence &&
             status.verified == status.last_index &&
             status.last_index == voters_[0].status().last_index;
    };
    RETURN_IF_ERROR(Await("equal members to verify their states",
                          [&] { return std::ranges::all_of(voters_, agrees); }));
    const auto check_rows = [&](Fiber& fiber, replica::Replica& group) -> absl::Status {
      RETURN_IF_ERROR(group.CatchUp(fiber, fiber.now() + kAlarmLimit));
      ASSIGN_OR_RETURN(const Table rows, ReadTable(fiber, *group.Snapshot()));
      trial_.Expect(rows == model_.rows, "a verified member has the wrong rows");
      return absl::OkStatus();
    };
    for (Voter& voter : voters_) RETURN_IF_ERROR(Call(voter, check_rows));
    return absl::OkStatus();
  }

  absl::Status Stop(Voter& voter) {
    voter.stop->Set();
    return Await("a graceful stop",
                 [&] { return voter.node.state() == sim::SimNode::State::kOff; });
  }

  // Afterwards all members must restart their hashes.
  absl::Status RunWithoutCheck(Voter& victim, Voter& other) {
    RETURN_IF_ERROR(Stop(victim));
    const Duration interval = std::exchange(victim.options.divergence_check_interval, Duration(0));
    victim.Start();
    RETURN_IF_ERROR(Write(other, "pb"));
    host_.world().RunFor(3 * interval);
    RETURN_IF_ERROR(Stop(victim));
    victim.options.divergence_check_interval = interval;
    victim.Start();
    return Write(other, "pc");
  }

  absl::Status DivergeAndRepair(Voter& victim, Voter& other) {
    const Deviation deviation{absl::StrCat("pa step ", trial_.step()), trial_.OneIn(3)};
    const bool is_replayed = trial_.OneIn(3);
    if (!is_replayed) victim.deviation = deviation;
    RETURN_IF_ERROR(Write(is_replayed ? victim : other, deviation.command));
    if (is_replayed) {
      const raft::Index applied = victim.status().applied;
      victim.node.Kill();
      victim.deviation = deviation;
      victim.Start();
      RETURN_IF_ERROR(Await("a replay", [&] {
        return !victim.node.running() || victim.status().applied >= applied;
      }));
      if (victim.deviation.index == raft::Index(0)) {
        marks::Reach({"exemption.flushed_before_replay"});
        victim.deviation = {};
        return absl::OkStatus();
      }
      RETURN_IF_ERROR(Await("the refusal of a replay",
                            [&] { return victim.node.state() == sim::SimNode::State::kOff; }));
      if (!replica::IsRefusedReplay(victim.ended)) return victim.ended;
      victim.AcceptReplay(victim.ended);
      victim.Start();
    }
    RETURN_IF_ERROR(AwaitAlarm(victim));
    RETURN_IF_ERROR(Write(other, "pd"));
    RETURN_IF_ERROR(Stop(victim));
    if (trial_.OneIn(2)) CheckBackupIsRefused(victim);
    victim.options.replay.accepted.clear();
    if (trial_.OneIn(2)) {
      victim.Start();
      for (int look = 0; look < 8; ++look, host_.world().RunFor(Milliseconds(100)))
        CheckRefusesClients(victim);
      victim.node.Kill();
    }
    victim.deviation = {};
    RETURN_IF_ERROR(victim.node.disk().RemoveDirectory("shard-0/db"));
    victim.Start();
    return absl::OkStatus();
  }

  // As the manual's repair. The next start replays the log, or gets a snapshot.
  absl::Status DropState(Voter& voter, const Deviation& deviation) {
    RETURN_IF_ERROR(Stop(voter));
    voter.deviation = deviation;
    voter.options.replay.accepted.clear();
    RETURN_IF_ERROR(voter.node.disk().RemoveDirectory("shard-0/outcomes"));
    return voter.node.disk().RemoveDirectory("shard-0/db");
  }

  absl::Status RepairBoth(const std::array<Voter*, 2>& victims) {
    for (Voter* const victim : victims) RETURN_IF_ERROR(DropState(*victim, {}));
    for (Voter* const victim : victims) victim->Start();
    return absl::OkStatus();
  }

  absl::Status AwaitOnlyServing(const char* what, const std::function<bool(Voter&)>& must_serve) {
    return Await(what, [&] {
      return std::ranges::all_of(voters_, [&](Voter& voter) {
        const std::optional<replica::Divergence> alarm = voter.status().divergence;
        return alarm && alarm->is_serving == must_serve(voter);
      });
    });
  }

  // No state has a majority, so clients may see only the leader's.
  absl::Status DivergeThreeWays(const std::array<Voter*, 2>& victims, Voter& other) {
    const std::string command = absl::StrCat("pa step ", trial_.step());
    victims[0]->deviation = {command, /*is_in_result=*/true};
    victims[1]->deviation = {command, /*is_in_result=*/false};
    RETURN_IF_ERROR(Write(other, command));
    RETURN_IF_ERROR(AwaitOnlyServing("only the leader to serve", [](Voter& voter) {
      return voter.status().leader == voter.node.id();
    }));
    return RepairBoth(victims);
  }

  // All have confirmed the entry, so the later majority does not count.
  absl::Status ReplayDifferentlyTwice(const std::array<Voter*, 2>& victims, Voter& other) {
    const Deviation deviation{absl::StrCat("pa step ", trial_.step()), trial_.OneIn(3)};
    RETURN_IF_ERROR(Write(other, deviation.command));
    RETURN_IF_ERROR(AwaitAgreement());
    const raft::Index applied = other.status().applied;
    for (Voter* const victim : victims) RETURN_IF_ERROR(DropState(*victim, deviation));
    for (Voter* const victim : victims) {
      victim->Start();
      RETURN_IF_ERROR(Await("a new state", [&] { return victim->status().applied >= applied; }));
    }
    const auto has_replayed = [](Voter* one) { return one->deviation.index != raft::Index(0); };
    if (std::ranges::all_of(victims, has_replayed)) {
      RETURN_IF_ERROR(AwaitOnlyServing("only the confirmed state to serve",
                                       [&](Voter& voter) { return &voter == &other; }));
      host_.world().RunFor(3 * other.options.divergence_check_interval);
      for (Voter* const victim : victims) CheckRefusesClients(*victim);
    }
    return RepairBoth(victims);
  }

  absl::Status AwaitAlarm(Voter& victim) {
    const auto knows = [&](Voter& voter) {
      const replica::ReplicaStatus status = voter.status();
      const std::optional<replica::Divergence>& alarm = status.divergence;
      const bool is_right = &voter != &victim;
      trial_.Expect(!is_right || !alarm || alarm->is_serving,
                    "a member of the majority stops serving");
      return alarm && alarm->index == victim.deviation.index && alarm->is_serving == is_right &&
             alarm->is_in_majority == is_right &&
             alarm->message.find(victim.deviation.is_in_result ? "results" : "!stray") !=
                 std::string::npos &&
             status.leader != victim.node.id();
    };
    RETURN_IF_ERROR(Await("all members to name the entry that differs",
                          [&] { return std::ranges::all_of(voters_, knows); }));
    trial_.Expect(victim.status().verified < victim.deviation.index,
                  "a wrong state counts as verified");
    CheckRefusesClients(victim);
    // It may have stopped serving for lack of a majority, before it heard that it is outvoted.
    host_.world().RunFor(3 * victim.options.divergence_check_interval);
    return absl::OkStatus();
  }

  void CheckRefusesClients(Voter& victim) {
    const absl::Status answer = Call(victim, [](Fiber& fiber, replica::Replica& group) {
      return group.Query(fiber, "", replica::Consistency::kSerializable, fiber.now() + kAlarmLimit)
          .status();
    });
    trial_.ExpectCode(answer, absl::StatusCode::kUnavailable, "a query of an outvoted member");
  }

  void CheckBackupIsRefused(Voter& victim) {
    const auto open = [&](Fiber& fiber, runtime::Environment& environment) {
      return replica::StoppedMember::Open(fiber, environment, victim.options).status();
    };
    const absl::Status refusal = sim::RunUntilCrash(victim.node, 0, false, open).value();
    if (!trial_.ExpectCode(refusal, absl::StatusCode::kFailedPrecondition,
                           "a backup of an outvoted member"))
      return;
    victim.AcceptReplay(refusal);
    trial_.ExpectOk(sim::RunUntilCrash(victim.node, 0, false, open).value(),
                    "a backup with --accept-replay");
  }

  Trial& trial_;
  TallyModel model_;
  Host host_;
  std::deque<Voter> voters_;
};

}  // namespace

void TryDivergence(Trial& trial) {
  trial.ExpectOk(DivergenceTrial(trial).Run(), "the divergence check");
}

}  // namespace lockstep::replication
