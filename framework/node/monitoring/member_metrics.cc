#include "framework/node/monitoring/member_metrics.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/node/monitoring/shard_counts.h"
#include "framework/node/timeouts.h"

namespace lockstep::replica {
namespace {

// As etcd writes members' ids.
std::string PeerLabel(NodeId id) { return absl::StrCat(absl::Hex(id.value())); }

void AddRole(const ReplicaStatus& status, NodeId self, edge::MetricText& text) {
  const std::vector<NodeId>& learners = status.configuration.learners;
  const bool learns = std::find(learners.begin(), learners.end(), self) != learners.end();
  text.Gauge("etcd_server_has_leader", "1 if this member knows a leader",
             status.leader != NodeId(0));
  text.Gauge("etcd_server_is_leader", "1 if this member leads", status.leader == self);
  text.Gauge("etcd_server_is_learner", "1 if this member has no vote yet", learns);
  text.Gauge("etcd_server_proposals_committed_total", "The last entry known to be committed",
             status.commit.value());
  text.Gauge("etcd_server_proposals_applied_total", "The last entry applied here",
             status.applied.value());
  text.Gauge("etcd_server_snapshot_apply_in_progress_total",
             "1 while the state is fetched from another member", status.awaits_state);
}

void AddProposals(const ReplicaCounts& counts, edge::MetricText& text) {
  text.Counter("etcd_server_leader_changes_seen_total", "Elections that this member has seen",
               counts.leaders_seen);
  text.Gauge("etcd_server_proposals_pending", "Requests that are not applied yet",
             counts.pending_proposals);
  text.Counter("etcd_server_proposals_failed_total",
               "Requests of which nobody knows whether they were applied", counts.failed_proposals);
  text.Counter("etcd_server_slow_apply_total",
               "Requests that took longer to apply than --warning-apply-duration",
               counts.slow_applies);
  text.Counter("etcd_server_slow_read_indexes_total",
               "Times that a leader took more than half a second to confirm reads",
               counts.slow_reads);
  text.Counter("etcd_server_read_indexes_failed_total", "Times that no leader confirmed reads",
               counts.failed_reads);
  text.Gauge("etcd_mvcc_db_open_read_transactions", "Reads that are being answered",
             counts.open_queries);
  text.Histogram("etcd_disk_backend_commit_duration_seconds",
                 "What it takes to hand applied requests to the store, with waiting for it",
                 counts.commit_times);
}

void AddLogAndPeers(const ShardCounts& shards, NodeId self, edge::MetricText& text) {
  text.Histogram("etcd_disk_wal_fsync_duration_seconds",
                 "What it takes to write a batch of the log and have it durable",
                 shards.sync_times);
  text.Gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log", shards.log_bytes);
  text.Counter("etcd_server_heartbeat_send_failures_total",
               "Times that a leader here was late with its heartbeats", shards.late_heartbeats);
  text.Gauge("etcd_network_known_peers", "Other members", shards.peers.size(),
             {{"Local", PeerLabel(self)}});
  for (const auto& [id, peer] : shards.peers) {
    const edge::MetricLabels to = {{"To", PeerLabel(id)}};
    const edge::MetricLabels from = {{"From", PeerLabel(id)}};
    const edge::MetricLabels both = {{"Local", PeerLabel(self)}, {"Remote", PeerLabel(id)}};
    text.Gauge("etcd_network_active_peers", "1 if this member is connected to that one",
               peer.is_connected, both);
    text.Counter("etcd_network_disconnected_peers_total", "Connections to that member that ended",
                 peer.disconnects, both);
    text.Counter("etcd_network_peer_sent_bytes_total", "Bytes sent to that member", peer.sent_bytes,
                 to);
    text.Counter("etcd_network_peer_sent_failures_total",
                 "Messages that were not delivered, and connections that failed",
                 peer.sent_failures, to);
    text.Counter("etcd_network_peer_received_bytes_total", "Bytes that came from that member",
                 peer.received_bytes, from);
    text.Counter("etcd_network_peer_received_failures_total",
                 "Connections from that member that broke", peer.received_failures, from);
    text.Histogram("etcd_network_peer_round_trip_time_seconds", "To that member's program and back",
                   peer.round_trips, to);
  }
}

}  // namespace

void WriteMemberMetrics(Fiber& fiber, GroupClient& client, NodeId self, edge::MetricText& text) {
  const MonoTime deadline = fiber.now() + kLocalTimeout;
  const auto status = client.Status(fiber, deadline);
  if (status.ok()) AddRole(*status, self, text);
  const auto shards = client.Counts(fiber, deadline);
  if (shards.ok()) AddLogAndPeers(*shards, self, text);
  const auto counts =
      client.Ask(fiber, deadline, [](Fiber&, Replica& replica) { return replica.counts(); });
  if (counts.ok()) AddProposals(*counts, text);
}

}  // namespace lockstep::replica
