#include "workloads/replication/bare_group.h"

#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_repair.h"
#include "framework/log/sync_mark.h"
#include "framework/members/keys.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/dormancy.h"
#include "framework/replica/group_build.h"
#include "framework/replica/log_feed.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/store_space.h"
#include "framework/replica/term_history.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"

namespace lockstep::replication {
namespace {

using machine::Column;
using replica::Replica;

constexpr char kBareShard[] = "shard-0";
constexpr ClusterId kBareCluster{7};
constexpr Duration kBareRound = Milliseconds(500);
constexpr Duration kBareSnapshotLimit = Seconds(3);

absl::StatusOr<std::vector<wire::SnapshotRow>> ReadAllRows(Fiber& fiber,
                                                           const machine::StoreView& view) {
  std::vector<wire::SnapshotRow> all;
  for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
    ASSIGN_OR_RETURN(auto rows, view.ReadRows(fiber, Column{column}, "", SIZE_MAX));
    for (machine::Row& row : rows) all.push_back({column, std::move(row.key), row.value});
  }
  return all;
}

absl::StatusOr<raft::SnapshotMeta> LastAppliedIn(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kSystem, replica::kAppliedKey));
  return row ? wire::DecodeSnapshotMeta(*row) : raft::SnapshotMeta();
}

// A store of one group. Each flush leaves its rows in `flushed`, for the next process.
class VolatileStore final : public machine::OrderedStore {
 public:
  VolatileStore(Fiber& fiber, const BareSettings& settings,
                std::unique_ptr<machine::StoreView>& flushed)
      : settings_(settings), flushed_(flushed), rows_(memory_.Group(settings.options.group)) {
    if (flushed == nullptr) return;
    auto transaction = rows_->Begin();
    const std::vector<wire::SnapshotRow> rows = ReadAllRows(fiber, *flushed).value();
    for (const wire::SnapshotRow& row : rows)
      transaction->Put(Column{row.column}, row.key, row.value);
    CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
    CHECK_OK(memory_.StartFlush());
  }

  std::unique_ptr<machine::GroupStore> Group(GroupId group) override {
    return memory_.Group(group);
  }
  absl::Status StartFlush() override {
    // As with a real store, only a failed flush shows that there is no space.
    lacks_space_ = settings_.store_lacks_space;
    RETURN_IF_ERROR(health());
    flushed_ = rows_->Snapshot();
    return memory_.StartFlush();
  }
  absl::Status Flush(Fiber&) override { return StartFlush(); }
  absl::Status StartCompaction() override { return absl::OkStatus(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    return memory_.VerifyNextFile(fiber, after);
  }
  absl::Status ReadAgain(Fiber&) override { return absl::OkStatus(); }
  uint64_t DiskBytes() const override { return settings_.claimed_store_bytes; }
  absl::Status health() const override {
    return lacks_space_ ? absl::ResourceExhaustedError("the store has no space") : absl::OkStatus();
  }

 private:
  const BareSettings& settings_;
  std::unique_ptr<machine::StoreView>& flushed_;
  store::MemoryStore memory_;
  const std::unique_ptr<machine::GroupStore> rows_;
  bool lacks_space_ = false;
};

class AlarmObserver final : public replica::ReplicaObserver {
 public:
  explicit AlarmObserver(BareGroup& group) : group_(group) {}

  void OnDivergenceAlarm(GroupId, std::string_view message) override { group_.on_alarm(message); }
  void OnStarted(GroupId, const raft::Raft&) override {}
  void OnStep(GroupId, const raft::Raft& core, const raft::Effects&) override {
    core.CheckInvariants();
  }
  void OnDurable(GroupId, raft::WriteId) override {}
  void OnSend(GroupId, const raft::Message&) override {}
  void OnReceive(GroupId, const raft::Message&) override {}
  void OnApplied(GroupId, const raft::Entry&, std::string_view) override {}
  void OnInstalled(GroupId, const raft::SnapshotMeta&) override {}

 private:
  BareGroup& group_;
};

}  // namespace

class BareMember::Process final : private replica::PeerLink, private runtime::Clock {
 public:
  Process(BareMember& member, runtime::Environment& real)
      : member_(member),
        group_(member.group_),
        settings_(member.settings_),
        clock_(real.clock),
        environment_{real.node,    real.shard,        real.scheduler, *this,
                     real.random,  real.network,      member.disk_,   real.offload,
                     real.mailbox, real.fault_points, real.trace},
        fibers_(real.scheduler) {}

