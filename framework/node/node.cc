#include "framework/node/node.h"

#include <algorithm>
#include <list>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/members/member_change.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_scheduler.h"
#include "framework/node/backup/backup_service.h"
#include "framework/node/client_port.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/node/directory/identity.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/holds/held_groups.h"
#include "framework/node/hosted_groups.h"
#include "framework/node/main_group_news.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/monitoring/node_metrics.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/node/node_networks.h"
#include "framework/node/peers/refusal_filter.h"
#include "framework/node/public_id.h"
#include "framework/node/safety/member_safety.h"
#include "framework/node/safety/rival_watch.h"
#include "framework/node/shard.h"
#include "framework/node/storage/older_store.h"
#include "framework/node/storage/storage_watch.h"
#include "framework/node/storage/store_care.h"
#include "framework/node/storage/store_return.h"
#include "framework/node/threads/client_threads.h"
#include "framework/node/threads/view_lender.h"
#include "framework/node/timeouts.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replay_check.h"
#include "framework/replica/store_space.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::replica {
namespace {

// How long a node that has to stop still answers those that wait, the one who had it removed among
// them: it may hear of that from a peer's refusal only, and applies nothing any more.
constexpr Duration kFarewellTimeout = kChangeTimeout + Seconds(1);
// How long a node that stops waits for somebody else to lead.
constexpr Duration kHandOverTimeout = Seconds(2);
constexpr Duration kFinalFlushTimeout = Seconds(10);
constexpr Duration kRegisterTimeout = Seconds(5);
constexpr Duration kRegisterPause = Milliseconds(50);
constexpr Duration kAgreePause = Milliseconds(200);
// Further groups get none, because there may be thousands.
constexpr limits::Tunable<size_t> kFirstGroupHashHistoryBytes{"node.hash_history_bytes",
                                                              2 * 1024 * 1024, 0, 4096};

// One shard of a running node; RunNode's locals, with names.
class NodeShard final {
 public:
  NodeShard(NodeNetworks& networks, const NodeOptions& options, NodeShared& shared,
            StoreReturn& store_return, std::unique_ptr<machine::OrderedStore>& store)
      : networks_(networks),
        environment_(networks.environment()),
        options_(options),
        shared_(shared),
        store_return_(store_return),
        directory_(shared.directory),
        slot_(shared.directory.slot(environment_.shard)),
        client_(environment_, shared.directory, options.group),
        shards_(shared.directory.shard_count()),
        store_(store) {}
  ~NodeShard() { slot_.monitor = nullptr; }

  absl::Status Open(Fiber& fiber) {
    ASSIGN_OR_RETURN(groups_, GroupsOf(options_));
    const std::string directory = ShardPath(environment_.shard);
    ASSIGN_OR_RETURN(identity_, Claim(fiber, directory));
    RETURN_IF_ERROR(OpenStore(fiber, directory));
    ASSIGN_OR_RETURN(shard_, Shard::Open(fiber, environment_, *store_, ShardOptionsOf(directory),
                                         options_.observer));
    ShowHistory(shard_->admission().members().history());
    RETURN_IF_ERROR(OpenGroups(fiber));
    hosted_ = std::make_unique<HostedGroups>(networks_, directory_, options_, *shard_);
    RETURN_IF_ERROR(hosted_->OpenRecorded(fiber));
    if (options_.replay.build != 0) AnnounceOpenedGroups(environment_, directory_);
    if (environment_.shard != ShardId(0)) return absl::OkStatus();
    RETURN_IF_ERROR(rivals_.Load(fiber));
    StartModules();
    metrics_ = std::make_unique<NodeMetrics>(client_, environment_, options_);
    metrics_->AddConnections(networks_.connections());
    AddTelemetry();
    AddReadyChecks();
    modules_.front().AddPages(*metrics_);
    RETURN_IF_ERROR(ListenForMetrics());
    RETURN_IF_ERROR(Listen());
    modules_.front().AddMetrics(*client_ports_.front());
    return absl::OkStatus();
  }

