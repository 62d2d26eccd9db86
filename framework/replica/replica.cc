#include "framework/replica/replica.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/limits.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/machine/crash_guard.h"
#include "framework/members/agreement.h"
#include "framework/members/envelope.h"
#include "framework/members/keys.h"
#include "framework/members/upkeep_flag.h"
#include "framework/raft/configuration.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/build_claims.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/dormancy.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/founding.h"
#include "framework/replica/group_build.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/logged_commands.h"
#include "framework/replica/majority_clock.h"
#include "framework/replica/marks.h"
#include "framework/replica/mirror.h"
#include "framework/replica/mutants.h"
#include "framework/replica/premise_observer.h"
#include "framework/replica/promotion_check.h"
#include "framework/replica/proposal_tracker.h"
#include "framework/replica/refusal_notice.h"
#include "framework/replica/refusals.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/state_gap.h"
#include "framework/replica/store_space.h"
#include "framework/replica/version_agreement.h"
#include "framework/replica/well_formed.h"
#include "framework/replica/write_window.h"
#include "framework/runtime/timeline.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// One forward or one batch of proposals; the rest follows at once.
constexpr limits::Tunable<size_t> kDispatchBytesMax{"replica.dispatch_bytes", 1024 * 1024, 1, 512};
// A read whose round failed (no leader, say) tries again after this.
constexpr Duration kReadRetryPause = Milliseconds(20);
// A round that takes longer is counted (as etcd does).
constexpr Duration kSlowRead = Milliseconds(500);

SessionId DrawSession(runtime::Environment& environment) {
  return SessionId(environment.random.Draw("session.id"));
}

// Turns the number of a round into the id that the leader sees, and back. Rounds count from 1 in
// every process, and a leader may answer a round of the process before this one with an index that
// is too old by now. `random_seed` is drawn at each start.
raft::ReadId Masked(raft::ReadId id, const raft::Options& options) {
  if (mutant::Enabled(mutant::kM427ReadIdsRepeat)) return id;
  return raft::ReadId(id.value() ^ options.random_seed);
}

// A replica's network is that between peers, which may use TLS with this member's certificate.
// A scheme in the address overrides that (framework/members/peer_address.h).
class UnencryptedDialer final : public runtime::Network {
 public:
  explicit UnencryptedDialer(runtime::Network& peers) : peers_(peers) {}
  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    return peers_.Dial(fiber, "http://" + address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(const runtime::Address&) override {
    return absl::UnimplementedError("a leader's duty can dial, but cannot listen");
  }

 private:
  runtime::Network& peers_;
};

runtime::Environment WithNetwork(const runtime::Environment& given, runtime::Network& network) {
  return {given.node, given.shard,   given.scheduler, given.clock,        given.random, network,
          given.disk, given.offload, given.mailbox,   given.fault_points, given.trace};
}

// A replica that is held, or that refuses the group's state, would let a call time out.
absl::Status CheckApplies(const EntryHold& hold, const BuildCheck& builds) {
  RETURN_IF_ERROR(hold.CheckNotHeld());
  return builds.CheckTakesState();
}

}  // namespace

class Replica::DutyContext final : public machine::LeaderContext, public machine::CrashGuard {
 public:
  DutyContext(Replica& replica, raft::Term term) : replica_(replica), term_(term) {}
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override {
    // Clients cannot renew anything here, so a duty must see an outage and expire nothing.
    if (replica_.options_.gives_way && replica_.options_.gives_way()) {
      constexpr Duration kRefusalPause = Milliseconds(100);  // a duty may retry at once
      fiber.SleepFor(kRefusalPause);
      return absl::UnavailableError("this node gives way to a second cluster");
    }
    return replica_.Propose(fiber, std::move(command), deadline, machine::Purpose::kUpkeep);
  }
  bool IsTimeAhead() override { return replica_.ReadTime().is_ahead(); }
  runtime::Environment& environment() override { return environment_; }
  uint64_t term() const override { return term_.value(); }
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline) override {
    // A duty catches up before it acts on the world, and the newest state may be a rival's.
    while (replica_.options_.looks_for_rivals && replica_.options_.looks_for_rivals()) {
      constexpr Duration kLookPause = Milliseconds(20);
      if (fiber.now() >= deadline)
        return absl::DeadlineExceededError("this node is looking for other clusters");
      fiber.SleepUntil(std::min(deadline, fiber.now() + kLookPause));
    }
    return replica_.CatchUp(fiber, deadline);
  }
  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override {
    // A duty acts on the world by what it reads, and the rival may have done or cancelled that.
    if (replica_.options_.gives_way && replica_.options_.gives_way())
      return absl::UnavailableError("this node gives way to a second cluster");
    RETURN_IF_ERROR(replica_.CheckReadable());
    return replica_.Snapshot();
  }
  uint64_t applied_index() const override { return replica_.applier_->applied().index.value(); }
  bool AwaitApplied(Fiber& fiber, uint64_t index, MonoTime deadline) override {
    return replica_.AwaitApplied(fiber, raft::Index(index), deadline);
  }
  absl::Status Guard(Fiber& fiber, const machine::Step& step,
                     absl::FunctionRef<void()> handler) override {
    return replica_.hold_->queries().RunDutyStep(fiber, step, handler);
  }

 private:
  Replica& replica_;
  const raft::Term term_;
  UnencryptedDialer network_{replica_.environment_.network};
  runtime::Environment environment_ = WithNetwork(replica_.environment_, network_);
};

Replica::Replica(Parts parts, const ReplicaOptions& options)
    : environment_(parts.environment),
      log_(parts.log),
      store_(parts.store),
      snapshots_(parts.snapshots),
      peers_(parts.peers),
      observer_(parts.observer),
      options_(options),
      group_store_(parts.store.Group(options.group)),
      machine_(std::move(parts.machine)),
      proposals_(DrawSession(parts.environment), parts.environment.node, options.proposals,
                 [this] { return backlog_->IsFull(); }),
      majority_clock_(std::make_unique<MajorityClock>()),
      reconfiguration_(parts.environment.node, options_.raft, options.ids),
      counts_{.commit_times = base::Histogram(base::kDiskScale)} {
  tracker_ = std::make_unique<ProposalTracker>(environment_.clock, options_.group);
  proposals_.set_tracker(tracker_.get());
  window_ = std::make_unique<WriteWindow>(
      options.proposals, dynamic_cast<WindowObserver*>(PremisesOf(observer_, options.group)));
  machine_->SetTrace(environment_.trace);
  const bool records = parts.journal != nullptr && parts.journal->records_outcomes();
  replay_ = std::make_unique<ReplayCheck>(ReplayCheck::Parts{options_.group, *machine_,
                                                             options_.replay, environment_.trace,
                                                             records ? parts.journal : nullptr});
  alarm_ = std::make_unique<DivergenceAlarm>(*this, *replay_, parts.journal);
  dormancy_ = std::make_unique<Dormancy>(*this);
  if (options_.log_bytes_retained == 0) options_.log_bytes_retained = limits::kLogBytesRetained;
  CHECK(options_.is_hosted || ids().are_node_ids());
  options_.raft.self = ids().ReplicaAt(environment_.node);
  options_.raft.precedence_seed = base::Mix64(options_.group.value());
  options_.raft.random_seed = environment_.random.Draw("raft.election");
  const uint32_t version =
      std::min(options.initial_machine_version, machine_->HighestMachineVersion());
  if (version > machine::kFirstMachineVersion)
    proposals_.set_registration(EncodeMachineVersion(version));
}