  absl::Status Run(Fiber& fiber) {
    RETURN_IF_ERROR(Open(fiber));
    member_.process_ = this;
    const absl::Cleanup leave = [this] { member_.process_ = nullptr; };
    Work([this](Fiber& own) { return log_->Run(own); });
    Work([this](Fiber& own) { return replica_->Run(own); });
    Work([this](Fiber& own) { return Compact(own); });
    Work([this](Fiber& own) {
      return replica::AwaitSpaceForStore(own, environment_, *store_, kBareShard);
    });
    fibers_.Spawn("receive", [this](Fiber& own) { Serve(own, messages_); });
    fibers_.Spawn("stage", [this](Fiber& own) { Serve(own, snapshots_arriving_); });
    fibers_.Spawn("tick", [this](Fiber& own) { Tick(own); });
    fibers_.Spawn("compare", [this](Fiber& own) { Compare(own); });
    if (journal_) fibers_.Spawn("journal", [this](Fiber& own) { MaintainJournal(own); });
    fibers_.Spawn("opened", [this](Fiber& own) { group_.on_opened(member_, own, *replica_); });
    ended_.Wait(fiber);
    is_closing_ = true;
    fibers_.Cancel();
    Close(fiber);
    return failure_;
  }

  void Stop() {
    fibers_.Spawn("stop", [this](Fiber& fiber) {
      const MonoTime deadline = fiber.now() + Seconds(1);
      replica_->PrepareToStop();
      replica_->AwaitHeir(fiber, deadline);
      replica::DivergenceAlarm::Of(*replica_).builds().AwaitSuccessor(fiber, deadline);
      ended_.Set();
    });
  }

  Replica* replica() const { return is_closing_ ? nullptr : replica_.get(); }
  fiber::Scope& fibers() { return fibers_; }

 private:
  using Delivery = std::function<void(Fiber&, Process&)>;
  using Inbox = fiber::Queue<Delivery>;

  absl::Status Open(Fiber& fiber) {
    RETURN_IF_ERROR(environment_.disk.CreateDirectory(fiber, kBareShard));
    RETURN_IF_ERROR(environment_.disk.SyncDirectory(fiber, ""));
    RETURN_IF_ERROR(snapshots_.Open(fiber));
    RETURN_IF_ERROR(environment_.disk.SyncDirectory(fiber, kBareShard));
    auto rows = std::make_unique<VolatileStore>(fiber, settings_, member_.flushed_);
    const raft::SnapshotMeta stored = LastAppliedIn(fiber, *rows->Group(id_)->Snapshot()).value();
    store_ = WithFailure(std::move(rows), settings_.store_calls);
    if (settings_.has_journal) {
      journal_.emplace(environment_, kBareShard);
      if (!settings_.options.replay.is_guarded) journal_->KeepOnlyConflicts();
      journal_->Load(fiber);
    }
    std::map<GroupId, replica::RecoveredGroup> recovered;
    RETURN_IF_ERROR(OpenLog(fiber, recovered));
    if (journal_) journal_->Maintain(fiber);
    if (settings_.edit_log) settings_.edit_log(recovered[id_], stored);
    Replica::Parts parts{
        environment_, *log_,
        *store_,      snapshots_,
        *this,        MakeChainMachine(group_.trial_, settings_.program, settings_.conditions)};
    if (settings_.is_observed) parts.observer = &observer_;
    if (journal_) parts.journal = &*journal_;
    ASSIGN_OR_RETURN(replica_, Replica::Open(fiber, std::move(parts), settings_.options,
                                             recovered.contains(id_) ? &recovered[id_] : nullptr));
    OnMembersChanged(id_);
    return absl::OkStatus();
  }

  absl::Status OpenLog(Fiber& fiber, std::map<GroupId, replica::RecoveredGroup>& recovered) {
    replica::LogOptions options;
    options.cluster = kBareCluster;
    options.directory = BareGroup::kLogDirectory;
    options.segment_bytes = 16'384;
    options.mark_sync_delay = replica::kMarkSyncDelay;
    auto log = replica::Log::Open(fiber, environment_, options, &recovered);
    if (absl::IsDataLoss(log.status())) {
      RETURN_IF_ERROR(replica::RepairLog(fiber, environment_.disk, options.directory,
                                         {kBareCluster, member_.id(), ShardId(0)}, {id_})
                          .status());
      log = replica::Log::Open(fiber, environment_, options, &recovered);
    }
    ASSIGN_OR_RETURN(log_, std::move(log));
    return absl::OkStatus();
  }