  absl::Status Run(Fiber& fiber, fiber::Event& stop) {
    fiber::Scope requests(environment_.scheduler);
    // Also when this fiber is unwound, nothing may point here any more.
    struct Published {
      ShardDirectory::Slot& slot;
      ~Published() {
        slot.shard = nullptr;
        slot.requests = nullptr;
        slot.safety = nullptr;
        slot.rivals = slot.news->rivals = nullptr;
        // The members stay: if this shard comes back, nobody tells it again.
      }
    } published{slot_};
    slot_.shard = shard_.get();
    slot_.calls = &shard_->calls();
    slot_.requests = &requests;
    slot_.has_peer_tls = options_.peer_tls.has_value();
    if (environment_.shard == ShardId(0)) shard_->SetDeparting(slot_.news->departing);
    shard_->admission().SetHistory(slot_.news->history);
    shard_->SetMembers(slot_.members);
    if (auto early = std::exchange(slot_.early, std::nullopt)) {
      for (auto& [deadline, serve] : *early) {
        if (deadline > fiber.now()) requests.Spawn("group.request", std::move(serve));
      }
    }
    fiber::Scope scope(environment_.scheduler);
    absl::Status ended;
    fiber::Event over;
    networks_.Spawn(scope);
    scope.Spawn("node.shard", [&](Fiber& running) {
      ended = shard_->Run(running);
      // Whoever asked for the removal of this node hears that it is done.
      if (absl::IsFailedPrecondition(ended)) StopServing(running, kFarewellTimeout);
      over.Set();
    });
    for (auto& listener : metrics_listeners_) {
      scope.Spawn("node.metrics",
                  [this, &listener](Fiber& serving) { metrics_http_->Serve(serving, *listener); });
    }
    scope.Spawn("node.holds",
                [&](Fiber& own) { WatchHolds(own, environment_, directory_, client_, *shard_); });
    scope.Spawn("node.register", [&](Fiber& telling) { Register(telling); });
    if (environment_.shard == ShardId(0) && options_.is_new_cluster)
      scope.Spawn("node.agree", [&](Fiber& agreeing) { RaiseFurtherGroups(agreeing); });
    if (environment_.shard == ShardId(0) && options_.disk_reserve_bytes > 0) {
      scope.Spawn("node.reserve", [&](Fiber& watching) {
        WatchReserve(watching, environment_, options_.disk_reserve_bytes);
      });
    }
    for (GroupModules& modules : modules_) modules.Spawn(scope);
    if (options_.describe_hosted) {
      scope.Spawn("node.open_groups", [&](Fiber& opening) {
        ended = hosted_->OpenWanted(opening);
        over.Set();
      });
    }
    if (environment_.shard == ShardId(0)) modules_.front().manager().SpawnHosting(scope, *hosted_);
    if (environment_.shard == ShardId(0) && options_.backup.scheduler) {
      scope.Spawn("node.backups", [this](Fiber& own) { RunBackupSchedules(own); });
    }
    if (environment_.shard == ShardId(0)) StartSafetyChecks(scope);
    if (monitor_)
      scope.Spawn("node.load", [this](Fiber& own) { KeepLoadLogs(own, client_, environment_); });
    scope.Spawn("node.store", [&](Fiber& waiting) {
      store_return_.Await(waiting, *shard_);
      takes_store_back_ = true;
      ended = absl::AbortedError("the store that was set aside is whole: it is taken back");
      over.Set();
    });
    scope.Spawn("node.stop", [&](Fiber& waiting) {
      stop.Wait(waiting);
      Drain(waiting);
      over.Set();
    });
    fiber::Scope accepting(environment_.scheduler);
    accepting_ = &accepting;
    for (auto& port : client_ports_) port->Spawn(accepting);
    over.Wait(fiber);
    return ended;
  }

  // After Run, which returned `ended`.
  void Close(Fiber& fiber, const absl::Status& ended) {
    if (!options_.replay.is_guarded) return;
    // The remedy for a refused replay or an exception in Apply is another program.
    if (ended.ok() || IsRefusedReplay(ended) || absl::IsInternal(ended)) shard_->Stop();
    // The other members' program could not replay what this one has rightly applied.
    if (ended.ok() || IsRefusalOfBuild(std::string(ended.message())))
      shard_->SaveState(fiber, fiber.now() + kFinalFlushTimeout);
  }

