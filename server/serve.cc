#include "server/serve.h"

#include <algorithm>
#include <atomic>
#include <latch>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "disk/data_directory.h"
#include "disk/file_thread.h"
#include "disk/posix_disk.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/fiber/sync.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/node.h"
#include "framework/node/peers/node_members.h"
#include "framework/node/threads/client_threads.h"
#include "net/environment.h"
#include "net/system_devices.h"
#include "net/turn_meter.h"
#include "server/admin/diagnostics.h"
#include "server/backups/target_check.h"
#include "server/config/log_outputs.h"
#include "server/directory/encryption_keys.h"
#include "server/directory/etcd_fence.h"
#include "server/directory/forced_mark.h"
#include "server/directory/log_place.h"
#include "server/directory/node_directory.h"
#include "server/directory/restore_target.h"
#include "server/directory/self_signed.h"
#include "server/memory/node_memory.h"
#include "server/process/build_id.h"
#include "server/process/client_refusals.h"
#include "server/process/host_limits.h"
#include "server/process/long_turns.h"
#include "server/process/loop_watch.h"
#include "server/process/process_figures.h"
#include "server/process/process_health.h"
#include "server/restart/certificate_gate.h"
#include "server/restart/running_rehearsal.h"
#include "server/serve_force.h"
#include "server/serve_identity.h"
#include "server/standby/run_standby.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

// The shards of a node and how they end together. All but Stopper::stop belongs to shard 0's
// thread.
class NodeRun final {
 public:
  NodeRun(net::NodeRuntime& runtime, const replica::NodeOptions& options,
          replica::NodeShared& shared, uint32_t client_threads)
      : runtime_(runtime),
        options_(options),
        shared_(shared),
        client_threads_(options, shared_.directory, client_threads),
        client_threads_ended_(client_threads),
        stops_(runtime.shard_count()),
        running_(runtime.shard_count()) {}

  absl::Status Run(NodeOwner& owner, LongTurns& long_turns, ClientRefusals& refusals) {
    owner.Attach(runtime_.shard(ShardId(0)).loop(), [this] { OnStop(); });
    runtime_.Run([this, &long_turns, &refusals](net::ShardRuntime& shard) {
      const LoopWatch watch;
      net::TurnMeter meter(shard.loop(), shard.environment().trace, [&] { long_turns.Note(); });
      const runtime::Environment& given = shard.environment();
      ClientRefusals::Watch trace(given.trace, refusals);
      runtime::Environment environment{given.node,         given.shard,   given.scheduler,
                                       given.clock,        given.random,  given.network,
                                       given.disk,         given.offload, given.mailbox,
                                       given.fault_points, trace};
      if (given.shard.value() < runtime_.shard_count()) return RunShard(shard, environment);
      RunClientThread(shard, environment);
    });
    owner.Detach();
    return result_;
  }

 private:
  void RunShard(net::ShardRuntime& shard, runtime::Environment& environment) {
    fiber::Scope scope(environment.scheduler);
    scope.Spawn("node", [&](Fiber& fiber) {
      absl::Status ended = replica::CheckLogIsPresent(fiber, environment.disk,
                                                      replica::ShardPath(environment.shard));
      if (ended.ok()) {
        ended = replica::RunNode(fiber, environment, options_, shared_,
                                 stops_[environment.shard.value()]);
      }
      environment.mailbox.Post(ShardId(0), [this, ended = std::move(ended)] { OnEnded(ended); });
    });
    shard.Run();
    client_threads_ended_.wait();  // they may be reading this shard's store
    scope.Cancel();
  }

  void RunClientThread(net::ShardRuntime& thread, runtime::Environment& environment) {
    fiber::Scope scope(environment.scheduler);
    scope.Spawn("client_thread", [&](Fiber& fiber) { client_threads_.Run(fiber, environment); });
    thread.Run();
    scope.Cancel();
    client_threads_ended_.count_down();
  }

  void OnStop() {
    if (is_stopping_) runtime_.Stop();
    StopAll();
  }

  void StopAll() {
    is_stopping_ = true;
    runtime::Mailbox& mailbox = runtime_.shard(ShardId(0)).environment().mailbox;
    for (uint32_t i = 0; i < runtime_.shard_count(); ++i) {
      mailbox.Post(ShardId(i), [this, i] { stops_[i].Set(); });
    }
  }