Replica::~Replica() { log_.Unregister(options_.group); }

absl::StatusOr<std::unique_ptr<Replica>> Replica::Open(Fiber& fiber, Parts parts,
                                                       const ReplicaOptions& options,
                                                       RecoveredGroup* recovered) {
  OutcomeJournal* const journal = parts.journal;
  auto replica = std::unique_ptr<Replica>(new Replica(std::move(parts), options));
  raft::InitialState initial;
  if (recovered != nullptr) {
    initial.hard_state = recovered->hard_state;
    initial.snapshot = std::move(recovered->snapshot);
    initial.entries = std::move(recovered->entries);
  }
  if (initial.snapshot.index == raft::Index(0)) initial.snapshot.configuration = options.bootstrap;
  replica->applier_ = std::make_unique<Applier>(
      Applier::Parts{
          options.group, *replica->group_store_, *replica->machine_, replica->snapshots_, *replica,
          replica->environment_.fault_points, replica->observer_,
          replica->options_.protocol_version_max, &replica->store_, &replica->environment_.clock,
          replica->options_.slow_apply, options.has_segments ? &replica->store_ : nullptr,
          options.hashes_state, options.skip_entries,
          options.replay.is_guarded ? replica->replay_.get() : nullptr, &replica->store_},
      options.bootstrap, options.members);
  replica->versions_ = std::make_unique<VersionAgreement>(
      *replica, replica->options_, replica->environment_, replica->peers_, *replica->applier_);
  RETURN_IF_ERROR(replica->Recover(fiber, initial));
  replica->founding_ = std::make_unique<Founding>(*replica, replica->options_, *replica->versions_,
                                                  *replica->applier_);
  RETURN_IF_ERROR(replica->founding_->Load(fiber));
  const raft::Index confirmed = replica->replay_->Start(initial.applied, initial.entries);
  initial.now_ns = replica->environment_.clock.Monotonic().ns;
  replica->raft_ = std::make_unique<raft::Raft>(replica->options_.raft, std::move(initial));
  replica->hold_ = std::make_unique<EntryHold>(*replica, *replica->applier_->skips_, journal);
  replica->applier_->hold_ = replica->hold_.get();
  replica->hold_->Open(fiber);
  replica->effects_ = std::make_unique<EffectRunner>(EffectRunner::Parts{
      options.group, *replica->raft_, replica->log_, *replica->hold_, *replica->applier_, *replica,
      replica->observer_, replica->tracker_.get()});
  replica->backlog_ = std::make_unique<LogBacklog>(
      LogBacklog::Parts{options.group, replica->environment_.fault_points, *replica->raft_,
                        *replica->applier_, replica->log_, replica->store_, *replica->group_store_,
                        replica->snapshots_},
      replica->options_.log_bytes_retained, options.raft.unapplied_max);
  replica->OpenLeaderCalls();
  if (options.keeps_removed) replica->reconfiguration_.KeepRemoved();
  replica->log_.Register(options.group, *replica->effects_);
  if (replica->observer_ != nullptr) {
    replica->observer_->OnIds(options.group, options.ids);
    replica->observer_->OnStarted(options.group, *replica->raft_);
  }
  if (PremiseObserver* const premises = PremisesOf(replica->observer_, options.group)) {
    premises->OnOpened(*replica->raft_, replica->options_.raft, replica->environment_.clock,
                       replica->stamping_ != nullptr);
  }
  if (options.hashes_state) replica->alarm_->Arm(*replica->applier_->hashes(), confirmed);
  replica->alarm_->RecallConflicts();
  return replica;
}

absl::Status Replica::Recover(Fiber& fiber, raft::InitialState& initial) {
  // The applier clears a state that the log does not continue, so a refusal has to come first.
  RETURN_IF_ERROR(CheckGapCanBeFilled(
      fiber, {options_.group, id(), initial.snapshot, initial.entries}, *group_store_, snapshots_));
  RETURN_IF_ERROR(applier_->Recover(fiber, initial.snapshot));
  if (agreed_version() > options_.protocol_version_max) {
    return TooOldFor(agreed_version(), options_.protocol_version_max);
  }
  RETURN_IF_ERROR(CheckLoggedCommands(*machine_, agreed_version(), initial.entries));
  RETURN_IF_ERROR(CheckState(initial));
  initial.applied = applier_->applied().index;
  initial.configuration = applier_->applied().configuration;
  if (initial.applied < initial.snapshot.index) {
    initial.configuration = initial.snapshot.configuration;
    // Planted bug M95: what the log continues is believed to be there.
    if (mutant::Enabled(mutant::kM95LostStateTakenForApplied)) {
      applier_->PretendApplied(initial.snapshot);
      initial.applied = initial.snapshot.index;
    }
  }
  environment_.trace.Emit(runtime::TraceLevel::kInfo, "replica.recovered",
                          {{"group", options_.group.value()},
                           {"applied", initial.applied.value()},
                           {"log_start", initial.snapshot.index.value()},
                           {"log_end", (initial.snapshot.index + initial.entries.size()).value()},
                           {"abstains", int{initial.hard_state.abstains}},
                           {"sessions", static_cast<uint64_t>(applier_->sessions().size())}});
  return absl::OkStatus();
}

