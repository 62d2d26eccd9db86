// The oracle "at rest": once the faults have ended and the clients have gone, nothing of either is
// left on a node. It holds for every workload.
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/exemptions.h"
#include "sim/connection_count.h"

namespace lockstep::sim {
namespace {

constexpr Duration kReleaseTime = Seconds(30);

// Null if nothing is left.
const char* LeftoverOf(const replica::Replica* replica, const std::vector<size_t>& core) {
  if (replica == nullptr) return nullptr;
  const replica::ReplicaCounts counts = replica->counts();
  if (replica->held().pending + replica->held().pending_count + counts.pending_proposals > 0)
    return "keeps requests";
  if (counts.open_queries > 0) return "counts open queries";
  if (replica->is_dormant()) return nullptr;
  const replica::ReplicaStatus status = replica->status();
  if (status.no_space) return "reports a full disk";
  for (const size_t target : core) {
    const std::optional<raft::PeerStatus> peer = replica->Peer(NodeId(target + 1));
    if (peer && peer->match == status.last_index && peer->snapshot > raft::Index(0))
      return "holds its log for a snapshot that has arrived";
  }
  return nullptr;
}

// A client's process has ended, and has closed its side of each connection.
bool KeepsClientConnection(SimNetwork& network, HostId node, uint32_t clients) {
  bool keeps = false;
  for (uint32_t host = 0; host < network.host_count(); ++host) {
    for (uint32_t client = 1; client <= clients; ++client) {
      if (network.NameOf(HostId(host)) == absl::StrCat("c", client))
        keeps |= CountConnections(network, node, HostId(host)) > 0;
    }
  }
  return keeps && !Exempts(network.world().faults().of(FaultClass::kSilentReset) > 0,
                           {"exemption.half_open_connection"});
}

}  // namespace

std::optional<checkers::Violation> Cluster::CheckReleased() {
  if (world_.rates().outage_checks == 0) return std::nullopt;
  const std::vector<size_t> core = Core();
  for (const size_t target : core) {
    SimNode& node = *nodes_[target];
    const std::string where = absl::StrCat("node ", target + 1);
    for (const GroupId group : GroupsInUse()) {
      const auto leftover = [&] { return LeftoverOf(ReplicaOf(node, group), core); };
      if (RunUntilTrue(kReleaseTime, [&] { return leftover() == nullptr; })) continue;
      return checkers::Violation{"at rest", absl::StrCat("an idle node ", leftover()),
                                 absl::StrCat(where, ", group ", group.value())};
    }
    if (!RunUntilTrue(kReleaseTime, [&] {
          return !KeepsClientConnection(network_, node.host(), shape_.clients);
        }))
      return checkers::Violation{"at rest", "a node keeps a connection that its client has closed",
                                 where};
  }
  return std::nullopt;
}

}  // namespace lockstep::sim