  // As a node does it.
  void Close(Fiber& fiber) {
    if (!is_guarded_) return;
    if (failure_.ok() || replica::IsRefusedReplay(failure_) || absl::IsInternal(failure_))
      replica_->RecordStop();
    if (!failure_.ok() && !replica::IsRefusalOfBuild(std::string(failure_.message()))) return;
    if (journal_) journal_->Maintain(fiber);
    replica::FlushSyncMark(fiber, environment_.disk, BareGroup::kLogDirectory).IgnoreError();
    const std::optional<replica::Divergence>& divergence = replica_->divergence();
    if (!divergence || divergence->is_serving || replica::IsRefusalOfBuild(divergence->message))
      store_->Flush(fiber).IgnoreError();
  }

  // Its end is that of the process.
  void Work(const std::function<absl::Status(Fiber&)>& work) {
    fibers_.Spawn("work", [this, work](Fiber& fiber) {
      const absl::Status status = work(fiber);
      if (!ended_.is_set()) failure_ = status;
      ended_.Set();
    });
  }

  void Serve(Fiber& fiber, Inbox& inbox) {
    while (const std::optional<Delivery> delivery = inbox.Pop(fiber)) (*delivery)(fiber, *this);
  }

  void Tick(Fiber& fiber) {
    std::set<NodeId> connected;
    for (uint64_t number = 1;; ++number) {
      fiber.SleepFor(BareGroup::kTick);
      for (BareMember& peer : group_.members()) {
        if (VersionOf(peer.id()) > 0) {
          connected.insert(peer.id());
          const bool is_silent = !peer.node().running() || PathFrom(peer.id()).loses_all;
          if (is_silent && number % 8 == 0) replica_->PeerSilent(peer.id());
        } else if (connected.erase(peer.id()) > 0) {
          replica_->PeerUnreachable(peer.id());
          replica_->PeerConnectionLost(peer.id());
        } else if (number % 8 == 0) {
          replica_->PeerSilent(peer.id());
        }
      }
      if (is_asleep_) continue;
      replica_->Tick(number);
      is_asleep_ = replica_->FallAsleep();
    }
  }

  absl::Status Compact(Fiber& fiber) {
    for (MonoTime last = fiber.now();; fiber.SleepFor(Milliseconds(250))) {
      if (fiber.now() < last + settings_.compaction_pause) continue;
      last = fiber.now();
      RETURN_IF_ERROR(replica_->CompactLog(fiber, replica::LogPressure::kNone));
      if (log_->stats().segments > 1) replica_->RewriteDormantLog();
    }
  }

  void Compare(Fiber& fiber) {
    for (;; replica_->CompareStates(fiber)) fiber.SleepFor(kBareRound);
  }

  void MaintainJournal(Fiber& fiber) {
    for (;; fiber.SleepFor(kBareRound)) {
      journal_->DropUpTo(id_, replica::DivergenceAlarm::Of(*replica_).builds().UnneededUpTo());
      journal_->Maintain(fiber);
    }
  }

  BareGroup::Path& PathFrom(NodeId peer) { return group_.path(peer, member_.id()); }

  void Post(NodeId to, Delivery delivery, Inbox Process::*inbox = &Process::messages_) {
    BareGroup::Path& path = group_.path(member_.id(), to);
    if (VersionOf(to) == 0 || path.loses_all) return;
    BareMember& peer = group_.member(to);
    ++path.sent;
    path.last_arrival =
        std::max(path.last_arrival + Nanoseconds(1), group_.world().now() + path.delay);
    group_.world().At(path.last_arrival, {to, sim::EventKind::kNemesis, member_.id().value()},
                      [&path, &peer, inbox, incarnation = peer.node().incarnation(),
                       arriving = std::move(delivery)]() mutable {
                        ++path.arrived;
                        if (path.is_cut || peer.replica() == nullptr) return;
                        if (peer.node().incarnation() == incarnation)
                          (peer.process_->*inbox).TryPush(std::move(arriving));
                      });
  }

  void BringUp(Fiber& fiber, NodeId to, raft::Term term, uint64_t number) {
    const std::function<bool()> is_wanted = [&] {
      const raft::Raft& core = replica_->raft();
      return core.role() == raft::Role::kLeader && core.term() == term && sending_[to] == number;
    };
    if (!is_wanted()) return;
    const BareGroup::Path& path = group_.path(member_.id(), to);
    const replica::FeedQueue queue{[&] { return path.sent; }, [&] { return path.arrived; }};
    if (replica::FeedFromLog(fiber, *replica_, *log_, to, is_wanted, queue).ok() || !is_wanted())
      return;
    const absl::StatusOr<raft::Index> sent = SendSnapshot(fiber, to, term);
    if (!sent.ok()) fiber.SleepFor(Milliseconds(100));
    if (sending_[to] == number)
      replica_->SnapshotSent(to, sent.value_or(raft::Index(0)), sent.ok());
  }