// Whether state and log fit together; an older log than the state is begun anew behind the state.
absl::Status Replica::CheckState(raft::InitialState& initial) {
  const raft::SnapshotMeta& applied = applier_->applied();
  const std::string group = absl::StrCat("group ", options_.group.value());
  if (applied.index < initial.snapshot.index) {
    RETURN_IF_ERROR(CheckVotersFillGap({options_.group, id(), initial.snapshot, initial.entries},
                                       applied.index));
    const auto is_self = [this](ReplicaId voter) { return voter == id(); };
    // A replica that has moved away has discarded its state. Only row segments record that.
    const bool has_moved_away =
        options_.newest_placement && applied.index == raft::Index(0) &&
        std::ranges::none_of(initial.snapshot.configuration.voters, is_self);
    if (applier_->was_emptied() || has_moved_away) return absl::OkStatus();
    environment_.trace.Emit(runtime::TraceLevel::kError, "replica.state_lost",
                            {{"group", options_.group.value()},
                             {"log_start", initial.snapshot.index.value()},
                             {"advice",
                              "nothing to do: it is fetched from the leader; until then "
                              "this node votes and answers no read"}});
    return absl::OkStatus();
  }
  const raft::Index last = initial.snapshot.index + initial.entries.size();
  const bool fits =
      applied.index <= last &&
      (applied.index == initial.snapshot.index ||
       initial.entries[applied.index - initial.snapshot.index - 1].term == applied.term);
  if (fits) return absl::OkStatus();
  if (!initial.hard_state.abstains) {
    return absl::DataLossError(absl::StrCat(group, ": the state has ", applied.index.value(),
                                            " entries, the log ends at ", last.value()));
  }
  initial.snapshot = applied;
  initial.entries.clear();
  if (applied.index < last) {
    // A compaction would keep the entries behind it, which a later leader replaced. Write 0 comes
    // before all of Raft's, so its acknowledgement changes nothing.
    log_.Append(options_.group, {raft::WriteId(0), applied, {}, {}});
  } else {
    log_.Compact(options_.group, applied);
  }
  return absl::OkStatus();
}

bool Replica::AwaitsState() const { return applier_->applied().index < raft_->snapshot().index; }

std::unique_ptr<machine::StoreView> Replica::Snapshot() {
  const bool is_mirrored = options_.mirror != nullptr && CheckReadable().ok();
  return is_mirrored ? options_.mirror->Snapshot(options_.group) : group_store_->Snapshot();
}

absl::Status Replica::CheckReadable() const {
  if (options_.mirror != nullptr) {
    return options_.mirror->PositionOf(options_.group).applied > raft::Index(0)
               ? absl::OkStatus()
               : absl::UnavailableError("the standby has no rows of this group yet");
  }
  if (is_dormant()) return absl::UnavailableError("the group has moved to other nodes");
  if (AwaitsState()) {
    return absl::UnavailableError("the state of this node is being fetched from the leader");
  }
  return alarm_->CheckServing();
}

absl::Status Replica::Run(Fiber& fiber) {
  fiber::Scope scope(environment_.scheduler);
  absl::Status failure;
  fiber::Event failed;
  replay_->set_on_refusal([&] {
    alarm_->OnReplayRefused(applier_->applied().index + 1);
    waiters_.role.WakeAll();
    failed.Set();
  });
  const absl::Cleanup forget = [this] { replay_->set_on_refusal(nullptr); };
  scope.Spawn("replica.apply", [&](Fiber& applying) {
    failure = applier_->Run(applying);
    while (alarm_->GiveUpState(failure)) failure = applier_->Run(applying);
    failed.Set();
  });
  scope.Spawn("replica.dispatch", [this](Fiber& dispatching) {
    for (;;) {
      proposals_.work().Wait(dispatching);
      // Whoever else is ready may have a proposal, too: one batch for all of them.
      dispatching.Yield();
      Dispatch();
    }
  });
  scope.Spawn("replica.read", [this](Fiber& reading) {
    for (;;) {
      if (reads_.last_failed()) {
        // No leader, most likely: until there is one, or for a little while.
        waiters_.leader.Wait(reading, reading.now() + kReadRetryPause);
      }
      reads_.AwaitWork(reading);
      reading.Yield();
      StartReadRound();
    }
  });
  scope.Spawn("replica.duty", [this](Fiber& managing) { ManageDuty(managing); });
  if (founding_->is_pending())
    scope.Spawn("replica.found", [this](Fiber& own) { founding_->Run(own); });
  if (calls_ != nullptr) scope.Spawn("replica.ask", [this](Fiber& asking) { calls_->Run(asking); });
  if (stamping_ != nullptr) {
    scope.Spawn("replica.stamp", [this](Fiber& stamping) { stamping_->Run(stamping); });
    scope.Spawn("replica.await_stamps", [this](Fiber& probing) { AwaitStamps(probing); });
  }
  if (options_.newest_members) {
    scope.Spawn("replica.members", [this](Fiber& confirming) { ConfirmWanted(confirming); });
  }
  failed.Wait(fiber);
  if (replay_->refusal().ok()) return failure;
  // The others go on after a refused build. A notice would end those of them that lag and have it.
  if (!IsRefusalOfBuild(std::string(replay_->refusal().message())))
    SendRefusalNotices(fiber, *this, replay_->outcomes(), peers_);
  return replay_->refusal();
}

void Replica::RecordStop() { replay_->Stop(); }

void Replica::Step(raft::Effects effects) {
  hold_->FollowLog();
  effects_->Run(std::move(effects));
  if (backlog_->HasGrownFast()) peers_.OnLogGrown();
  if (!is_asleep_ || raft_->quiesced()) return;
  is_asleep_ = false;
  peers_.OnAwake(options_.group);
}

raft::Raft& Replica::Core() {
  // Read here and not taken from the scheduler: an instant that has passed would shorten promises.
  const bool is_untold = raft_->quiesced() && mutant::Enabled(mutant::kM213WokenUntoldOfTime);
  if (options_.raft.lease_ns > 0 && !is_untold) {
    raft_->SetTime(environment_.clock.Monotonic().ns);
  }
  return *raft_;
}

void Replica::StartReadRound() {
  const std::optional<raft::ReadId> id = reads_.StartRound(environment_.clock.Monotonic());
  if (!id) return;
  if (environment_.fault_points.Fire("replica.read_round_fails")) {
    reads_.OnFailed(*id);
  } else {
    const raft::ReadId masked = Masked(*id, options_.raft);
    if (auto* const premises = PremisesOf(observer_, options_.group)) premises->OnReadRound(masked);
    Step(Core().Read(masked));
  }
}

absl::StatusOr<std::string> Replica::Propose(Fiber& fiber, std::string command, MonoTime deadline,
                                             machine::Purpose purpose) {
  return ProposeAs(fiber, EnvelopeKind::kCommand, std::move(command), deadline, purpose);
}

absl::StatusOr<std::string> Replica::ProposeKeyed(Fiber& fiber, std::string keyed,
                                                  MonoTime deadline) {
  RETURN_IF_ERROR(CheckApplies(*hold_, alarm_->builds()));
  const absl::Status agreed = EnsureAgreed(fiber, wire::kKeyedCommandsVersion, deadline);
  if (absl::IsFailedPrecondition(agreed)) {
    return absl::UnavailableError(absl::StrCat("idempotency keys need protocol version ",
                                               wire::kKeyedCommandsVersion,
                                               " on all members: ", agreed.message()));
  }
  RETURN_IF_ERROR(agreed);
  ASSIGN_OR_RETURN(std::string result, ProposeAs(fiber, EnvelopeKind::kKeyed, std::move(keyed),
                                                 deadline, machine::Purpose::kRequest));
  return DecodeKeyedResult(std::move(result));
}