  // The first failure is the node's; one shard does not work without the others.
  void OnEnded(const absl::Status& ended) {
    if (result_.ok()) result_ = ended;
    CHECK_GT(running_, 0u);
    if (--running_ == 0) return runtime_.Stop();
    if (!is_stopping_) StopAll();
  }

  net::NodeRuntime& runtime_;
  const replica::NodeOptions& options_;
  replica::NodeShared& shared_;
  replica::ClientThreads client_threads_;
  std::latch client_threads_ended_;
  std::vector<fiber::Event> stops_;  // by ShardId, each its shard's
  uint32_t running_;
  bool is_stopping_ = false;
  absl::Status result_;
};

bool HasNoGrpc(const replica::NodeOptions& options) {
  return replica::IsHttpOnly(replica::GroupLikeFirst(options, options.group));
}

net::NodeOptions RuntimeOptions(const ServePlan& plan, const net::JsonTrace::Options& trace,
                                size_t stack_bytes) {
  net::NodeOptions options;
  options.node = plan.config.self;
  options.shard_count = plan.config.shards;
  options.client_threads = plan.client_threads;
  options.trace = trace;
  options.scheduler.stack_bytes = stack_bytes;
  return options;
}

replica::NodeOptions ReplicaOptions(const ServePlan& plan, const NodeService& service,
                                    const disk::DataDirectory& held, const NodeMemory& memory,
                                    const encryption::DirectoryCipher& cipher) {
  replica::NodeOptions options = NodeOptionsOf(plan, service);
  if (cipher != nullptr) options.log.cipher = cipher.get();
  UseRocksStores([&held] { return held.CurrentPath(); }, options, memory.StoreOptions(options));
  memory.AddMetrics(options);
  return options;
}

void WarnOfClearToken(const ServePlan& plan, runtime::Trace& trace) {
  const replica::NodeOptions& node = plan.config.node;
  const auto& plain = plan.config.client_tls ? node.client_listen_plain : node.client_listen;
  if (!plan.admin || plan.admin->token.empty() || std::ranges::all_of(plain, edge::IsOnThisHost))
    return;
  trace.Emit(runtime::TraceLevel::kWarning, "serve.admin_token_unencrypted",
             {{"advice", "use https:// in --listen-client-urls"}});
}

void LogConfiguration(const ServePlan& plan, runtime::Trace& trace) {
  if (!plan.ignored.empty()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.flags_ignored",
               {{"flags", absl::StrJoin(plan.ignored, " ")}});
  }
  LogOpenPorts(plan.open_ports, trace);
  WarnOfClearToken(plan, trace);
  if (plan.is_encrypted && !plan.backup_schedules.targets.empty() && !plan.backup_schedules.key) {
    trace.Emit(runtime::TraceLevel::kWarning, "backup.unencrypted",
               {{"advice",
                 "the data directory is encrypted, but scheduled backups are not: use "
                 "--backup-key-file instead of --backup-unencrypted"}});
  }
  trace.Emit(
      runtime::TraceLevel::kInfo, "serve.start",
      {{"name", plan.config.node.name},
       {"cluster", absl::StrCat(absl::Hex(plan.config.node.cluster.value()))},
       {"member", absl::StrCat(absl::Hex(plan.config.self.value()))},
       {"data_dir", plan.data_dir},
       {"encrypted", int{plan.is_encrypted}},
       {"client_threads", plan.client_threads},
       {"memory_limit_bytes", plan.memory.limit},
       {"peers_at", absl::StrJoin(plan.config.node.peer_listen, ",")},
       {"clients_at", absl::StrJoin(plan.config.node.client_listen, ",")},
       {"clients_in_the_clear_at", absl::StrJoin(plan.config.node.client_listen_plain, ",")}});
}

absl::Status LogEnd(const ServePlan& plan, runtime::Trace& trace, absl::Status ended) {
  const bool was_removed = replica::WasRemoved(ended);
  // Whoever called says on standard error why a node has failed; the log may be elsewhere.
  const std::vector<std::string>& outputs = plan.log_outputs;
  const bool is_told = std::find(outputs.begin(), outputs.end(), kStandardError) != outputs.end();
  if (was_removed || (!ended.ok() && !is_told)) {
    trace.Emit(runtime::TraceLevel::kError, was_removed ? "serve.removed" : "serve.failed",
               {{"reason", std::string(ended.message())}});
  }
  return was_removed ? absl::OkStatus() : ended;
}