  absl::StatusOr<raft::Index> SendSnapshot(Fiber& fiber, NodeId to, raft::Term term) {
    const std::unique_ptr<machine::StoreView> view = replica_->Snapshot();
    ASSIGN_OR_RETURN(const raft::SnapshotMeta meta, LastAppliedIn(fiber, *view));
    if (meta.index == raft::Index(0)) return absl::NotFoundError("there is no state");
    wire::SnapshotChunk chunk;
    ASSIGN_OR_RETURN(chunk.rows, ReadAllRows(fiber, *view));
    for (wire::SnapshotRow& row : chunk.rows) {
      if (settings_.spoils_snapshots && row.key == kChainKey) row.value = "?";
    }
    const wire::SnapshotBegin begin{id_, meta, term, member_.id()};
    const auto answer = std::make_shared<std::optional<absl::Status>>();
    const auto stage = [begin, chunk, answer](Fiber& own, Process& peer) {
      *answer = peer.TakeSnapshot(own, begin, chunk);
    };
    Post(to, stage, &Process::snapshots_arriving_);
    const MonoTime deadline = fiber.now() + kBareSnapshotLimit;
    while (!answer->has_value() && fiber.now() < deadline) fiber.SleepFor(BareGroup::kTick);
    RETURN_IF_ERROR(answer->value_or(absl::DeadlineExceededError("no answer")));
    return meta.index;
  }

  absl::Status TakeSnapshot(Fiber& fiber, const wire::SnapshotBegin& begin,
                            const wire::SnapshotChunk& chunk) {
    const replica::Dormancy& dormancy = replica::Dormancy::Of(*replica_);
    if (!dormancy.accepts_snapshots()) return absl::UnavailableError("dormant");
    replica::SnapshotSums sums;
    for (const wire::SnapshotRow& row : chunk.rows) sums.Add(row);
    ASSIGN_OR_RETURN(const auto writer, snapshots_.Begin(fiber, id_, begin.meta.index));
    for (const wire::Frame& frame : std::initializer_list<wire::Frame>{begin, chunk, sums.end()})
      RETURN_IF_ERROR(writer->Append(fiber, frame));
    RETURN_IF_ERROR(writer->Commit(fiber));
    ASSIGN_OR_RETURN(const auto covered, replica::ReadTermHistory(fiber, snapshots_, begin));
    const raft::Message message{begin.from, replica_->id(), begin.term,
                                raft::InstallSnapshot{begin.meta}};
    if (!dormancy.accepts_snapshots() ||
        !replica::DivergenceAlarm::Of(*replica_).Admits(message, covered))
      return absl::UnavailableError("refused");
    replica_->Receive(message);
    return absl::OkStatus();
  }

  void Receive(NodeId from, const wire::Frame& frame) {
    if (const auto* report = std::get_if<wire::StateReport>(&frame))
      replica_->ReceiveStateReport(from, *report);
    if (const auto* poll = std::get_if<wire::VersionPoll>(&frame))
      replica_->ReceiveVersionPoll(from, *poll);
    if (const auto* question = std::get_if<wire::Question>(&frame))
      replica_->ReceiveQuestion(from, *question);
    if (const auto* answer = std::get_if<wire::Answer>(&frame)) replica_->ReceiveAnswer(*answer);
    if (const auto* forward = std::get_if<wire::Forward>(&frame))
      replica_->ReceiveForward(from, *forward);
    if (const auto* refused = std::get_if<wire::ForwardRefused>(&frame))
      replica_->ReceiveForwardRefused(*refused);
  }