absl::StatusOr<std::string> Replica::ProposeAs(Fiber& fiber, EnvelopeKind kind, std::string command,
                                               MonoTime deadline, machine::Purpose purpose) {
  if (options_.mirror != nullptr) {
    constexpr Duration kRefusalPause = Milliseconds(100);  // upkeep may retry at once
    fiber.SleepUntil(std::min(deadline, fiber.now() + kRefusalPause));
    return StandbyError();
  }
  const bool is_upkeep = purpose != machine::Purpose::kRequest;
  if (log_.out_of_space()) return absl::ResourceExhaustedError(kDiskIsFull);
  if (!is_upkeep && environment_.fault_points.Fire("replica.too_many_proposals")) {
    return absl::ResourceExhaustedError("too many requests are pending");
  }
  RETURN_IF_ERROR(alarm_->CheckServing());
  RETURN_IF_ERROR(CheckApplies(*hold_, alarm_->builds()));
  RETURN_IF_ERROR(AwaitFounding(fiber, deadline));
  if (const auto inner = MachineCommand(kind, command)) {
    RETURN_IF_ERROR(versions_->CheckVersionOf(fiber, *inner, deadline));
  }
  RETURN_IF_ERROR(versions_->AgreeOnSize(fiber, command.size(), deadline));
  if (is_upkeep && kind == EnvelopeKind::kCommand && agreed_version() >= kUpkeepFlagVersion)
    kind = kUpkeepCommand;
  Proposals::Predictor predict;
  if (purpose == machine::Purpose::kUrgent) {
    predict = [this](const Envelope& request) -> std::optional<std::string> {
      if (!CheckReadable().ok()) return std::nullopt;
      return applier_->Predict(
          request, raft_->commit(),
          [this](raft::Index index) -> const raft::Entry& { return raft_->EntryAt(index); });
    };
  }
  const auto propose = [&]() -> absl::StatusOr<std::string> {
    // Again, because the write may have waited for seconds.
    if (log_.out_of_space()) return absl::ResourceExhaustedError(kDiskIsFull);
    RETURN_IF_ERROR(alarm_->CheckServing());
    WakeUp();
    return proposals_.Propose(fiber, std::move(command), deadline, purpose, kind, predict);
  };
  absl::StatusOr<std::string> result =
      is_upkeep ? propose() : window_->Run(fiber, command.size(), deadline, propose);
  // (What is refused has not failed: it never began.)
  const bool has_failed = !result.ok() && !absl::IsResourceExhausted(result.status());
  counts_.failed_proposals += has_failed ? 1 : 0;
  if (result.ok()) RETURN_IF_ERROR(CheckWasApplied(*result, proposals_.session()));
  return result;
}