// Settles in `plan` who the node is. restart/host_rehearsal.h makes the same checks without
// effects.
absl::Status ServeWith(const net::JsonTrace::Options& lines, ServePlan& plan,
                       const NodeService& service, NodeOwner& owner) {
  RETURN_IF_ERROR(CheckIsNotEtcdsBlocking(plan.data_dir));
  RETURN_IF_ERROR(CheckIsRestored(plan.data_dir));
  if (plan.standby_of.empty()) RETURN_IF_ERROR(CheckIsNoStandbyBlocking(plan.data_dir));
  ASSIGN_OR_RETURN(const auto directory, disk::DataDirectory::LockBlocking(plan.data_dir));
  RETURN_IF_ERROR(CheckMasterKeysBlocking(directory->path(), plan.master_keys));
  ASSIGN_OR_RETURN(const PlacedLogs logs,
                   PlaceLogsBlocking(directory->path(), plan.wal_dir, plan.config.shards));
  RETURN_IF_ERROR(
      NameSelfSignedBlocking(directory->path(), net::SystemClock().Wall(), plan.config));
  RETURN_IF_ERROR(ClaimForServiceBlocking(directory->path(), service.name()));
  net::JsonTrace memory_trace(lines, plan.config.self, ShardId(0));
  ASSIGN_OR_RETURN(const encryption::DirectoryCipher cipher,
                   UnlockAndConvertBlocking(directory->path(), plan.master_keys, memory_trace));
  const NodeMemory memory(plan.memory, memory_trace);
  if (plan.forces_new_cluster) {
    net::JsonTrace trace(lines, plan.config.self, ShardId(0));
    RETURN_IF_ERROR(ForceNewClusterBlocking(
        plan, ReplicaOptions(plan, service, *directory, memory, cipher), trace));
  } else {
    RETURN_IF_ERROR(RemoveForcedMarkBlocking(plan.data_dir));
  }
  const auto make_options = [&] {
    return ReplicaOptions(plan, service, *directory, memory, cipher);
  };
  if (!plan.standby_of.empty()) {
    if (plan.prepare) RETURN_IF_ERROR(plan.prepare());
    const absl::Status promoted = RunStandbyBlocking(plan, directory->path(), make_options, lines);
    if (absl::IsCancelled(promoted)) return absl::OkStatus();
    RETURN_IF_ERROR(promoted);
  }
  net::JsonTrace bootstrap_trace(lines, NodeId(), ShardId(0));
  const absl::Status settled = SettleIdentity(directory->path(), plan, bootstrap_trace);
  if (absl::IsCancelled(settled)) return absl::OkStatus();
  RETURN_IF_ERROR(settled);
  if (plan.prepare) RETURN_IF_ERROR(plan.prepare());
  // Declared first, because the service's callbacks may own objects that use it.
  std::unique_ptr<net::NodeRuntime> runtime;
  replica::NodeOptions options = make_options();
  if (!options.make_machine) {
    return absl::InvalidArgumentError("the service's Configure did not set make_machine");
  }
  owner.Adjust(options);
  GatePeerCertificates(plan.config, options);
  replica::NodeShared shared(plan.config.shards);
  AddRestartRehearsal(plan, service.name(), *directory, shared.directory, options);
  AddHostLimitChecks(plan, options);
  AddProcessChecksBlocking(directory->path(), options);
  LongTurns long_turns;
  long_turns.AddHealthCheck(options);
  ClientRefusals refusals;
  refusals.AddHealthCheck(options);
  AddBackupDirectoryCheck(directory->path(), options);
  // HTTP/1.1 is served by shard 0.
  if (HasNoGrpc(options) && options.groups.empty()) plan.client_threads = 0;
  const auto open_disk =
      [&](ShardId shard,
          runtime::Offload& offload) -> absl::StatusOr<std::unique_ptr<runtime::Disk>> {
    return disk::PosixDisk::OpenBlocking(offload, directory->path(),
                                         absl::StrCat(replica::ShardPath(shard), "/log"));
  };
  ASSIGN_OR_RETURN(runtime, net::NodeRuntime::Create(
                                RuntimeOptions(plan, lines, options.fiber_stack_bytes), open_disk));
  net::JsonTrace trace(lines, plan.config.self, ShardId(0));
  LogConfiguration(plan, trace);
  if (!logs.advice.empty()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.log_stays", {{"advice", logs.advice}});
  }
  // A full disk must not keep the node from starting.
  const absl::Status fenced =
      plan.fences_out_etcd ? FenceOutEtcdBlocking(directory->path()) : absl::OkStatus();
  if (!fenced.ok()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.etcd_not_fenced",
               {{"reason", fenced.message()}});
  }
  RETURN_IF_ERROR(
      NodeRun(*runtime, options, shared, plan.client_threads).Run(owner, long_turns, refusals));
  if (const auto path = directory->CurrentPath(); path.ok()) NoteCleanStopBlocking(*path);
  return absl::OkStatus();
}

}  // namespace

