#include "cli/serve.h"

#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/etcd_fence.h"
#include "cli/log_outputs.h"
#include "cli/log_place.h"
#include "cli/node_directory.h"
#include "cli/process_figures.h"
#include "cli/restore_target.h"
#include "cli/self_signed.h"
#include "cli/serve_identity.h"
#include "cli/service_manager.h"
#include "cli/tls_files.h"
#include "cli/token_keys.h"
#include "disk/data_directory.h"
#include "disk/posix_disk.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node.h"
#include "framework/node/peers/node_members.h"
#include "framework/recovery/force_new_cluster.h"
#include "kv/kv_node.h"
#include "net/connection_capacity.h"
#include "net/environment.h"
#include "net/signals.h"
#include "net/system_devices.h"
#include "system/system_node.h"

namespace lockstep::cli {
namespace {

// The shards of a node and how they end together. All but Stopper::stop belongs to shard 0's
// thread.
class NodeRun final {
 public:
  NodeRun(net::NodeRuntime& runtime, const replica::NodeOptions& options)
      : runtime_(runtime),
        options_(options),
        shared_(runtime.shard_count()),
        stops_(runtime.shard_count()),
        running_(runtime.shard_count()) {}

  absl::Status Run(net::Signals& signals) {
    signals.Deliver(runtime_.shard(ShardId(0)).loop(), [this](int) { OnSignal(); });
    runtime_.Run([this](net::ShardRuntime& shard) { RunShard(shard); });
    return result_;
  }

 private:
  void RunShard(net::ShardRuntime& shard) {
    runtime::Environment& environment = shard.environment();
    fiber::Scope scope(environment.scheduler);
    scope.Spawn("node", [&](Fiber& fiber) {
      absl::Status ended = replica::RunNode(fiber, environment, options_, shared_,
                                            stops_[environment.shard.value()]);
      environment.mailbox.Post(ShardId(0), [this, ended = std::move(ended)] { OnEnded(ended); });
    });
    shard.Run();
    scope.Cancel();
  }