absl::Status Replica::CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness) {
  // GroupClient refuses clients' linearizable reads. This lets them log in (giving_way.h).
  if (options_.mirror != nullptr) return CheckReadable();
  RETURN_IF_ERROR(CheckApplies(*hold_, alarm_->builds()));
  PremiseObserver* const premises = PremisesOf(observer_, options_.group);
  const PremiseObserver::Begin begin = BeginRequest(premises);
  std::optional<raft::Index> index;
  if (max_staleness > Duration(0)) {
    index = reads_.ConfirmedWithin(environment_.clock.Monotonic(), max_staleness);
  }
  if (!index) {
    const runtime::StageTimer confirming(fiber, runtime::Stage::kReadIndex, options_.group);
    index = reads_.Await(fiber, deadline);
  }
  if (!index || !AwaitApplied(fiber, *index, deadline)) {
    return absl::DeadlineExceededError("no leader confirmed the read in time");
  }
  RETURN_IF_ERROR(founding_->BeforeRead(fiber, deadline));
  if (premises != nullptr && max_staleness <= Duration(0)) {
    premises->OnCaughtUp(begin, applier_->applied().index);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Replica::Query(Fiber& fiber, std::string_view request,
                                           Consistency consistency, MonoTime deadline) {
  if (consistency == Consistency::kLinearizable) RETURN_IF_ERROR(CatchUp(fiber, deadline));
  RETURN_IF_ERROR(CheckReadable());
  const auto view = group_store_->Snapshot();
  const auto run = [&] {
    if (options_.mirror == nullptr) return hold_->queries().Run(fiber, request, *view);
    return options_.mirror->Query(fiber, options_.group, request, deadline);
  };
  // Also when this fiber is unwound.
  struct Open {
    uint64_t& count;
    ~Open() { --count; }
  } const open{++counts_.open_queries};
  const MonoTime begun = environment_.clock.Monotonic();
  MonoTime ended = kNoDeadline;
  const absl::Cleanup note_stage = [&] {
    if (fiber.timeline() == nullptr) return;
    if (ended == kNoDeadline) ended = environment_.clock.Monotonic();
    fiber.timeline()->Add({runtime::Stage::kQuery, begun, ended, options_.group});
  };
  absl::StatusOr<std::string> answer;
  if (const auto thrown = ExceptionOf([&] { answer = run(); })) {
    environment_.trace.Emit(runtime::TraceLevel::kWarning, "replica.query_threw",
                            {{"group", options_.group.value()}, {"error", *thrown}});
    return absl::InternalError("Query threw " + *thrown);
  }
  ended = environment_.clock.Monotonic();
  if (answer.ok()) machine_->NoteTime(request, *answer, ended - begun);
  return answer;
}

bool Replica::AwaitApplied(Fiber& fiber, raft::Index index, MonoTime deadline) {
  if (options_.mirror != nullptr)
    return options_.mirror->AwaitApplied(fiber, options_.group, index, deadline);
  if (applier_->applied().index >= index) return true;
  const runtime::StageTimer applying(fiber, runtime::Stage::kCatchUp, options_.group);
  while (applier_->applied().index < index) {
    if (!waiters_.applied.Wait(fiber, deadline)) return false;
  }
  return true;
}

bool Replica::AwaitLeader(Fiber& fiber, MonoTime deadline) {
  while (raft_->leader() == NodeId(0)) {
    if (!waiters_.leader.Wait(fiber, deadline)) return false;
  }
  return true;
}

void Replica::Dispatch() {
  while (proposals_.has_unsent()) {
    const NodeId leader = this->leader();
    // Without a leader requests wait; OnEvent sends them when there is one.
    if (leader == NodeId(0)) return;
    Unsent unsent = proposals_.TakeUnsent(environment_.scheduler.now(), kDispatchBytesMax());
    if (unsent.items.empty()) return;
    wire::Forward forward{options_.group, proposals_.session(), proposals_.acked_below(),
                          std::move(unsent.items), unsent.is_upkeep};
    forward.session_term = session_term_.Of(forward.session, raft_->term());
    if (leader == environment_.node) {
      ReceiveForward(leader, std::move(forward));
    } else {
      tracker_->OnForward(forward.items);
      peers_.SendForward(leader, std::move(forward));
    }
  }
}

namespace {

std::vector<RequestNumber> NumbersOf(const std::vector<wire::ForwardItem>& items) {
  std::vector<RequestNumber> numbers;
  numbers.reserve(items.size());
  for (const wire::ForwardItem& item : items) numbers.push_back(item.number);
  return numbers;
}

bool ConcludesDecision(const raft::Payload& payload) {
  const std::optional<EntryDecision> decision = DecisionIn(payload);
  return decision && (decision->verb == EntryDecision::Verb::kAbort ||
                      decision->verb == EntryDecision::Verb::kSkip);
}

// Whether a follower with a full log takes this append, because only a later entry can end its
// hold. A leader that is held too has at most `bytes_max` before that entry. One that has got past
// the hold may have gigabytes, and sends a snapshot once it has cut its log.
bool MayLeadOutOfHold(const raft::AppendRequest& append, EntryHold& hold, const raft::Raft& log,
                      uint64_t bytes_max) {
  if (!hold.held()) return false;
  const HeldEntry held = *hold.held();
  const raft::Index prepared_at = hold.ViewOf(held.entry).prepared_at;
  if (!held.cause.empty() && prepared_at == raft::Index(0)) return false;
  const bool is_taken =
      log.log_bytes_behind(std::max(prepared_at, held.entry.index)) < bytes_max ||
      std::ranges::any_of(append.entries, ConcludesDecision, &raft::Entry::payload);
  marks::Sometimes(is_taken, {"hold.full_log_takes_entries"});
  return is_taken;
}

}  // namespace

raft::ProposeRefusal Replica::AppendRequests(wire::Forward forward, std::optional<int64_t> stamp) {
  std::vector<wire::ForwardItem>& items = forward.items;
  std::erase_if(items, [&](const wire::ForwardItem& item) {
    // Once in the log, a malformed request would abort every member.
    return !IsWellFormedRequest(*item.payload) || !hold_->MayAppend(item.payload) ||
           (!versions_->MayPropose(item.payload) && !founding_->Covers(item.payload)) ||
           ReopensClosedSession(item.payload, forward.session_term, applier_->sessions(),
                                applier_->loaded_term(), *raft_);
  });
  if (items.empty()) return raft::ProposeRefusal::kNone;
  const bool leads = raft_->role() == raft::Role::kLeader;
  // The applier waits for a claim or a decision, so nothing else would shorten the log.
  const auto is_awaited = [this](const wire::ForwardItem& item) {
    return HasBuildClaimCommand(item.payload) || (hold_->held() && ConcludesDecision(item.payload));
  };
  if (leads && !backlog_->MayAppend(forward.is_upkeep) && std::ranges::none_of(items, is_awaited))
    return raft::ProposeRefusal::kTooMuchUncommitted;
  if (stamping_ != nullptr && !stamp) {
    return leads ? raft::ProposeRefusal::kTooMuchUncommitted : raft::ProposeRefusal::kNotLeader;
  }
  std::vector<raft::Proposal> proposals;
  proposals.reserve(items.size());
  const bool is_upkeep = forward.is_upkeep && !mutant::Enabled(mutant::kM482UpkeepCrowdedOut);
  for (wire::ForwardItem& item : items) {
    raft::Payload seen = WithWhatIsSeen(item.payload, *raft_, environment_.node, options_.raft,
                                        options_.group, environment_.trace);
    if (alarm_->check() != nullptr && seen != item.payload)
      seen = WithoutDivergedPromotion(seen, *alarm_->check());
    proposals.push_back({std::move(seen), stamp ? (*stamp)++ : 0, is_upkeep});
  }
  if (leads && !stamp) SetEntryTimes(proposals);
  // Stamping has all that shared a draw replicated at once.
  raft::Effects effects =
      stamp ? Core().Append(std::move(proposals)) : Core().Propose(std::move(proposals));
  const raft::ProposeRefusal refusal = effects.proposed.refusal;
  if (refusal == raft::ProposeRefusal::kNone) appended_.Add(forward.session, NumbersOf(items));
  Step(std::move(effects));
  return refusal;
}

void Replica::ReceiveForward(NodeId from, wire::Forward forward) {
  if (stamping_ != nullptr && raft_->role() == raft::Role::kLeader) {
    return stamping_->Accept(from, std::move(forward));
  }
  TakeForward(from, std::move(forward), std::nullopt);
}

void Replica::TakeForward(NodeId from, wire::Forward forward, std::optional<int64_t> stamp) {
  const bool is_own = from == environment_.node;
  const size_t count = forward.items.size();
  appended_.DropKnown(forward.session, forward.items);
  marks::Sometimes(!is_own && forward.items.size() < count, kMarkCopyNotAppended);
  std::vector<RequestNumber> numbers = NumbersOf(forward.items);
  raft::ProposeRefusal refusal = raft::ProposeRefusal::kNone;
  const SessionId session = forward.session;
  const bool overloaded =
      !is_own && (log_.out_of_space() || environment_.fault_points.Fire("replica.forward_refused"));
  if (!overloaded) {
    refusal = AppendRequests(std::move(forward), stamp);
    if (refusal == raft::ProposeRefusal::kNone) return;
  }
  if (is_own) {
    // Another refusal (a transfer) passes: what is overdue is sent again.
    if (session != proposals_.session()) return;
    return proposals_.OnRefused(numbers, refusal == raft::ProposeRefusal::kTooMuchUncommitted,
                                environment_.scheduler.now());
  }
  wire::ForwardRefusal reason = wire::ForwardRefusal::kOverloaded;
  if (refusal == raft::ProposeRefusal::kNotLeader) reason = wire::ForwardRefusal::kNotLeader;
  if (refusal == raft::ProposeRefusal::kTransferring) reason = wire::ForwardRefusal::kTransferring;
  peers_.SendForwardRefused(from, {options_.group, session, std::move(numbers), reason, leader()});
}

void Replica::ReceiveForwardRefused(const wire::ForwardRefused& refused) {
  if (refused.session != proposals_.session()) return;
  environment_.trace.Emit(
      runtime::TraceLevel::kDebug, "replica.forward_refused",
      {{"group", options_.group.value()}, {"reason", static_cast<int>(refused.reason)}});
  // When the leader is someone else by now, OnEvent resends; otherwise the requests become overdue.
  proposals_.OnRefused(refused.numbers, refused.reason == wire::ForwardRefusal::kOverloaded,
                       environment_.scheduler.now());
}

void Replica::Receive(raft::Message message) {
  if (is_dormant() || is_sealed_ || !alarm_->Admits(message)) return;
  if (const auto* snapshot = std::get_if<raft::InstallSnapshot>(&message.body);
      snapshot != nullptr && !alarm_->TakesSnapshot(message, snapshot->meta.index))
    return;
  if (observer_ != nullptr) observer_->OnReceive(options_.group, message);
  // As a network that is too slow: the leader's window stays closed until it is sent again.
  if (backlog_->MustHoldOff(message) && !alarm_->builds().IsStalled() &&
      !MayLeadOutOfHold(std::get<raft::AppendRequest>(message.body), *hold_, *raft_,
                        backlog_->bytes_max())) {
    return alarm_->builds().OnAppendHeldOff();
  }
  // Planted bug M143: whoever sends heartbeats is believed to know the newest commit index.
  if (mutant::Enabled(mutant::kM143StalenessFromHeartbeat) &&
      std::holds_alternative<raft::Heartbeat>(message.body)) {
    reads_.Pretend(environment_.clock.Monotonic(), raft_->commit());
  }
  const bool is_reply = std::holds_alternative<raft::AppendReply>(message.body);
  Step(Core().Step(std::move(message)));
  if (is_reply) waiters_.reply.WakeAll();
}

std::optional<raft::PeerStatus> Replica::Peer(NodeId id) const {
  for (raft::PeerStatus& peer : raft_->Peers()) {
    peer.id = ids().NodeOf(peer.id);
    if (peer.id == id) return peer;
  }
  return std::nullopt;
}

void Replica::SendFromLog(NodeId to, raft::AppendRequest request) {
  raft::Message message{id(), ids().ReplicaAt(to), raft_->term(), std::move(request)};
  hold_->LimitCommit(message);
  if (observer_ != nullptr) observer_->OnSend(options_.group, message);
  peers_.Send(options_.group, std::move(message));
}

void Replica::SnapshotSent(NodeId to, raft::Index index, bool ok) {
  Step(Core().SnapshotSent(ids().ReplicaAt(to), index, ok));
}

void Replica::PeerSilent(NodeId peer) {
  if (raft_->quiesced()) Step(Core().PeerSilent(ids().ReplicaAt(peer)));
}

void Replica::WakeUp() {
  if (raft_->quiesced()) Step(Core().Wake());
}

void Replica::PeerUnreachable(NodeId peer) { Step(Core().Unreachable(ids().ReplicaAt(peer))); }

void Replica::PeerConnectionLost(NodeId peer) {
  if (peer == leader()) Step(Core().LostLeader(raft_->leader()));
}

// A follower may have space.
void Replica::LeaveIfFull() {
  if (!log_.out_of_space()) {
    full_ticks_ = 0;
    return;
  }
  // Again and again: whoever was asked may be full, too, or may not have caught up in time.
  if (full_ticks_++ % (2 * options_.raft.election_ticks) == 0) GiveUpLeadership();
}

void Replica::Tick(uint64_t number) {
  if (is_dormant() || alarm_->has_conflict() || options_.mirror != nullptr) return;
  if (versions_->AllowsShortcuts()) raft_->EnableShortcuts();
  Step(Core().Tick(number));
  // Gives it a time to continue from if the voters' clocks part.
  if (stamping_ == nullptr && number % options_.raft.election_ticks == 0) ReadMajorityClock();
  LeaveIfFull();
  // Older members cannot tell a held leader that they have applied its entry.
  if (hold_->held() && agreed_version() < kEntryDecisionVersion &&
      number % (4 * options_.raft.election_ticks) == 0) {
    GiveUpLeadership();
  }
  ApproachWanted();
  const bool leads = raft_->leader() == id();
  // Our own log does not lose what it took; only refused proposals are overdue for long.
  proposals_.ResendOverdue(environment_.scheduler.now(),
                           (leads ? 4 : 1) * options_.resend_interval);
}

bool Replica::FallAsleep() {
  is_asleep_ = is_dormant() ||
               (raft_->quiesced() && proposals_.pending_count() == 0 && !log_.out_of_space());
  return is_asleep_;
}

void Replica::ManageDuty(Fiber& fiber) {
  const auto may_lead = [this] {
    return raft_->role() == raft::Role::kLeader && alarm_->IsServing() && !hold_->held();
  };
  for (;;) {
    while (!may_lead()) waiters_.role.Wait(fiber);
    const raft::Term term = raft_->term();
    DutyContext context(*this, term);
    fiber::Scope duty(environment_.scheduler);
    // The machine's memory may have half an entry, and a leader gets no snapshot.
    if (!raft_->state_lost() || !alarm_->malformed_rows()) {
      duty.Spawn("replica.leader_duty",
                 [&](Fiber& leading) { machine_->RunLeaderDuty(leading, context); });
    }
    if (options_.office != nullptr) {
      duty.Spawn("replica.office",
                 [this](Fiber& holding) { options_.office->Hold(holding, *this); });
    }
    while (may_lead() && raft_->term() == term) waiters_.role.Wait(fiber);
  }
}

HeldBytes Replica::held() const {
  const ProposalLimits& proposals = proposals_.limits();
  return {raft_->log_bytes(),  backlog_->bytes_max(),      proposals_.request_bytes(),
          proposals.bytes_max, proposals_.request_count(), proposals.count_max};
}

absl::Status Replica::CompactLog(Fiber& fiber, LogPressure pressure, bool is_shard_due) {
  if (is_dormant() && !alarm_->has_conflict()) return dormancy_->DiscardStateIfDue(fiber);
  ASSIGN_OR_RETURN(const bool wants_flush, backlog_->Compact(fiber, pressure, is_shard_due));
  proposals_.OnLogCut();
  // No flush can shorten a log that is held at its start.
  if (hold_->held() && raft_->snapshot().index >= raft_->applied()) return absl::OkStatus();
  return wants_flush ? StartFlushIfThereIsSpace(store_) : absl::OkStatus();
}

// ---- Versions, divergence and placement

absl::Status Replica::ProposeAgreement(Fiber& fiber, std::string command, MonoTime deadline) {
  // A claim is for the entries before a held one, and its proposer needs no answer.
  const bool is_claim = command.size() == kBuildClaimBytes && BuildNamedBy(command).has_value();
  if (!is_claim) RETURN_IF_ERROR(CheckApplies(*hold_, alarm_->builds()));
  WakeUp();
  const SessionId session = proposals_.session();
  ASSIGN_OR_RETURN(const std::string result,
                   proposals_.Propose(fiber, std::move(command), deadline,
                                      machine::Purpose::kUpkeep, EnvelopeKind::kAgree));
  return CheckWasApplied(result, session);
}

absl::Status Replica::AwaitFounding(Fiber& fiber, MonoTime deadline) {
  return options_.mirror != nullptr ? absl::OkStatus() : founding_->BeforeCommand(fiber, deadline);
}

absl::Status Replica::AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline) {
  return versions_->AgreeOn(fiber, version, deadline);
}

absl::Status Replica::EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline) {
  if (options_.mirror == nullptr) return versions_->EnsureAgreed(fiber, version, deadline);
  return status().agreed_version >= version ? absl::OkStatus() : StandbyError();
}