replica::NodeOptions NodeOptionsOf(const ServePlan& plan, const NodeService& service) {
  replica::NodeOptions options = replica::ToNodeOptions(plan.config);
  if (plan.config.peer_tls) options.peer_tls = ToNodeTls(*plan.config.peer_tls);
  if (plan.config.peer_dial_tls) options.peer_dial_tls = ToNodeTls(*plan.config.peer_dial_tls);
  if (plan.config.client_tls) options.client_tls = ToNodeTls(*plan.config.client_tls);
  if (plan.config.metrics_tls) options.metrics_tls = ToNodeTls(*plan.config.metrics_tls);
  options.telemetry = std::make_shared<telemetry::Options>(plan.telemetry);
  options.process = &ReadProcessFigures;
  options.replay.build = ReadBuildId();
  const auto scheduler = std::make_shared<backups::Scheduler>(plan.backup_schedules);
  options.backup.scheduler = scheduler;
  SetBudgets(plan.memory, options);
  service.Configure(options);
  options.backup.scheduler = scheduler;  // the service may have replaced all of `backup`
  AddDiagnostics(plan, scheduler, options);
  options.backup.service = service.name();
  options.backup.holds_outbox = plan.holds_outbox;
  if (HasNoGrpc(options) && options.client_tls) options.client_tls->policy.protocols = {"http/1.1"};
  if (plan.machine.stack_bytes != 0)
    options.fiber_stack_bytes = static_cast<size_t>(plan.machine.stack_bytes);
  if (plan.machine.divergence_check_interval)
    options.divergence_check_interval = *plan.machine.divergence_check_interval;
  if (plan.admin) GuardAdminMethods(*plan.admin, options);
  return options;
}

absl::Status RunMember(ServePlan plan, const NodeService& service, NodeOwner& owner) {
  ASSIGN_OR_RETURN(const LogOutputs outputs, LogOutputs::OpenBlocking(plan.log_outputs));
  const std::vector<int>& fds = outputs.descriptors();
  const auto level = std::make_shared<std::atomic<runtime::TraceLevel>>(plan.log_level);
  const net::JsonTrace::Options lines{.fd = fds.at(0),
                                      .more_fds = {fds.begin() + 1, fds.end()},
                                      .format = plan.log_format,
                                      .shared_level = level,
                                      .terminal_fds = outputs.terminals()};
  plan.telemetry.log_level = [level](std::optional<runtime::TraceLevel> wanted) {
    if (wanted) *level = *wanted;
    return level->load();
  };
  if (auto& tracing = plan.telemetry.tracing; tracing && tracing->service_name.empty()) {
    tracing->service_name = "lockstep-" + service.name();
  }
  plan.config.node.backup.service = service.name();
  const absl::Status ended = ServeWith(lines, plan, service, owner);
  net::JsonTrace trace(lines, plan.config.self, ShardId(0));
  if (disk::FileThread::IsAnyLeftAfter(Seconds(1))) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.file_abandoned",
               {{"advice", "look for a network mount that does not answer"}});
  }
  return LogEnd(plan, trace, ended);
}

}  // namespace lockstep::server