  // PeerLink
  void Send(GroupId, raft::Message message) override {
    const NodeId to = message.to;
    Post(to, [sent = std::move(message)](Fiber&, Process& peer) { peer.replica_->Receive(sent); });
  }
  void SendFrame(NodeId to, wire::Frame frame) override {
    Post(to, [from = member_.id(), sent = std::move(frame)](Fiber&, Process& peer) {
      peer.Receive(from, sent);
    });
  }
  void SendForward(NodeId to, wire::Forward forward) override { SendFrame(to, std::move(forward)); }
  void SendForwardRefused(NodeId to, wire::ForwardRefused refused) override {
    SendFrame(to, std::move(refused));
  }
  void StartSnapshot(GroupId, NodeId to) override {
    if (is_closing_) return;
    fibers_.Spawn("bring_up", [this, to, term = replica_->raft().term(), number = ++sending_[to]](
                                  Fiber& fiber) { BringUp(fiber, to, term, number); });
  }
  void OnMembersChanged(GroupId) override {
    if (replica_ != nullptr && !replica_->is_hosted()) replica_->SetWanted(replica_->members());
  }
  void OnConfigurationChanged(GroupId) override {}
  uint32_t VersionOf(NodeId peer) const override {
    if (!group_.AreConnected(member_.id(), peer)) return 0;
    return std::min(protocol_version_, group_.member(peer).process_->protocol_version_);
  }
  void OnAwake(GroupId) override { is_asleep_ = false; }
  void OnLogGrown() override {}
  std::optional<WallTime> ClockOf(NodeId peer, MonoTime) const override {
    if (VersionOf(peer) == 0) return std::nullopt;
    return group_.member(peer).process_->Wall();
  }

  // Clock
  MonoTime Monotonic() override { return clock_.Monotonic(); }
  WallTime Wall() override { return clock_.Wall() + settings_.wall_offset; }

  BareMember& member_;
  BareGroup& group_;
  BareSettings& settings_;
  const GroupId id_ = settings_.options.group;
  const uint32_t protocol_version_ = settings_.options.protocol_version_max;
  const bool is_guarded_ = settings_.options.replay.is_guarded;
  runtime::Clock& clock_;
  runtime::Environment environment_;
  AlarmObserver observer_{group_};
  replica::SnapshotStore snapshots_{environment_.disk, "shard-0/snapshots"};
  std::unique_ptr<machine::OrderedStore> store_;
  std::optional<replica::OutcomeJournal> journal_;
  std::unique_ptr<replica::Log> log_;
  std::unique_ptr<Replica> replica_;
  Inbox messages_{SIZE_MAX};
  Inbox snapshots_arriving_{SIZE_MAX};
  std::map<NodeId, uint64_t> sending_;  // the number of the newest snapshot for each follower
  bool is_asleep_ = false;
  bool is_closing_ = false;
  absl::Status failure_;
  fiber::Event ended_;
  fiber::Scope fibers_;  // last, because they use all of the above
};

BareMember::BareMember(BareGroup& group, NodeId id)
    : group_(group),
      node_(group.world(), group.host_.network(), {id, absl::StrCat("b", id.value())}) {}

BareMember::~BareMember() = default;

void BareMember::Start() {
  ended_ = absl::OkStatus();
  node_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
    ended_ = std::make_unique<Process>(*this, environment)->Run(fiber);
    group_.on_ended(*this);
  });
}

void BareMember::Stop() {
  if (replica() != nullptr) process_->Stop();
}

Replica* BareMember::replica() const {
  const bool lives = node_.running() || node_.state() == sim::SimNode::State::kPaused;
  return lives && process_ != nullptr ? process_->replica() : nullptr;
}

void BareMember::Spawn(ReplicaCall call) {
  Replica* const own = replica();
  if (own == nullptr) return;
  process_->fibers().Spawn("call",
                           [own, run = std::move(call)](Fiber& fiber) { run(fiber, *own); });
}

BareGroup::BareGroup(Trial& trial, uint64_t size) : trial_(trial), host_(trial) {
  for (uint64_t id = 1; id <= size; ++id) members_.emplace_back(*this, NodeId(id));
}

// A process looks at the other members, so none of them goes before all have ended.
BareGroup::~BareGroup() {
  for (BareMember& one : members_) one.node().Kill();
}

BareMember* BareGroup::leader() {
  BareMember* newest = nullptr;
  for (BareMember& one : members_) {
    if (one.replica() == nullptr || one.replica()->leader() != one.id()) continue;
    if (newest == nullptr || one.replica()->raft().term() > newest->replica()->raft().term())
      newest = &one;
  }
  return newest;
}

bool BareGroup::AreConnected(NodeId one, NodeId other) {
  if (one == other || other == NodeId(0) || other.value() > members_.size()) return false;
  return member(one).replica() != nullptr && member(other).replica() != nullptr &&
         !path(one, other).is_cut;
}

void BareGroup::HealPaths() {
  for (auto& [ends, one] : paths_) {
    one.is_cut = one.loses_all = false;
    one.delay = Path().delay;
  }
}

}  // namespace lockstep::replication