absl::Status Replica::FinishUpgrade(Fiber& fiber, MonoTime deadline) {
  return versions_->FinishUpgrade(fiber, deadline);
}

void Replica::ReceiveVersionPoll(NodeId from, const wire::VersionPoll& poll) {
  versions_->ReceiveVersionPoll(from, poll);
}

void Replica::CompareStates(Fiber& fiber) { alarm_->CompareStates(fiber); }

void Replica::ReceiveStateReport(NodeId from, const wire::StateReport& report) {
  alarm_->ReceiveStateReport(from, report);
}

const std::optional<Divergence>& Replica::divergence() const { return alarm_->divergence(); }

void Replica::SetPlacement(Placement placement) { dormancy_->SetPlacement(std::move(placement)); }

bool Replica::IsPlaced(uint64_t version) const {
  return placement().version == version && reconfiguration_.IsDone(*raft_);
}

bool Replica::is_dormant() const { return dormancy_->is_dormant(); }

void Replica::RewriteDormantLog() { dormancy_->RewriteDormantLog(); }

// ---- Members

absl::StatusOr<MemberRefusal> Replica::ChangeMembers(Fiber& fiber, const MemberChange& change,
                                                     MonoTime deadline) {
  if (options_.is_hosted) {
    return absl::UnimplementedError(
        "all keyspaces have the same members: change them at the port of the main keyspace");
  }
  if (log_.out_of_space()) return absl::ResourceExhaustedError("the disk of this node is full");
  RETURN_IF_ERROR(hold_->CheckNotHeld());
  RETURN_IF_ERROR(founding_->BeforeMemberChange(fiber, deadline));
  for (const MemberStep& step : change.steps) {
    if (step.kind != MemberStep::Kind::kFound) continue;
    RETURN_IF_ERROR(EnsureAgreed(fiber, wire::kHostedGroupsVersion, deadline));
  }
  WakeUp();
  ASSIGN_OR_RETURN(const std::string result,
                   proposals_.Propose(fiber, EncodeMemberChange(change), deadline,
                                      machine::Purpose::kUpkeep, EnvelopeKind::kMembers));
  const std::optional<MemberRefusal> refusal = DecodeRefusal(result);
  if (!refusal) return absl::InternalError("a malformed answer to a change of members");
  return *refusal;
}