  // It ended so that the store that was set aside can take this one's place.
  bool takes_store_back() const { return takes_store_back_; }
  // Why the store is of no use; OK if it is, or if that is not why the shard ended.
  absl::Status store_failure() const {
    if (shard_ != nullptr && shard_->log_failed()) return absl::OkStatus();
    if (store_ == nullptr) return store_failure_;
    // (It goes on without space, as long as it need not be opened again.)
    if (LacksSpace(*store_) && store_->StartFlush().ok()) return absl::OkStatus();
    return store_->health();
  }
  // Nothing if it could not be read.
  std::optional<bool> has_other_voter() const {
    return shard_ != nullptr ? shard_->HasOtherVoter() : has_other_voter_;
  }

 private:
  absl::StatusOr<Identity> Claim(Fiber& fiber, const std::string& directory) {
    // 0 is "unknown".
    const uint64_t drawn = std::max<uint64_t>(1, environment_.random.Draw("directory.id"));
    Identity wanted{FormatWithEncryption(FormatOf(options_.protocol_version_max),
                                         NodeCipherOf(options_.log) != nullptr),
                    options_.cluster,
                    environment_.node,
                    shards_,
                    drawn,
                    InitialMembers(options_.members, options_.names)};
    return ClaimDirectory(fiber, environment_.disk, directory, wanted);
  }

  absl::Status OpenStore(Fiber& fiber, const std::string& directory) {
    auto store = OpenStoreIfInDoubt(fiber, environment_, options_);
    if (store.ok() && *store != nullptr) {
      const std::unique_ptr<machine::OrderedStore> in_doubt = *std::move(store);
      ReadVoters(fiber, directory);
      const ShardInDoubt shard{identity_.cluster, Groups(), has_other_voter_.value_or(false)};
      if (absl::Status kept =
              CheckUnlistedFilesMayGo(fiber, environment_, options_, shard, *in_doubt);
          !kept.ok()) {
        store_failure_ = in_doubt->health();
        return kept;
      }
      store = nullptr;
    }
    if (store.ok()) store = options_.open_store(fiber, environment_, directory);
    if (!store.ok()) {
      if (!absl::IsResourceExhausted(store.status())) ReadVoters(fiber, directory);
      return store_failure_ = store.status();
    }
    store_ = *std::move(store);
    return absl::OkStatus();
  }

  void ReadVoters(Fiber& fiber, const std::string& directory) {
    PeerRecords records(environment_.disk, directory);
    if (!records.Load(fiber).ok()) return;
    has_other_voter_ = records.HasOtherVoter(environment_.node, identity_.initial);
  }

  ShardOptions ShardOptionsOf(const std::string& directory) {
    ShardOptions shard = CommonShardOptions(options_);
    shard.cluster = identity_.cluster;
    shard.directory = directory;
    shard.groups = Groups();
    shard.members = std::make_shared<const MemberList>(InitialList(identity_.initial));
    shard.directory_id = identity_.directory;
    shard.advertised = OwnAddress(options_.peer_advertise);
    shard.listen =
        options_.peer_listen.empty() ? shard.advertised : OwnAddress(options_.peer_listen);
    shard.on_members = [this](const std::shared_ptr<const MemberList>& list) {
      ShareHistory();
      TellShards(list);
    };
    shard.on_membership = [this](const Replica& replica) {
      if (replica.group() == options_.group) AnnounceDepartures(environment_, directory_, replica);
    };
    return shard;
  }

  // Those of this shard.
  std::vector<GroupId> Groups() const {
    std::vector<GroupId> here;
    for (const GroupOptions& one : groups_) {
      if (directory_.ShardOf(one.group) == environment_.shard) here.push_back(one.group);
    }
    return here;
  }

  const runtime::Address& OwnAddress(const std::vector<runtime::Address>& given) const {
    const auto& own = given.empty() ? options_.members.at(environment_.node) : given;
    CHECK_LT(environment_.shard.value(), own.size()) << "one peer address per shard";
    return own[environment_.shard.value()];
  }

