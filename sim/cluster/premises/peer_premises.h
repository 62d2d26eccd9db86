// PeerPremises: reads what one node's peer ports receive. Its oracles are "handshake",
// "frame version" and "snapshot stream".
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_PEER_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_PEER_PREMISES_H_

#include <functional>
#include <map>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "framework/node/node_options.h"
#include "framework/runtime/network.h"
#include "framework/wire/frames.h"
#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {

// Lives across restarts, and never changes the run's events.
class PeerPremises final {
 public:
  // What the node has stored about one shard of a peer.
  struct KnownDirectory final {
    uint64_t directory = 0;
    wire::Start start;
  };
  using Report = std::function<void(BrokenPremise)>;

  // The network that the node should use instead. It sees nothing of connections with TLS.
  // `network` and `options` are borrowed.
  std::unique_ptr<runtime::Network> Watch(runtime::Network& network,
                                          const replica::NodeOptions& options, Report report);

  // From now on the node must refuse the peer with another directory, or one without that start.
  void Expect(NodeId peer, ShardId shard, const KnownDirectory& known) {
    known_[{peer, shard}] = known;
  }

  BrokenPremise CheckAdmitted(const wire::Hello& hello) const;
  static BrokenPremise CheckVersion(const wire::Frame& frame, uint32_t version_max);
  // For each frame that follows `begin` on its connection.
  BrokenPremise CheckSnapshot(const wire::SnapshotBegin& begin, const wire::Frame& frame);

 private:
  struct ChunkEnd final {
    uint64_t rows = 0;  // of all chunks so far
    std::pair<uint8_t, std::string> place;
  };

  std::map<std::pair<NodeId, ShardId>, KnownDirectory> known_;
  std::map<std::tuple<GroupId, NodeId, raft::Index, uint64_t>, std::map<uint64_t, ChunkEnd>>
      transfers_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_PEER_PREMISES_H_