void Replica::SetWanted(std::shared_ptr<const MemberList> list) {
  const std::shared_ptr<const MemberList>& known = reconfiguration_.wanted();
  if (options_.is_hosted && known != nullptr && known->version > list->version) return;
  reconfiguration_.SetWanted(std::move(list));
  WakeUp();
}

void Replica::Release(NodeId node) {
  reconfiguration_.Release(node);
  WakeUp();
}

void Replica::ConfirmWanted(Fiber& fiber) {
  constexpr Duration kConfirmTimeout = Seconds(2);
  for (;;) {
    waiters_.change_wanted.Wait(fiber);
    const uint64_t changes = reconfiguration_.changes();
    const raft::Term term = raft_->term();
    const absl::Status placed = dormancy_->ConfirmPlacement(fiber, fiber.now() + kConfirmTimeout);
    const auto list = options_.newest_members(fiber, fiber.now() + kConfirmTimeout);
    // The next tick asks again.
    WakeUp();
    if (!list.ok() || !placed.ok()) continue;
    SetWanted(*list);
    if (changes == reconfiguration_.changes() && term == raft_->term())
      ApproachWanted(/*is_newest=*/true);
  }
}

void Replica::ApproachWanted(bool is_newest) {
  // The replicas could not apply a new configuration.
  if (hold_->held()) return;
  Reconfiguration::Step next = reconfiguration_.Next(*raft_);
  if (alarm_->check() != nullptr &&
      HoldBackUnverified(*this, reconfiguration_, *alarm_->check(), next)) {
    // The next tick asks again.
    WakeUp();
  }
  const bool hands_over = next.hand_over_to != NodeId(0);
  if ((hands_over || next.propose) && options_.newest_members && !is_newest) {
    waiters_.change_wanted.WakeOne();
  } else if (hands_over) {
    Step(Core().TransferLeadership(next.hand_over_to));
  } else if (next.propose) {
    // Among stamps, the entry gets the time of the one before it.
    const int64_t time = stamping_ != nullptr ? 0 : ReadTime().clock.ns;
    Step(Core().ProposeConfiguration(*std::move(next.propose), time));
  }
}

bool Replica::AwaitPlace(Fiber& fiber, NodeId node, Place place, MonoTime deadline) {
  for (;;) {
    const raft::Configuration now = ids().NodesOf(raft_->configuration());
    const bool votes = raft::IsVoter(now, node);
    const bool learns = raft::IsLearner(now, node);
    if (place == Place::kNone
            ? !votes && !learns
            : (place != Place::kLearner && votes) || (place != Place::kVoter && learns)) {
      return true;
    }
    if (!waiters_.configuration.Wait(fiber, deadline)) return false;
  }
}

ReplicaStatus Replica::status() const {
  const bool store_lacks_space = LacksSpace(store_);
  ReplicaStatus status{
      .role = raft_->role(),
      .leader = leader(),
      .term = raft_->term(),
      .commit = raft_->commit(),
      .applied = applier_->applied().index,
      .last_index = raft_->last_index(),
      .configuration = ids().NodesOf(raft_->configuration()),
      .awaits_state = AwaitsState() && !is_dormant(),
      .abstains = raft_->hard_state().abstains,
      .no_space = log_.out_of_space() || store_lacks_space,
      .quiesced = raft_->quiesced(),
      .has_lease = raft_->has_lease(),
      .disk_stalls = disk_stalls_,
      .agreed_version = agreed_version(),
      .store_no_space = store_lacks_space,
      .machine_version = applier_->machine_version(),
      .highest_machine_version = machine_->HighestMachineVersion(),
      .divergence = divergence(),
      .verified = alarm_->check() != nullptr ? alarm_->check()->Verified() : raft::Index(0)};
  if (options_.mirror != nullptr) {
    const Mirror::Position position = options_.mirror->PositionOf(options_.group);
    status.commit = status.applied = status.last_index = position.applied;
    status.agreed_version = position.agreed_version;
    status.machine_version = position.machine_version;
  }
  return status;
}

