// PeerCounts: what has passed between this shard and the same shard of a peer.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_COUNTS_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_COUNTS_H_

#include <cstdint>

#include "framework/base/histogram.h"
#include "framework/base/time.h"

namespace lockstep::replica {

// What is wrong with the network to a peer (link_meter.h). It holds before `until`.
struct LinkTrouble final {
  uint64_t loss_percent = 0;      // of the packets to the peer; 0: few or none
  uint64_t bytes_per_second = 0;  // that the link carries while data queues for it; 0: none queues
  MonoTime until{};

  bool HoldsAt(MonoTime now) const { return now < until && loss_percent + bytes_per_second > 0; }
};

// Since the peer is known. A value, of the shard's thread.
struct PeerCounts final {
  uint64_t sent_bytes = 0;
  // Connections that could not be opened or broke, and messages that found none or a full queue.
  uint64_t sent_failures = 0;
  uint64_t received_bytes = 0;
  // Connections of the peer that broke, or said what cannot be understood.
  uint64_t received_failures = 0;
  uint64_t disconnects = 0;   // of our connection
  bool is_connected = false;  // it stands
  base::Histogram round_trips{base::kRoundTripScale};
  LinkTrouble link{};

  // What another shard has counted of the same peer, besides. Connected: on both.
  void Add(const PeerCounts& other) {
    sent_bytes += other.sent_bytes;
    sent_failures += other.sent_failures;
    received_bytes += other.received_bytes;
    received_failures += other.received_failures;
    disconnects += other.disconnects;
    is_connected = is_connected && other.is_connected;
    round_trips.Add(other.round_trips);
    // The later one, unless that has found nothing.
    if (other.link.HoldsAt(link.until) || !link.HoldsAt(MonoTime())) link = other.link;
  }
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_COUNTS_H_
