#include "framework/node/shard.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_repair.h"
#include "framework/log/sealed_repair.h"
#include "framework/log/sync_mark.h"
#include "framework/members/agreement.h"
#include "framework/node/backup/archive_source.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/mutants.h"
#include "framework/node/peers/clock_report.h"
#include "framework/node/peers/tick_counter.h"
#include "framework/node/storage/file_purge.h"
#include "framework/node/storage/lost_tail.h"
#include "framework/raft/configuration.h"
#include "framework/replica/crashed_queries.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/entry_hold.h"
#include "framework/replica/group_build.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/store_space.h"

namespace lockstep::replica {
namespace {

constexpr limits::TunableCap kReceivedSnapshotsCap{"snapshot.received_at_once", 1, 2};
// How often a store is asked whether a read has failed, and to read that again.
constexpr Duration kReadAgainPause = Seconds(1);
// How often peers hear how far this shard's log is, if they hear nothing else; and after how many
// times what they say is kept.
constexpr Duration kProgressPause = Seconds(1);
constexpr uint64_t kRoundsPerSave = 10;
constexpr Duration kJournalPause = Milliseconds(250);

}  // namespace

Shard::Shard(runtime::Environment& environment, machine::OrderedStore& store, ShardOptions options,
             ReplicaObserver* observer)
    : environment_(environment),
      store_(store),
      options_(std::move(options)),
      observer_(observer),
      snapshots_(environment.disk, absl::StrCat(options_.directory, "/snapshots")),
      identity_(environment.disk, absl::StrCat(options_.directory, "/", kIdentityName)),
      hosted_(environment.disk, options_.directory),
      admission_(environment, options_.directory,
                 {options_.cluster, environment.node, environment.shard, options_.directory_id},
                 options_.advertised),
      transport_(environment, *this,
                 {.protocol_version_max = options_.protocol_version_max,
                  .snapshots_max = kReceivedSnapshotsCap(options_.snapshots.received_at_once),
                  .echo_interval = options_.echo_interval,
                  .delivery_timeout = options_.delivery_timeout}),
      pulse_(transport_, groups_) {
  admission_.SetList(options_.members, NodeMembers::Source::kOtherShard);
}

Shard::~Shard() { work_.reset(); }

absl::StatusOr<std::unique_ptr<Shard>> Shard::Open(Fiber& fiber, runtime::Environment& environment,
                                                   machine::OrderedStore& store,
                                                   ShardOptions options,
                                                   ReplicaObserver* observer) {
  auto shard = std::unique_ptr<Shard>(new Shard(environment, store, std::move(options), observer));
  // The node that serves a standby's reads has no peers.
  if (!shard->options_.listen.empty()) {
    ASSIGN_OR_RETURN(shard->listener_, environment.network.Listen(shard->options_.listen));
  }
  RETURN_IF_ERROR(shard->snapshots_.Open(fiber));
  // (Whoever claimed the directory has judged it.)
  (void)shard->identity_.Read(fiber);
  RETURN_IF_ERROR(shard->admission_.Load(fiber));
  RETURN_IF_ERROR(shard->hosted_.Load(fiber));
  for (const HostedGroup& one : shard->hosted_.groups())
    shard->options_.groups.push_back(one.group);
  shard->options_.log.cluster = shard->options_.cluster;
  shard->options_.log.directory = absl::StrCat(shard->options_.directory, "/log");
  if (shard->options_.log.mark_sync_delay == Duration(0))
    shard->options_.log.mark_sync_delay = kMarkSyncDelay;
  const std::string& directory = shard->options_.directory;
  shard->journal_ = std::make_unique<OutcomeJournal>(environment, directory);
  if (!shard->options_.records_outcomes) shard->journal_->KeepOnlyConflicts();
  shard->journal_->Load(fiber);
  const ShardOutcomes& outcomes = shard->journal_->groups();
  RETURN_IF_ERROR(shard->OpenLog(fiber));
  RETURN_IF_ERROR(CheckLogCoversOutcomes(shard->recovered_, outcomes, directory));
  shard->journal_->Maintain(fiber);
  shard->LoadCrashedHandlers(fiber);
  shard->exchange_ = std::make_unique<SnapshotExchange>(
      SnapshotExchange::Parts{environment, store, shard->snapshots_, *shard->log_,
                              shard->transport_,
                              [borrowed = shard.get()](GroupId id) { return borrowed->group(id); }},
      shard->options_.snapshots);
  // 0 is "unknown".
  const uint64_t start = std::max<uint64_t>(1, environment.random.Draw("shard.start"));
  RETURN_IF_ERROR(shard->admission_.starts().Begin(fiber, start, shard->log_->last_batch()));
  return shard;
}

// A log that is damaged in its middle is cut there: the peers have what is lost.
absl::Status Shard::OpenLog(Fiber& fiber) {
  const bool has_peers = HasOtherVoter();
  // An operator deletes the start records to accept that all members go back to copies.
  const bool is_relied_on = has_peers && !admission_.starts().own().empty();
  absl::Status cause = ReconcileLogEnd(fiber, environment_, options_.log, *journal_,
                                       options_.directory, is_relied_on);
  absl::StatusOr<std::unique_ptr<Log>> log =
      cause.ok() ? Log::Open(fiber, environment_, options_.log, &recovered_) : cause;
  if (absl::IsDataLoss(log.status()) && has_peers) {
    const LogIdentity identity{options_.cluster, environment_.node, environment_.shard};
    // A device that failed while the log was being opened says nothing of what is in it.
    if (cause.ok()) {
      cause = ExamineLog(fiber, environment_.disk, options_.log.directory, identity,
                         options_.log.cipher)
                  .status();
    }
    if (!absl::IsDataLoss(cause)) return log.status();
    ASSIGN_OR_RETURN(const LogRepair repair,
                     RepairLog(fiber, environment_, options_.log, options_.groups));
    environment_.trace.Emit(
        runtime::TraceLevel::kError, "log.repaired",
        {{"cause", cause.ToString()},
         {"kept_batches", repair.kept_batches},
         {"lost_batches", repair.lost_batches},
         {"set_aside", absl::StrJoin(repair.set_aside, " ")},
         {"advice",
          "nothing to do: what is lost comes from the leader; until then this node does "
          "not vote; remove what was set aside when nobody needs it any more. If the other voters "
          "are no quorum, as in a cluster of two, and none leads, start an intact one with "
          "--force-new-cluster (docs/operations/recovery.md)"}});
    recovered_.clear();
    log = Log::Open(fiber, environment_, options_.log, &recovered_);
  }
  if (absl::IsDataLoss(log.status()) && !has_peers) {
    return absl::DataLossError(
        absl::StrCat(log.status().message(),
                     "; there is no other member to mend it from: restore the data from a backup"));
  }
  if (!log.ok()) return log.status();
  log_ = *std::move(log);
  scrubber_ = std::make_unique<Scrubber>(
      environment_, *log_, options_.log.directory,
      LogIdentity{options_.cluster, environment_.node, environment_.shard}, store_,
      std::vector<TwinFile*>{&identity_, &admission_.records().file(), &admission_.starts().file(),
                             &hosted_.file()},
      options_.scrub);
  return absl::OkStatus();
}

void Shard::LoadCrashedHandlers(Fiber& fiber) {
  CrashFile& file = journal_->crashes();
  file.Erase(kBeforeAnyGroup,
             [&](const CrashRecord& record) { return record.program != options_.build; });
  crashed_handlers_ =
      std::make_unique<CrashedQueries>(kBeforeAnyGroup, nullptr, &file, options_.build);
  crashed_handlers_->Load(fiber.now(), environment_.trace);
}

absl::StatusOr<Replica*> Shard::AddGroup(Fiber& fiber, const ReplicaOptions& options,
                                         std::unique_ptr<machine::StateMachine> machine) {
  CHECK(!groups_.contains(options.group)) << "group " << options.group << " added twice";
  const auto found = recovered_.find(options.group);
  RecoveredGroup* recovered = found == recovered_.end() ? nullptr : &found->second;
  ASSIGN_OR_RETURN(auto replica,
                   Replica::Open(fiber,
                                 Replica::Parts{environment_, *log_, store_, snapshots_, *this,
                                                std::move(machine), observer_, journal_.get()},
                                 options, recovered));
  recovered_.erase(options.group);
  Replica* borrowed = replica.get();
  groups_[options.group] = std::move(replica);
  pulse_.Add(options.group, options.raft.heartbeat_ticks, options.raft.election_ticks);
  if (options.is_hosted) borrowed->SetWanted(members());
  OnMembersChanged(options.group);
  FollowMembers();
  if (work_ != nullptr) RunReplica(*borrowed);
  return borrowed;
}

void Shard::RunReplica(Replica& replica) {
  work_->Spawn("shard.replica", [this, &replica](Fiber& running) { Fail(replica.Run(running)); });
}

absl::Status Shard::Run(Fiber& fiber) {
  work_ = std::make_unique<fiber::Scope>(environment_.scheduler);
  const auto fail = [this](absl::Status status) { Fail(std::move(status)); };
  FollowMembers();
  const auto archive = std::make_shared<ArchiveSource>(*this, *log_, *journal_, options_.groups);
  work_->Spawn("shard.archive", [archive](Fiber& own) { archive->Run(own); });
  work_->Spawn("shard.log", [&](Fiber& writing) {
    absl::Status ended = log_->Run(writing);
    log_failed_ = true;
    fail(std::move(ended));
  });
  if (listener_ != nullptr) {
    work_->Spawn("shard.accept",
                 [&](Fiber& accepting) { fail(transport_.Serve(accepting, *listener_)); });
  }
  work_->Spawn("shard.dial", [&](Fiber& dialing) { transport_.Run(dialing); });
  for (auto& [id, replica] : groups_) RunReplica(*replica);
  work_->Spawn("shard.record", [&](Fiber& recording) { admission_.RecordDirectories(recording); });
  work_->Spawn("shard.keep", [&](Fiber& keeping) { KeepRecords(keeping); });
  work_->Spawn("shard.scrub", [&](Fiber& scrubbing) { fail(scrubber_->Run(scrubbing)); });
  work_->Spawn("shard.purge", [this, archive](Fiber& purging) {
    ServeFilePurges(purging, {*this, *log_, store_, snapshots_, options_, *archive});
  });
  work_->Spawn("shard.tick", [&](Fiber& ticking) { TickGroups(ticking); });
  work_->Spawn("shard.compact", [&](Fiber& compacting) { fail(CompactLogs(compacting)); });
  work_->Spawn("shard.reread", [&](Fiber& reading) { fail(AwaitUnreadable(reading)); });
  work_->Spawn("shard.space", [&](Fiber& waiting) {
    fail(AwaitSpaceForStore(waiting, environment_, store_, options_.directory));
  });
  if (options_.divergence_check_interval > Duration(0)) {
    work_->Spawn("shard.compare", [&](Fiber& comparing) { CompareStates(comparing); });
  }
  work_->Spawn("shard.journal", [this](Fiber& own) { MaintainJournal(own); });
  failed_.Wait(fiber);
  work_.reset();
  if (failure_ == Outdated()) (void)Condemn(fiber, admission_.starts().file());
  return failure_;
}

absl::Status Shard::CompactLogs(Fiber& fiber) {
  for (;;) {
    // Sooner if a log grows fast, but not so soon that flushes follow on each other's heels.
    fiber.SleepFor(options_.compaction_interval / 8);
    log_grown_.Wait(fiber, fiber.now() + options_.compaction_interval * 7 / 8);
    log_grown_.Reset();
    // As behind a store whose flushes are late.
    if (environment_.fault_points.Fire("shard.late_compaction")) fiber.SleepFor(Seconds(3));
    // A read may have met damage that nobody else is told of.
    if (absl::Status status = store_.health(); absl::IsDataLoss(status)) return status;
    const LogPressure pressure = PressureOfLogs();
    const bool is_due = AreLogsDue();
    for (auto& [id, replica] : groups_) {
      RETURN_IF_ERROR(replica->CompactLog(fiber, pressure, is_due));
    }
    if (is_due && AreLogsDue()) RETURN_IF_ERROR(StartFlushIfThereIsSpace(store_));
    RETURN_IF_ERROR(TrimLog(fiber, pressure));
  }
}

// Groups that share a load are cut as often as one group with all of it. Later cuts would stall the
// loop for longer, and drop more segments at once than can be recycled.
bool Shard::AreLogsDue() const {
  uint64_t shares = 0;
  for (const auto& [id, replica] : groups_) {
    if (!EntryHold::Of(*replica).held()) shares += replica->unflushed_share();
  }
  return groups_.size() > 1 && shares >= LogBacklog::kWholeShare;
}

// Segments go oldest first: whoever writes next to nothing keeps all that the others write, until
// it is pressed to let go.
absl::Status Shard::TrimLog(Fiber& fiber, LogPressure of_entries) {
  const LogPressure pressure = std::max(of_entries, PressureOfSegments(fiber.now()));
  if (pressure == of_entries) {
    return absl::OkStatus();
  }
  for (const GroupId id : log_->OldestNeededBy()) {
    Replica* replica = group(id);
    if (replica == nullptr) continue;
    RETURN_IF_ERROR(replica->CompactLog(fiber, pressure));
    if (log_->stats().segments > 1) replica->RewriteDormantLog();
  }
  log_->RecordCompactions();
  return absl::OkStatus();
}

// (Who is being brought up again may need a lot of it for long: only its size is held against
// that.)
LogPressure Shard::PressureOfSegments(MonoTime now) const {
  const Log::Stats log = log_->stats();
  const bool is_large = log.segments > 1 && log.bytes_retained > options_.log.kept_bytes_max;
  if (is_large && log.bytes_retained > 4 * options_.log.kept_bytes_max) {
    return LogPressure::kTooHigh;
  }
  const bool is_old = now - log.oldest_since > options_.log.kept_for_max;
  return is_large || is_old ? LogPressure::kHigh : LogPressure::kNone;
}

absl::Status Shard::AwaitUnreadable(Fiber& fiber) {
  for (;;) {
    fiber.SleepFor(kReadAgainPause);
    if (!absl::IsUnavailable(store_.health())) continue;
    const absl::Status status = store_.ReadAgain(fiber);
    if (status.ok()) continue;
    environment_.trace.Emit(runtime::TraceLevel::kError, "store.unreadable",
                            {{"cause", status.ToString()}});
    if (absl::IsDataLoss(status)) return status;
  }
}

// Each group by itself stays within its own bound; a thousand of them would not fit.
LogPressure Shard::PressureOfLogs() const {
  uint64_t bytes = 0;
  for (const auto& [id, replica] : groups_) {
    // Nothing can shorten a dormant or held log, so it must not hold up the others.
    if (!replica->is_dormant() && !EntryHold::Of(*replica).held())
      bytes += replica->raft().log_bytes();
  }
  if (bytes > 4 * options_.log_bytes_max) return LogPressure::kFull;
  if (bytes > 2 * options_.log_bytes_max) return LogPressure::kTooHigh;
  return bytes > options_.log_bytes_max ? LogPressure::kHigh : LogPressure::kNone;
}

void Shard::Fail(absl::Status failure) {
  if (failed_.is_set()) return;
  failure_ = std::move(failure);
  failed_.Set();
}

void Shard::SetMembers(std::shared_ptr<const MemberList> list) {
  SetMembers(std::move(list), NodeMembers::Source::kOtherShard);
}

void Shard::SetMembers(std::shared_ptr<const MemberList> list, NodeMembers::Source source) {
  if (!admission_.SetList(std::move(list), source)) return;
  for (auto& [id, replica] : groups_) replica->SetWanted(members());
  FollowMembers();
}

void Shard::SetDeparting(const std::set<NodeId>& nodes) {
  if (std::exchange(departing_, nodes) != nodes) FollowMembers();
}

void Shard::KeepRecords(Fiber& fiber) {
  uint64_t told = 0;
  uint32_t format = Identity::kFormatVersionMin;
  for (uint64_t round = 1;; ++round) {
    fiber.SleepFor(kProgressPause);
    FollowLeaders();
    // The log has space in reserve, so a leader with a full disk could keep a member out for long.
    const bool shuts_out = admission_.ShutsOutMember();
    marks::Sometimes(shuts_out && Leads(), {"node.leader_cannot_record_member"});
    for (auto& [id, replica] : groups_) replica->SetShutsOutMember(shuts_out);
    const uint64_t batch = log_->last_batch();
    // Only a write reveals a dead connection. Shard 0 meets rivals by redialing, and carries the
    // calls between nodes, also to peers with which it shares no group.
    const auto is_hosted = [](const auto& one) { return one.second->is_hosted(); };
    const bool keeps_alive =
        environment_.shard == ShardId(0) && std::ranges::all_of(groups_, is_hosted);
    if (std::exchange(told, batch) != batch || keeps_alive) {
      // (Progress goes before it.)
      for (const auto& [peer, address] : admission_.members().Addresses()) {
        transport_.Send(peer, wire::Frame(wire::RaftMessages{}));
      }
    }
    // What fails is tried again, and until then nothing is lost but a precaution.
    if (admission_.starts().HasNews() || round % kRoundsPerSave == 0)
      (void)admission_.starts().Save(fiber);
    // Planted bug M231: nobody is asked whether older programs are still needed.
    const bool asks = !mutant::Enabled(mutant::kM231FormatNotAgreed);
    const uint32_t agreed = FormatOf(asks ? AgreedVersion() : options_.protocol_version_max);
    if (agreed > format && RaiseFormat(fiber, identity_, agreed).ok()) format = agreed;
  }
}

void Shard::FollowMembers() {
  std::set<NodeId> configured = departing_;
  // A list may be applied a moment before the configurations in front of it are in force.
  for (const auto& [id, replica] : groups_) {
    if (replica->is_dormant()) continue;
    const raft::Raft& core = replica->raft();
    if (mutant::Enabled(mutant::kM211OwnAdditionUncounted)) {
      for (const NodeId node : raft::Members(core.configuration())) configured.insert(node);
    } else {
      for (const ReplicaId one : core.AllMembers()) configured.insert(replica->ids().NodeOf(one));
    }
  }
  admission_.members().SetConfigured(std::move(configured));
  DialPeers();
  if (absl::Status gone = admission_.members().CheckSelf(); !gone.ok()) Fail(std::move(gone));
}

void Shard::FollowLeaders() {
  std::set<NodeId> leaders;
  for (const auto& [id, replica] : groups_) leaders.insert(replica->leader());
  if (admission_.members().SetLeaders(std::move(leaders))) DialPeers();
}

void Shard::DialPeers() {
  const std::map<NodeId, runtime::Address> addresses = admission_.members().Addresses();
  transport_.SetPeers(addresses);
  std::vector<NodeId> peers;
  for (const auto& [id, address] : addresses) peers.push_back(id);
  pulse_.SetPeers(peers);
}

void Shard::HandOver(Fiber& fiber, MonoTime deadline) {
  for (auto& [id, replica] : groups_) replica->PrepareToStop();
  for (auto& [id, replica] : groups_) replica->AwaitHeir(fiber, deadline);
  for (auto& [id, replica] : groups_)
    DivergenceAlarm::Of(*replica).builds().AwaitSuccessor(fiber, deadline);
}

void Shard::MaintainJournal(Fiber& fiber) {
  for (;;) {
    for (auto& [id, replica] : groups_)
      journal_->DropUpTo(id, DivergenceAlarm::Of(*replica).builds().UnneededUpTo());
    journal_->Maintain(fiber);
    fiber.SleepFor(kJournalPause);
  }
}

void Shard::Stop() {
  work_.reset();
  listener_.reset();
  for (auto& [id, replica] : groups_) replica->RecordStop();
}

void Shard::SaveState(Fiber& fiber, MonoTime deadline) {
  // As long as a diverged state is not flushed, the right program repairs it by a replay.
  const bool has_diverged = std::ranges::any_of(groups_, [](const auto& one) {
    const std::optional<Divergence>& divergence = one.second->divergence();
    return divergence && !divergence->is_serving && !IsRefusalOfBuild(divergence->message);
  });
  absl::Status flushed = absl::DeadlineExceededError("the flush took too long");
  fiber::Event done;
  fiber::Scope scope(environment_.scheduler);
  scope.Spawn("shard.save", [&](Fiber& saving) {
    journal_->Maintain(saving);
    FlushSyncMark(saving, environment_.disk, options_.log.directory).IgnoreError();
    flushed = has_diverged ? absl::AbortedError("the state has diverged") : store_.Flush(saving);
    done.Set();
  });
  done.Wait(fiber, deadline);
  if (flushed.ok()) return;
  environment_.trace.Emit(runtime::TraceLevel::kWarning, "store.not_flushed",
                          {{"cause", flushed.ToString()},
                           {"advice", "nothing is lost: the next start replays the log"}});
}

void Shard::OnMembersChanged(GroupId id) {
  const Replica* replica = group(id);
  if (replica == nullptr) return;  // it is being opened
  if (replica->is_hosted()) return;
  // Before the list, which alone would make other shards hang up on a removed member.
  if (options_.on_membership) options_.on_membership(*replica);
  std::shared_ptr<const MemberList> list = replica->members();
  SetMembers(list, NodeMembers::Source::kOwnGroup);
  if (options_.on_members) options_.on_members(std::move(list));
}

void Shard::OnConfigurationChanged(GroupId id) {
  const Replica* const replica = group(id);
  if (replica != nullptr && options_.on_membership) options_.on_membership(*replica);
  FollowMembers();
}

uint32_t Shard::AgreedVersion() const {
  uint32_t agreed = wire::kProtocolVersionMin;
  for (const auto& [id, replica] : groups_) agreed = std::max(agreed, replica->agreed_version());
  return agreed;
}

wire::HelloAnswer Shard::Admit(Fiber& fiber, const wire::Hello& hello) {
  if (hello.newest() < AgreedVersion() &&
      (hello.purpose == wire::Purpose::kJoin || !admission_.members().IsStranger(hello))) {
    const absl::Status refusal = TooOldFor(AgreedVersion(), hello.newest());
    return {wire::HelloRefusal::kUnreadable, std::string(refusal.message()), {}};
  }
  PeerAdmission::Answer admitted = admission_.Admit(fiber, hello);
  if (!admitted.fatal.ok()) Fail(std::move(admitted.fatal));
  if (admitted.is_guest || admitted.has_new_scheme) DialPeers();
  return std::move(admitted.answer);
}

void Shard::OnRefused(NodeId peer, const wire::HelloAnswer& answer) {
  if (absl::Status stop = admission_.Heard(peer, answer); !stop.ok()) Fail(std::move(stop));
}

void Shard::TickGroups(Fiber& fiber) {
  const Duration heartbeat = static_cast<int64_t>(options_.heartbeat_ticks) * options_.tick;
  TickCounter ticks(options_.tick, heartbeat);
  for (MonoTime last = fiber.now();; last = fiber.now()) {
    fiber.SleepFor(options_.tick);
    const bool is_late = fiber.now() - last > 2 * heartbeat;
    late_heartbeats_ += is_late && Leads() ? 1 : 0;
    for (int64_t due = ticks.Advance(fiber.now() - last); due > 0; --due) pulse_.Tick();
  }
}

void Shard::CompareStates(Fiber& fiber) {
  for (;;) {
    fiber.SleepFor(options_.divergence_check_interval);
    for (auto& [id, replica] : groups_) replica->CompareStates(fiber);
  }
}

bool Shard::Leads() const {
  return std::any_of(groups_.begin(), groups_.end(), [](const auto& one) {
    return one.second->raft().role() == raft::Role::kLeader;
  });
}

ShardCounts Shard::counts() const {
  ShardCounts counts;
  counts.sync_times = log_->sync_times();
  const LogStats log = log_->stats();
  counts.log_bytes = log.bytes_written;
  counts.slow_sync_until = log.slow_sync_until;
  counts.lacks_outcomes = options_.records_outcomes && !journal_->is_complete();
  counts.late_heartbeats = late_heartbeats_;
  counts.peers = transport_.counts();
  for (const auto& [id, replica] : groups_) {
    if (const auto& divergence = replica->divergence()) counts.diverged[id] = *divergence;
    if (auto trouble = DivergenceAlarm::Of(*replica).builds().FindTrouble())
      counts.deploy_troubles[id] = *std::move(trouble);
    if (replica->IsFlapping()) counts.flapping.insert(id);
    counts.lacks_vote |= replica->raft().hard_state().abstains && !replica->is_dormant() &&
                         replica->leader() == NodeId(0);
    if (replica->leader() != environment_.node) continue;
    if (replica->office() != nullptr)
      counts.stamp_lead = replica->office()->LeadOverClocks(*replica);
    if (replica->is_hosted()) continue;
    const GroupTime time = replica->ReadTime();
    counts.time_lead = std::max(counts.time_lead, time.next_entry - time.clock);
  }
  return counts;
}

Replica* Shard::group(GroupId id) {
  auto& [known, replica] = recent_groups_[id.value() % recent_groups_.size()];
  if (replica == nullptr || known != id) {
    const auto it = groups_.find(id);
    known = id;
    replica = it == groups_.end() ? nullptr : it->second.get();
  }
  return replica;
}

std::vector<GroupId> Shard::group_ids() const {
  std::vector<GroupId> ids;
  ids.reserve(groups_.size());
  for (const auto& [id, replica] : groups_) {
    if (!replica->is_dormant()) ids.push_back(id);
  }
  return ids;
}

NodeId Shard::NodeOf(GroupId id, ReplicaId replica) {
  const Replica* const own = group(id);
  return own == nullptr ? replica : own->ids().NodeOf(replica);
}

void Shard::Send(GroupId group, raft::Message message) {
  const NodeId to = NodeOf(group, message.to);
  transport_.Send(to, wire::GroupMessage{group, std::move(message)});
}

void Shard::SendForward(NodeId to, wire::Forward forward) {
  transport_.Send(to, wire::Frame(std::move(forward)));
}

void Shard::SendForwardRefused(NodeId to, wire::ForwardRefused refused) {
  transport_.Send(to, wire::Frame(std::move(refused)));
}

void Shard::OnMessage(GroupId id, raft::Message message) {
  // A snapshot is announced by our own driver once its data is durable, never by a peer.
  if (std::holds_alternative<raft::InstallSnapshot>(message.body)) return;
  if (Replica* replica = group(id)) replica->Receive(std::move(message));
}

void Shard::OnForward(NodeId from, wire::Forward forward) {
  if (Replica* replica = group(forward.group)) replica->ReceiveForward(from, std::move(forward));
}

void Shard::OnForwardRefused(const wire::ForwardRefused& refused) {
  if (Replica* replica = group(refused.group)) replica->ReceiveForwardRefused(refused);
}

void Shard::OnQuestion(NodeId from, const wire::Question& question) {
  if (Replica* replica = group(question.group)) replica->ReceiveQuestion(from, question);
}

void Shard::OnAnswer(const wire::Answer& answer) {
  if (Replica* replica = group(answer.group)) replica->ReceiveAnswer(answer);
}

void Shard::OnStateReport(NodeId from, const wire::StateReport& report) {
  if (Replica* replica = group(report.group)) replica->ReceiveStateReport(from, report);
}

void Shard::OnProgress(NodeId peer, const wire::Progress& progress) {
  admission_.starts().Heard(peer, progress.batch);
  // Leaves a year for arithmetic before nanoseconds overflow.
  constexpr int64_t kWallNsMax = INT64_MAX - Seconds(int64_t{366} * 86'400).count();
  if (progress.wall_ns == 0) {
    peer_clocks_.erase(peer);
  } else {
    std::unique_ptr<ClockReport>& report = peer_clocks_[peer];
    if (report == nullptr) report = std::make_unique<ClockReport>();
    *report = {{std::clamp<int64_t>(progress.wall_ns, 1, kWallNsMax)},
               environment_.scheduler.now()};
  }
}

std::optional<WallTime> Shard::ClockOf(NodeId peer, MonoTime now) const {
  const auto report = peer_clocks_.find(peer);
  if (report == peer_clocks_.end()) return std::nullopt;
  return report->second->Extrapolated(now);
}

void Shard::OnVersionPoll(NodeId from, const wire::VersionPoll& poll) {
  if (Replica* replica = group(poll.group)) replica->ReceiveVersionPoll(from, poll);
}

void Shard::OnUnreachable(NodeId peer) {
  calls_.OnConnectionLost(peer);
  for (auto& [id, replica] : groups_) replica->PeerUnreachable(peer);
}

void Shard::OnConnectionLost(NodeId peer) {
  calls_.OnConnectionLost(peer);
  for (auto& [id, replica] : groups_) replica->PeerConnectionLost(peer);
}

void Shard::StartSnapshot(GroupId id, NodeId to) {
  if (work_ != nullptr) exchange_->Send(*work_, id, to);
}

void Shard::TakeSnapshot(Fiber& fiber, const wire::Hello& from, runtime::Stream& stream,
                         wire::FrameDecoder& decoder) {
  exchange_->Receive(fiber, from, stream, decoder);
}

}  // namespace lockstep::replica