uint64_t Replica::store_bytes() const {
  const bool is_one_of_many = options_.is_hosted || !members()->founders.empty();
  const std::optional<uint64_t> own = is_one_of_many ? group_store_->DiskBytes() : std::nullopt;
  return own ? *own : store_.DiskBytes();
}

ReplicaCounts Replica::counts() const {
  ReplicaCounts counts = counts_;
  counts.pending_proposals = proposals_.pending_count() + window_->waiting_count();
  counts.commit_times = applier_->commit_times();
  return counts;
}

void Replica::SetSubscriber(std::function<void(raft::Index, const std::string&)> subscriber) {
  subscriber_ = std::move(subscriber);
}

void Replica::OnBatchApplied(raft::Index index, std::vector<AppliedRequest> requests) {
  environment_.trace.Emit(runtime::TraceLevel::kDebug, "replica.applied",
                          {{"group", options_.group.value()}, {"index", index.value()}});
  appended_.OnApplied(requests);
  tracker_->OnApplied();
  founding_->OnApplied();
  proposals_.OnApplied(requests);
  proposals_.OnLogCut();
  waiters_.applied.WakeAll();
  Step(Core().Applied(index));
}

void Replica::OnSnapshotRejected(const raft::SnapshotMeta& meta, const absl::Status& cause) {
  const bool is_malformed = absl::IsDataLoss(cause);
  const char* const advice =
      is_malformed ? "this member asks for another snapshot; if this repeats, transfer the "
                     "leadership, and replace that leader once this member has caught up"
                   : "this member only votes; start the program of the members that serve here";
  environment_.trace.Emit(runtime::TraceLevel::kError, "replica.snapshot_rejected",
                          {{"group", options_.group.value()},
                           {"index", meta.index.value()},
                           {"leader", leader().value()},
                           {"cause", cause.ToString()},
                           {"advice", advice}});
  // A newer snapshot is on its way to the applier.
  if (raft_->snapshot().index > meta.index) return;
  if (is_malformed) alarm_->OnSnapshotRejected(cause);
  StartFlushIfThereIsSpace(store_).IgnoreError();
  raft_->ForgetState(meta);
  if (observer_ != nullptr) observer_->OnDiscarded(options_.group, *raft_);
  WakeUp();
}

void Replica::OnSnapshotInstalled(const raft::SnapshotMeta& meta) {
  environment_.trace.Emit(runtime::TraceLevel::kInfo, "replica.snapshot_installed",
                          {{"group", options_.group.value()},
                           {"index", meta.index.value()},
                           {"sessions", static_cast<uint64_t>(applier_->sessions().size())}});
  alarm_->OnSnapshotInstalled();
  founding_->OnApplied();
  proposals_.OnSnapshotInstalled(applier_->sessions());
  waiters_.applied.WakeAll();
  Step(Core().Applied(meta.index));
}

void Replica::OnPublished(raft::Index index, const std::string& event) {
  if (subscriber_) subscriber_(index, event);
}

void Replica::OnMembersChanged() {
  environment_.trace.Emit(runtime::TraceLevel::kInfo, "members.changed",
                          {{"group", options_.group.value()},
                           {"version", members()->version},
                           {"members", static_cast<uint64_t>(members()->members.size())}});
  peers_.OnMembersChanged(options_.group);
}

void Replica::OnReads(std::vector<raft::ReadReady> ready, std::vector<raft::ReadId> failed) {
  counts_.failed_reads += failed.size();
  if (reads_.RunningFor(environment_.scheduler.now()) > kSlowRead)
    counts_.slow_reads += ready.size();
  for (const raft::ReadReady& read : ready) {
    reads_.OnReady({Masked(read.id, options_.raft), read.index});
  }
  for (const raft::ReadId id : failed) reads_.OnFailed(Masked(id, options_.raft));
}

void Replica::OnSlowApply(raft::Index index, std::string_view command, Duration took) {
  ++counts_.slow_applies;
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "replica.slow_apply",
                          {{"group", options_.group.value()},
                           {"index", index.value()},
                           {"ms", took / Milliseconds(1)},
                           {"command", machine_->DescribeCommand(command)}});
}

// The machine does not describe the command: that may crash as Apply did.
void Replica::OnSkipped(const raft::Entry& entry) {
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "replica.entry_skipped",
                          {{"group", options_.group.value()},
                           {"index", entry.index.value()},
                           {"advice", "keep --skip-entry on all members, new ones too"}});
}

void Replica::OnMachineVersionRaised(raft::Index index, uint32_t version) {
  environment_.trace.Emit(
      runtime::TraceLevel::kInfo, "replica.machine_version",
      {{"group", options_.group.value()}, {"index", index.value()}, {"version", version}});
}

void Replica::OnSnapshotWanted(NodeId follower) {
  if (alarm_->WithholdSnapshot(follower)) return;
  peers_.StartSnapshot(options_.group, ids().NodeOf(follower));
}

void Replica::OnEvent(const raft::Event& event) {
  if (const auto* role = std::get_if<raft::RoleChanged>(&event)) {
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "raft.role",
                            {{"group", options_.group.value()},
                             {"role", static_cast<int>(role->role)},
                             {"term", role->term.value()}});
    appended_.Clear();
    alarm_->OnRoleChanged();
    waiters_.role.WakeAll();
  } else if (const auto* leader = std::get_if<raft::LeaderChanged>(&event)) {
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "raft.leader",
                            {{"group", options_.group.value()},
                             {"leader", ids().NodeOf(leader->leader).value()},
                             {"term", leader->term.value()}});
    waiters_.leader.WakeAll();
    if (calls_ != nullptr) calls_->OnLeaderChanged();
    if (leader->leader == NodeId(0)) return;
    NoteLeaderChange();
    window_->OnLeaderChanged();
    proposals_.ResendAll();
  } else if (const auto* changed = std::get_if<raft::ConfigurationChanged>(&event)) {
    environment_.trace.Emit(
        runtime::TraceLevel::kInfo, "raft.configuration",
        {{"group", options_.group.value()},
         {"index", changed->index.value()},
         {"voters", static_cast<uint64_t>(changed->configuration.voters.size())},
         {"outgoing", static_cast<uint64_t>(changed->configuration.outgoing.size())},
         {"learners", static_cast<uint64_t>(changed->configuration.learners.size())}});
    reconfiguration_.OnChanged();
    waiters_.configuration.WakeAll();
    peers_.OnConfigurationChanged(options_.group);
  } else if (const auto* stalled = std::get_if<raft::DiskStalled>(&event)) {
    ++disk_stalls_;
    environment_.trace.Emit(
        runtime::TraceLevel::kWarning, "raft.disk_stalled",
        {{"group", options_.group.value()},
         {"term", stalled->term.value()},
         {"advice", "this node's disk has not answered for an election timeout: look at it"}});
  }
}

}  // namespace lockstep::replica
