// ShardCounts: what the log and the connections of a shard have done, for monitors.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MONITORING_SHARD_COUNTS_H_
#define LOCKSTEP_FRAMEWORK_NODE_MONITORING_SHARD_COUNTS_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>

#include "framework/base/histogram.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/node/peers/peer_counts.h"
#include "framework/replica/replica.h"
#include "lockstep/health.h"

namespace lockstep::replica {

// Since the shard was opened. A value.
struct ShardCounts final {
  base::Histogram sync_times{base::kDiskScale};  // see Log
  uint64_t log_bytes = 0;                        // written
  MonoTime slow_sync_until;                      // see LogStats
  uint64_t late_heartbeats = 0;  // times that a leader here sent them two intervals late or more
  std::map<NodeId, PeerCounts> peers;
  std::map<GroupId, Divergence> diverged{};  // now
  // How far the fixed groups that this node leads, and its timestamp oracle, are ahead of the
  // clocks.
  Duration time_lead{0};
  Duration stamp_lead{0};
  bool lacks_outcomes = false;   // the outcome journal cannot be written now
  std::set<GroupId> flapping{};  // Replica::IsFlapping
  bool lacks_vote = false;       // in a group without a leader, after a repair of the log
  std::map<GroupId, Condition> deploy_troubles{};  // BuildCheck::FindTrouble

  // What another shard of the node has counted, besides.
  void Add(const ShardCounts& other) {
    sync_times.Add(other.sync_times);
    log_bytes += other.log_bytes;
    slow_sync_until = std::max(slow_sync_until, other.slow_sync_until);
    late_heartbeats += other.late_heartbeats;
    time_lead = std::max(time_lead, other.time_lead);
    stamp_lead += other.stamp_lead;
    lacks_outcomes |= other.lacks_outcomes;
    lacks_vote |= other.lacks_vote;
    flapping.insert(other.flapping.begin(), other.flapping.end());
    deploy_troubles.insert(other.deploy_troubles.begin(), other.deploy_troubles.end());
    diverged.insert(other.diverged.begin(), other.diverged.end());
    for (const auto& [id, counts] : other.peers) {
      const auto [known, is_new] = peers.try_emplace(id, counts);
      if (!is_new) known->second.Add(counts);
    }
  }
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MONITORING_SHARD_COUNTS_H_