  void ShowHistory(uint64_t tag) {
    if (NamesCluster(tag)) directory_.public_id().Set(PublicClusterId(identity_.cluster, tag));
  }

  // Runs before any answer that depends on the entry which began the history.
  void ShareHistory() {
    const Replica* const first = shard_->group(options_.group);
    const uint64_t tag = first != nullptr ? first->history_tag() : 0;
    if (tag == 0 || std::exchange(slot_.news->history, tag) == tag) return;
    ShowHistory(tag);
    shard_->admission().SetHistory(tag);
    for (ShardId shard(0); shard.value() < shards_; ++shard) {
      if (shard == environment_.shard) continue;
      environment_.mailbox.Post(shard, [&directory = directory_, shard, tag] {
        ShardDirectory::Slot& slot = directory.slot(shard);
        slot.news->history = tag;
        if (slot.shard != nullptr) slot.shard->admission().SetHistory(tag);
      });
    }
  }

  void TellShards(const std::shared_ptr<const MemberList>& list) {
    for (uint32_t i = 0; i < shards_; ++i) {
      const ShardId shard(i);
      if (shard == environment_.shard) continue;
      environment_.mailbox.Post(shard, [&directory = directory_, shard, list] {
        ShardDirectory::Slot& slot = directory.slot(shard);
        // (Every group has a list, and only one changes.)
        if (slot.members != nullptr && slot.members->version > list->version) return;
        slot.members = list;
        if (slot.shard != nullptr) slot.shard->SetMembers(list);
      });
    }
  }

  // Lets the cluster know this shard's directory, and what this node says of itself. Suspends,
  // until it is known.
  void Register(Fiber& fiber) {
    for (;;) {
      const std::shared_ptr<const MemberList> list = shard_->members();
      const Member* self = list->Find(environment_.node);
      if (self != nullptr) {
        MemberChange change = Untold(*self);
        if (change.steps.empty()) return;
        (void)client_.ChangeMembers(fiber, std::move(change), fiber.now() + kRegisterTimeout);
      }
      fiber.SleepFor(kRegisterPause);
    }
  }

  // After a restart this node no longer knows that these groups are as new as the cluster.
  void RaiseFurtherGroups(Fiber& fiber) {
    for (size_t i = 1; i < groups_.size(); ++i) {
      if (PinnedMachineVersion(groups_[i]) > 0) continue;
      while (!RaiseMachineVersion(fiber, groups_[i].group).ok()) fiber.SleepFor(kAgreePause);
    }
  }

  // 0: none. A service that predates versions pins only the groups that run its own machine.
  uint32_t PinnedMachineVersion(const GroupOptions& group) const {
    const bool is_other_service =
        std::ranges::any_of(options_.modules, &ModuleSpec::predates_versions) &&
        std::ranges::count(options_.groups, group.group, &GroupOptions::group) > 0 &&
        std::ranges::none_of(group.modules, &ModuleSpec::predates_versions);
    return is_other_service ? 0 : options_.initial_machine_version;
  }

  absl::Status RaiseMachineVersion(Fiber& fiber, GroupId group) {
    const MonoTime deadline = fiber.now() + kRegisterTimeout;
    return client_.Of(group).Ask(fiber, deadline, [deadline](Fiber& serving, Replica& replica) {
      const auto is_raised = [&] {
        return replica.status().machine_version == replica.status().highest_machine_version;
      };
      // An unused group gets its versions here from a quorum. FinishUpgrade needs all members.
      if (!is_raised()) replica.CatchUp(serving, deadline).IgnoreError();
      return is_raised() ? absl::OkStatus() : replica.FinishUpgrade(serving, deadline);
    });
  }

  MemberChange Untold(const Member& known) const {
    MemberChange change;
    if (known.directory(environment_.shard) != identity_.directory) {
      Member self;
      self.id = environment_.node;
      self.directories.resize(shards_);
      self.directories[environment_.shard.value()] = identity_.directory;
      change.steps.push_back({MemberStep::Kind::kRegister, std::move(self)});
    }
    const bool has_news = known.name != options_.name || known.client_urls != options_.client_urls;
    if (environment_.shard == ShardId(0) && !options_.name.empty() && has_news) {
      Member self;
      self.id = environment_.node;
      self.name = options_.name;
      self.client_urls = options_.client_urls;
      change.steps.push_back({MemberStep::Kind::kPublish, std::move(self)});
    }
    return change;
  }