  void OnSignal() {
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
  replica::NodeShared shared_;
  std::vector<fiber::Event> stops_;  // by ShardId, each its shard's
  uint32_t running_;
  bool is_stopping_ = false;
  absl::Status result_;
};

net::NodeOptions RuntimeOptions(const ServePlan& plan, const net::JsonTrace::Options& trace) {
  net::NodeOptions options;
  options.node = plan.config.self;
  options.shard_count = plan.config.shards;
  options.trace = trace;
  return options;
}

replica::NodeOptions ReplicaOptions(const ServePlan& plan, const disk::DataDirectory& held) {
  replica::NodeOptions options = replica::ToNodeOptions(plan.config);
  if (plan.config.peer_tls) options.peer_tls = ToNodeTls(*plan.config.peer_tls);
  if (plan.config.peer_dial_tls) options.peer_dial_tls = ToNodeTls(*plan.config.peer_dial_tls);
  if (plan.config.client_tls) options.client_tls = ToNodeTls(*plan.config.client_tls);
  options.process = &ReadProcessFigures;
  if (plan.configure) {
    plan.configure(options);
  } else {
    system::Configure(options, kv::Prepare(options, plan.kv, plan.config));
  }
  UseRocksStores([&held] { return held.CurrentPath(); }, options);
  ReportReadiness(options);
  return options;
}

void SettleConnectionLimit(ServePlan& plan) {
  // Bounds the memory of idle connections where the system's limits are very high.
  constexpr size_t kDefaultMax = 16'384;
  const size_t capacity = net::RaiseConnectionCapacity(plan.config.shards);
  size_t& limit = plan.config.node.client_connections_max;
  if (limit > capacity) {
    plan.ignored.push_back(absl::StrCat("--max-client-connections ", limit,
                                        " (ulimit and vm.max_map_count allow ", capacity, ")"));
  }
  limit = std::min(limit == 0 ? kDefaultMax : limit, capacity);
}

void LogConfiguration(const ServePlan& plan, runtime::Trace& trace) {
  if (!plan.ignored.empty()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.flags_ignored",
               {{"flags", absl::StrJoin(plan.ignored, " ")}});
  }
  LogOpenPorts(plan.open_ports, trace);
  trace.Emit(
      runtime::TraceLevel::kInfo, "serve.start",
      {{"name", plan.config.node.name},
       {"cluster", absl::StrCat(absl::Hex(plan.config.node.cluster.value()))},
       {"member", absl::StrCat(absl::Hex(plan.config.self.value()))},
       {"data_dir", plan.data_dir},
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

// A node that began with an empty store beside etcd's data would look as if all keys were lost.
absl::Status CheckIsNotEtcds(const std::string& data_dir) {
  std::error_code error;
  const std::filesystem::path path(data_dir);
  const bool is_etcds = std::filesystem::exists(path / "member" / "wal", error);
  if (!is_etcds || std::filesystem::exists(path / replica::ShardPath(ShardId(0)), error)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", data_dir,
      " has the data of an etcd member, which this program does not read: name a new "
      "directory, and bring the data there with `lockstep snapshot restore`, from a snapshot "
      "or from this directory's member/snap/db"));
}

absl::Status ForceNewClusterBlocking(const ServePlan& plan, const disk::DataDirectory& held,
                                     runtime::Trace& trace) {
  const replica::NodeOptions options = ReplicaOptions(plan, held);
  const auto report = [&](const std::string& sentence) {
    trace.Emit(runtime::TraceLevel::kWarning, "recovery.report", {{"finding", sentence}});
  };
  return RunOnDirectoryBlocking(
      plan.data_dir, plan.config.self,
      [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
        ASSIGN_OR_RETURN(const bool is_forced,
                         replica::ForceNewCluster(fiber, environment, options, report));
        trace.Emit(runtime::TraceLevel::kWarning,
                   is_forced ? "recovery.done" : "recovery.not_needed",
                   {{"advice",
                     "remove --force-new-cluster before you add members: every start with it "
                     "removes all other members"}});
        return absl::OkStatus();
      });
}

// Settles in `plan` who the node is.
absl::Status ServeWith(const net::JsonTrace::Options& lines, ServePlan& plan) {
  RETURN_IF_ERROR(CheckIsNotEtcds(plan.data_dir));
  RETURN_IF_ERROR(CheckIsRestored(plan.data_dir));
  net::Signals signals({SIGINT, SIGTERM});
  ASSIGN_OR_RETURN(const auto directory, disk::DataDirectory::LockBlocking(plan.data_dir));
  ASSIGN_OR_RETURN(const PlacedLogs logs,
                   PlaceLogsBlocking(directory->path(), plan.wal_dir, plan.config.shards));
  RETURN_IF_ERROR(
      NameSelfSignedBlocking(directory->path(), net::SystemClock().Wall(), plan.config));
  RETURN_IF_ERROR(ClaimForServiceBlocking(directory->path(), plan.service));
  if (plan.forces_new_cluster) {
    net::JsonTrace trace(lines, plan.config.self, ShardId(0));
    RETURN_IF_ERROR(ForceNewClusterBlocking(plan, *directory, trace));
  }
  RETURN_IF_ERROR(SettleIdentity(directory->path(), plan.config, plan.join));
  ASSIGN_OR_RETURN(plan.kv.json_tokens, ReadJsonTokensBlocking(plan.kv));
  const auto open_disk =
      [&](ShardId shard,
          runtime::Offload& offload) -> absl::StatusOr<std::unique_ptr<runtime::Disk>> {
    return disk::PosixDisk::OpenBlocking(offload, directory->path(),
                                         absl::StrCat(replica::ShardPath(shard), "/log"));
  };
  ASSIGN_OR_RETURN(const auto runtime,
                   net::NodeRuntime::Create(RuntimeOptions(plan, lines), open_disk));
  net::JsonTrace trace(lines, plan.config.self, ShardId(0));
  LogConfiguration(plan, trace);
  if (!logs.advice.empty()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.log_stays", {{"advice", logs.advice}});
  }
  // A full disk must not keep the node from starting.
  if (const absl::Status fenced = FenceOutEtcdBlocking(directory->path()); !fenced.ok()) {
    trace.Emit(runtime::TraceLevel::kWarning, "serve.etcd_not_fenced",
               {{"reason", fenced.message()}});
  }
  const replica::NodeOptions options = ReplicaOptions(plan, *directory);
  return NodeRun(*runtime, options).Run(signals);
}

}  // namespace

absl::Status Serve(const ServePlan& plan) {
  ASSIGN_OR_RETURN(const LogOutputs outputs, LogOutputs::OpenBlocking(plan.log_outputs));
  const std::vector<int>& fds = outputs.descriptors();
  const net::JsonTrace::Options lines{
      .fd = fds.at(0), .level_min = plan.log_level, .more_fds = {fds.begin() + 1, fds.end()}};
  ServePlan settled = plan;
  SettleConnectionLimit(settled);
  const absl::Status ended = ServeWith(lines, settled);
  net::JsonTrace trace(lines, settled.config.self, ShardId(0));
  return LogEnd(settled, trace, ended);
}

}  // namespace lockstep::cli
