// Whether a run without faults had a cause to answer "too many requests".
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "framework/raft/marks.h"
#include "framework/replica/marks.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::mixed {

// Make it before the call.
class OverloadWitness final {
 public:
  explicit OverloadWitness(sim::World& world) : world_(world) {}

  // A write has found its client's window full during the call. The oracle "fair share" checks
  // that by its own count of the client's writes.
  bool WasWindowFull() const { return WindowWaits() > window_waits_; }

  // A node's own proposals may meet tiny limits too, and a backlog outlasts the moment.
  bool HasMetAnyLimit() const {
    for (const marks::Mark& mark : {replica::kMarkTooManyPending, replica::kMarkWouldBeLate,
                                    replica::kMarkLogFull, raft::kMarkTooMuchUncommitted}) {
      if (sim::WasReached(world_, mark)) return true;
    }
    return WasWindowFull();
  }

 private:
  uint64_t WindowWaits() const {
    const auto found = world_.marks().find("replica.write_waits_for_window");
    return found == world_.marks().end() ? 0 : found->second;
  }

  sim::World& world_;
  const uint64_t window_waits_ = WindowWaits();
};

// With Feature::kStreamLimit.
inline constexpr size_t kStreamsPerNode = 5;

// Counts the streams that all clients together have at each node.
class StreamCensus final {
 public:
  // Counts as one stream while it exists. Make it before the stream.
  class Entry final {
   public:
    Entry(StreamCensus& census, size_t node) : census_(census), node_(node) { census.Open(node); }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() { census_.Close(node_); }

   private:
    StreamCensus& census_;
    const size_t node_;
  };

  explicit StreamCensus(sim::World& world) : world_(world) {}

  // Since then, a stream was opened at the node while it may have had kStreamsPerNode others.
  bool WasFull(size_t node, int64_t since_ns) const {
    const auto found = nodes_.find(node);
    return found != nodes_.end() && found->second.full_ns >= since_ns;
  }

 private:
  // Without faults, a node has noticed the end of a stream after this time.
  static constexpr Duration kLinger = Milliseconds(500);

  struct Node final {
    size_t open = 0;
    std::vector<int64_t> closed_ns;
    int64_t full_ns = -1;
  };

  void Open(size_t node) {
    Node& one = nodes_[node];
    const int64_t now_ns = world_.now().ns;
    std::erase_if(one.closed_ns, [&](int64_t at_ns) { return now_ns - at_ns > kLinger.count(); });
    ++one.open;
    if (one.open + one.closed_ns.size() > kStreamsPerNode) one.full_ns = now_ns;
  }

  void Close(size_t node) {
    Node& one = nodes_[node];
    --one.open;
    one.closed_ns.push_back(world_.now().ns);
  }

  sim::World& world_;
  std::map<size_t, Node> nodes_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_OVERLOAD_H_