  absl::Status OpenGroups(Fiber& fiber) {
    InitializeMainVersions(options_, slot_);
    for (const GroupOptions& one : groups_) {
      if (directory_.ShardOf(one.group) != environment_.shard) continue;
      RETURN_IF_ERROR(OpenGroup(fiber, one));
    }
    return absl::OkStatus();
  }

  absl::Status OpenGroup(Fiber& fiber, const GroupOptions& group) {
    ReplicaOptions replica = CommonReplicaOptions(options_);
    replica.group = group.group;
    replica.members = InitialList(identity_.initial);
    // So that it opens the further keyspaces that the mirror has.
    if (options_.mirror != nullptr) replica.members.founders = {environment_.node};
    const bool is_first = group.group == options_.group;
    if (is_first) replica.hash_history_bytes = kFirstGroupHashHistoryBytes();
    // A further group may get its first entry in the middle of a rolling upgrade.
    if (is_first || options_.is_new_cluster) replica.initial_machine_version = UINT32_MAX;
    if (const uint32_t pinned = PinnedMachineVersion(group); pinned > 0)
      replica.initial_machine_version = pinned;
    const bool follows_main = std::ranges::count(options_.more_groups, group.group) > 0 &&
                              std::ranges::any_of(options_.modules, &ModuleSpec::predates_versions);
    replica.founding = is_first ? MainGroupFounding(environment_, directory_, options_)
                                : FurtherGroupFounding(environment_, directory_, follows_main);
    FollowRivalWatch(directory_.public_id(), replica);
    replica.keeps_removed = ManagesGroups(options_);
    for (const Member& member : identity_.initial) replica.bootstrap.voters.push_back(member.id);
    ASSIGN_OR_RETURN(Replica* const opened, shard_->AddGroup(fiber, replica, group.make_machine()));
    if (group.on_event) opened->SetSubscriber(group.on_event);
    return absl::OkStatus();
  }

  // The shard's own network would dial S3 with the peers' TLS.
  void RunBackupSchedules(Fiber& fiber) {
    const runtime::Environment& own = environment_;
    runtime::Environment unencrypted{
        own.node, own.shard,   own.scheduler, own.clock,        own.random, networks_.monitors(),
        own.disk, own.offload, own.mailbox,   own.fault_points, own.trace};
    options_.backup.scheduler->Run(fiber, unencrypted, directory_, options_);
  }

  void StartModules() {
    const auto own = std::make_shared<ModuleSpec>();
    own->start = [this](const ModuleHost& host) {
      StartAdminModule(host, options_, identity_.cluster);
      StartBackupModule(host, options_, directory_);
    };
    // In front, where they see which of their methods the service has left without a guard.
    groups_.front().modules.insert(groups_.front().modules.begin(), own);
    for (const GroupOptions& one : groups_)
      modules_.emplace_back(environment_, directory_, one, modules_.empty() ? &options_ : nullptr);
  }

  absl::Status Listen() {
    for (GroupModules& modules : modules_) {
      const GroupOptions& one = modules.options();
      const bool is_first = one.group == options_.group;
      if (!is_first && one.client_listen.empty() && one.client_listen_plain.empty()) continue;
      client_ports_.push_back(
          modules.MakePort(*metrics_, is_first ? hosted_->port_budget() : PortBudget()));
      RETURN_IF_ERROR(client_ports_.back()->Listen(networks_.clients(), one.client_listen));
      RETURN_IF_ERROR(client_ports_.back()->Listen(networks_.plain(), one.client_listen_plain));
    }
    return absl::OkStatus();
  }

  void AddReadyChecks() {
    NodeHealth& health = metrics_->health();
    if (groups_.size() > 1)
      health.AddReadyCheck(*metrics_, "groups",
                           std::bind_front(&MemberSafety::CheckHasCopies, &safety_));
    health.AddReadyCheck(*metrics_, "single_cluster",
                         std::bind_front(&RivalWatch::Check, &rivals_));
  }

