#include "framework/node/monitoring/node_metrics.h"

#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/grpc_metrics.h"
#include "framework/node/backup/backup_scheduler.h"
#include "framework/node/holds/held_groups.h"
#include "framework/node/monitoring/member_metrics.h"
#include "framework/node/node.h"
#include "framework/node/storage/storage_watch.h"
#include "framework/node/timeouts.h"

namespace lockstep::replica {
namespace {

void AddStorage(const std::vector<StorageCounts>& shards, edge::MetricText& text) {
  for (const StorageCounter& one : StorageCounters()) {
    const std::string name = "lockstep_storage_" + std::string(one.name) + "_total";
    for (size_t shard = 0; shard < shards.size(); ++shard) {
      text.Counter(name, one.words, shards[shard].*one.count, {{"shard", std::to_string(shard)}});
    }
  }
}

void AddProcess(const ProcessFigures& process, edge::MetricText& text) {
  text.Counter("process_cpu_seconds_total", "What the process has computed",
               edge::Decimal{process.cpu_ms, 3});
  text.Gauge("process_start_time_seconds", "When it started, since the Unix epoch",
             process.started_s);
  text.Gauge("process_resident_memory_bytes", "What it has of the machine's memory",
             process.resident_bytes);
  text.Gauge("process_virtual_memory_bytes", "What it has of addresses", process.virtual_bytes);
  text.Gauge("process_open_fds", "Descriptors that are open", process.open_files);
  text.Gauge("process_max_fds", "How many may be", process.open_files_max);
  // (etcd has these besides.)
  text.Gauge("os_fd_used", "Descriptors that are open", process.open_files);
  text.Gauge("os_fd_limit", "How many may be", process.open_files_max);
}

void AddReplica(const ReplicaStatus& status, NodeId self, edge::MetricText& text) {
  text.Gauge("lockstep_has_leader", "1 if this node knows a leader", status.leader != NodeId(0));
  text.Gauge("lockstep_is_leader", "1 if this node leads", status.leader == self);
  text.Gauge("lockstep_raft_term", "Raft's term", status.term.value());
  text.Gauge("lockstep_raft_commit_index", "The last entry known to be committed",
             status.commit.value());
  text.Gauge("lockstep_raft_applied_index", "The last entry applied here", status.applied.value());
  text.Gauge("lockstep_raft_last_index", "The last entry of this node's log",
             status.last_index.value());
  text.Gauge("lockstep_awaits_state", "1 while the state is fetched from a peer",
             status.awaits_state);
  text.Gauge("lockstep_abstains", "1 while the log that lost a part has no vote", status.abstains);
  text.Gauge("lockstep_log_out_of_space", "1 while the log or the store waits for space",
             status.no_space);
  text.Gauge("lockstep_store_out_of_space",
             "1 while the store keeps in memory what it cannot write", status.store_no_space);
  text.Gauge("lockstep_agreed_protocol_version", "What the members have agreed on",
             status.agreed_version);
  text.Gauge("lockstep_machine_version", "The agreed state machine version",
             status.machine_version);
  text.Gauge("lockstep_machine_version_max", "The highest state machine version of this program",
             status.highest_machine_version);
  text.Gauge("lockstep_verified_index", "The last entry at which a majority had this node's hashes",
             status.verified.value());
  text.Counter("lockstep_leader_disk_stalls_total", "Leaderships given up for a slow disk",
               status.disk_stalls);
}

void AddDivergences(const std::map<GroupId, Divergence>& groups, edge::MetricText& text) {
  text.Gauge("lockstep_diverged_groups", "Groups in which this node differs from another member",
             groups.size());
  for (const auto& [group, divergence] : groups) {
    text.Gauge("lockstep_divergence_index", "The first entry that is known to differ",
               divergence.index.value(), {{"group", std::to_string(group.value())}});
  }
  for (const auto& [group, divergence] : groups) {
    if (!divergence.is_conflict || divergence.is_in_majority) continue;
    text.Gauge("lockstep_conflict_index", "Where a leader contradicted this node's committed log",
               divergence.index.value(), {{"group", std::to_string(group.value())}});
  }
}

const NodeOptions& DefaultNodeOptions() {
  static const NodeOptions options;
  return options;
}

}  // namespace

NodeMetrics::NodeMetrics(GroupClient& client, runtime::Environment& environment)
    : NodeMetrics(client, environment, DefaultNodeOptions()) {}

NodeMetrics::NodeMetrics(GroupClient& client, runtime::Environment& environment,
                         const NodeOptions& options)
    : client_(client),
      environment_(environment),
      options_(options),
      health_(client, environment, options) {
  metrics_.AddGroup([this](Fiber& fiber, edge::MetricText& text) { Write(fiber, text); });
  AddGet("/metrics", [this](Fiber& fiber, const edge::HttpRequest&) {
    return edge::PlainText(200, metrics_.Text(fiber));
  });
  health_.AddTo(*this);
}

void NodeMetrics::AddService(const edge::GrpcRegistry& calls) {
  metrics_.AddGroup([this, &calls](Fiber& fiber, edge::MetricText& text) {
    edge::WriteGrpcMetrics(calls, text);
    if (options_.add_metrics) options_.add_metrics(fiber, client_, environment_, calls, text);
  });
}

void NodeMetrics::AddConnections(const edge::ConnectionLimit& limit) {
  if (limit.max() == 0) return;
  health_.Watch(limit);
  metrics_.AddGroup([&limit](Fiber&, edge::MetricText& text) {
    text.Gauge("lockstep_client_connections", "Open connections of all client ports", limit.open());
    text.Gauge("lockstep_client_connections_max", "The limit on client connections", limit.max());
    text.Counter("lockstep_client_connections_dropped_total",
                 "Connections closed because of the limit", limit.dropped());
  });
}

void NodeMetrics::Write(Fiber& fiber, edge::MetricText& text) {
  const MonoTime deadline = fiber.now() + kLocalTimeout;
  const auto status = client_.Status(fiber, deadline);
  text.Gauge("lockstep_up", "1 if the node's main group is up", status.ok());
  if (status.ok()) AddReplica(*status, environment_.node, text);
  AddDivergences(health_.Divergences(fiber), text);
  WriteHoldMetrics(HeldEntriesOf(client_), text);
  if (options_.backup.scheduler) options_.backup.scheduler->WriteMetrics(text);
  const auto store_bytes = client_.StoreBytes(fiber, deadline);
  if (store_bytes.ok()) text.Gauge("lockstep_store_bytes", "What the store takes", *store_bytes);
  const auto space = environment_.disk.FreeSpace(fiber);
  if (space.ok())
    text.Gauge("lockstep_disk_free_bytes", "What is left of the disk", space->free_bytes);
  // (By the names that dashboards know.)
  text.Counter("etcd_server_health_success", "Answers of /health that all is well",
               health_.healthy_answers());
  text.Counter("etcd_server_health_failures", "Answers of /health that something is not",
               health_.other_answers());
  if (options_.process) AddProcess(options_.process(), text);
  const auto storage = client_.Storage(fiber, deadline);
  if (storage.ok()) AddStorage(*storage, text);
  WriteMemberMetrics(fiber, client_, environment_.node, text);
}

}  // namespace lockstep::replica