  void StartSafetyChecks(fiber::Scope& scope) {
    slot_.safety = &safety_;
    slot_.rivals = slot_.news->rivals = &rivals_;
    scope.Spawn("node.copies", [this](Fiber& own) { safety_.Serve(own); });
    scope.Spawn("node.rivals", [this](Fiber& own) { rivals_.Run(own); });
  }

  void AddTelemetry() {
    if (options_.telemetry != nullptr) {
      slot_.monitor = &monitor_.emplace(environment_, networks_.monitors(), *options_.telemetry);
    }
    metrics_->metrics().AddGroup([this](Fiber& fiber, edge::MetricText& text) {
      client_ports_.front()->CollectMetrics(fiber, text);
      networks_.WriteMetrics(text);
      if (!monitor_) return;
      const ClientThreads* const threads = slot_.client_threads;
      monitor_->WriteMetrics(
          text, threads != nullptr ? threads->SumTotals() : telemetry::RequestTotals());
    });
  }

  absl::Status ListenForMetrics() {
    if (options_.metrics_listen.empty() && options_.metrics_listen_tls.empty())
      return absl::OkStatus();
    metrics_http_ = std::make_unique<edge::HttpServer>(environment_.scheduler, environment_.trace,
                                                       modules_.front().guarded_pages());
    for (const runtime::Address& address : options_.metrics_listen) {
      ASSIGN_OR_RETURN(auto listener, networks_.monitors().Listen(address));
      metrics_listeners_.push_back(std::move(listener));
    }
    for (const runtime::Address& address : options_.metrics_listen_tls) {
      ASSIGN_OR_RETURN(auto listener, networks_.secure_monitors().Listen(address));
      metrics_listeners_.push_back(std::move(listener));
    }
    return absl::OkStatus();
  }

  void StopServing(Fiber& fiber, Duration timeout) {
    // Who comes now is refused at once and goes to another node.
    accepting_->Cancel();
    for (auto& port : client_ports_) port->StopListening();
    const MonoTime until = fiber.now() + timeout;
    hosted_->StopServing(until);
    for (auto& port : client_ports_) port->Shutdown(fiber, until);
    hosted_->AwaitStopped(fiber);
    if (monitor_) monitor_->Flush(fiber, until);
  }

  // First the leaderships, while everybody is served as ever; then the clients. The other shards
  // are there as long as shard 0 has clients.
  void Drain(Fiber& fiber) {
    const MonoTime until = fiber.now() + options_.drain_timeout;
    shard_->HandOver(fiber, fiber.now() + std::min(kHandOverTimeout, options_.drain_timeout / 2));
    if (environment_.shard == ShardId(0)) {
      StopServing(fiber, until - fiber.now());
    } else {
      shared_.drained[environment_.shard.value()].Wait(fiber, until);
    }
  }

  NodeNetworks& networks_;
  runtime::Environment& environment_;
  const NodeOptions& options_;
  NodeShared& shared_;
  StoreReturn& store_return_;
  ShardDirectory& directory_;
  ShardDirectory::Slot& slot_;
  GroupClient client_;
  MemberSafety safety_{client_, environment_, options_};
  RivalWatch rivals_{client_, environment_, options_, directory_.public_id()};
  uint32_t shards_;
  std::vector<GroupOptions> groups_;     // of the node
  absl::Status store_failure_;           // while there is none
  std::optional<bool> has_other_voter_;  // while there is no shard
  bool takes_store_back_ = false;
  Identity identity_;
  std::optional<telemetry::RequestMonitor> monitor_;
  std::unique_ptr<machine::OrderedStore>& store_;  // outlives the views that client threads hold
  std::unique_ptr<Shard> shard_;
  std::unique_ptr<HostedGroups> hosted_;
  fiber::Scope* accepting_ = nullptr;  // on the stack of Run
  std::list<GroupModules> modules_;    // of each of groups_; only on shard 0
  std::unique_ptr<NodeMetrics> metrics_;
  std::vector<std::unique_ptr<ClientPort>> client_ports_;
  std::vector<std::unique_ptr<runtime::Listener>> metrics_listeners_;
  std::unique_ptr<edge::HttpServer> metrics_http_;
};

struct ShardEnd final {
  absl::Status status;
  absl::Status store_failure;  // see NodeShard
  bool takes_store_back = false;
  Duration ran{0};
  std::optional<bool> has_other_voter;
};

ShardEnd OpenAndRun(Fiber& fiber, runtime::Environment& environment, NodeShard&& shard,
                    fiber::Event& stop) {
  absl::Status status = shard.Open(fiber);
  const MonoTime opened = fiber.now();
  if (status.ok()) {
    environment.trace.Emit(runtime::TraceLevel::kInfo, "node.started", {});
    status = shard.Run(fiber, stop);
    shard.Close(fiber, status);
    environment.trace.Emit(runtime::TraceLevel::kInfo, "node.stopped",
                           {{"status", status.ToString()}});
  }
  return {std::move(status), shard.store_failure(), shard.takes_store_back(), fiber.now() - opened,
          shard.has_other_voter()};
}

// Until the shard ends; nothing of it is left then.
ShardEnd RunOnce(Fiber& fiber, NodeNetworks& networks, const NodeOptions& options,
                 NodeShared& shared, StoreReturn& store_return, fiber::Event& stop) {
  runtime::Environment& environment = networks.environment();
  ViewLender& lender = *shared.directory.slot(environment.shard).lender;
  std::unique_ptr<machine::OrderedStore> store;
  const absl::Cleanup close = [&] { lender.OnStoreClosing(); };
  ShardEnd end = OpenAndRun(fiber, environment,
                            NodeShard(networks, options, shared, store_return, store), stop);
  lender.AwaitReturns(fiber);
  return end;
}

}  // namespace

namespace {

absl::Status RunShard(Fiber& fiber, runtime::Environment& given, const NodeOptions& options,
                      NodeShared& shared, fiber::Event& stop) {
  RefusalFilter filter(given.trace, given.scheduler);
  StorageWatch watch(filter, shared.directory.storage(given.shard));
  SealedDisk disk(given.disk, NodeCipherOf(options.log), given.random);
  runtime::Environment environment{
      given.node, given.shard,   given.scheduler, given.clock,        given.random, given.network,
      disk,       given.offload, given.mailbox,   given.fault_points, watch};
  ASSIGN_OR_RETURN(const auto networks, NodeNetworks::Open(fiber, environment, options));
  StoreCare care(environment, {.directory = ShardPath(environment.shard),
                               .store_name = options.store_name,
                               .has_peers = options.members.size() > 1,
                               .reader = options.store_reader});
  StoreReturn store_return(environment, options.store_reader, care.aside());
  ViewLender lender(environment, shared.directory);
  for (;;) {
    const ShardEnd end = RunOnce(fiber, *networks, options, shared, store_return, stop);
    if (end.status.ok() || stop.is_set()) return end.status;
    if (end.takes_store_back) {
      RETURN_IF_ERROR(care.TakeBack(fiber));
      continue;
    }
    if (end.has_other_voter) care.SetHasPeers(*end.has_other_voter);
    ASSIGN_OR_RETURN(const bool again, care.Mend(fiber, end.status, end.store_failure, end.ran));
    if (!again) return end.status;
  }
}

}  // namespace

absl::Status RunNode(Fiber& fiber, runtime::Environment& environment, const NodeOptions& options,
                     NodeShared& shared, fiber::Event& stop) {
  if (options.mirror != nullptr) shared.directory.public_id().SetIsStandby();
  if (options.backup.scheduler && options.backup.scheduler->ChecksForFence())
    shared.directory.public_id().AwaitFenceCheck();
  absl::Status ended = RunShard(fiber, environment, options, shared, stop);
  if (environment.shard != ShardId(0)) return ended;
  for (uint32_t i = 1; i < shared.directory.shard_count(); ++i) {
    environment.mailbox.Post(ShardId(i), [&shared, i] { shared.drained[i].Set(); });
  }
  return ended;
}

}  // namespace lockstep::replica
