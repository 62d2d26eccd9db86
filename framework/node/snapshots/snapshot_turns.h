// SnapshotTurns: who is sent a snapshot now, and who waits for that.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_TURNS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_TURNS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "framework/base/check.h"
#include "framework/base/ids.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// A snapshot that a follower needs of the leader of that term.
struct SnapshotOrder final {
  GroupId group;
  NodeId to;
  raft::Term term;
  uint64_t number = 0;  // rises with each order for the same group and follower
};

// A few at a time to each follower, so that one who takes none holds up nobody else; first come,
// first served. Those that wait have neither a fiber nor a connection nor a pinned view.
//
// A value of the shard's.
class SnapshotTurns final {
 public:
  explicit SnapshotTurns(size_t at_once) : at_once_(at_once) { CHECK_GT(at_once, 0u); }

  // It has the place of one of the same group that still waits.
  void Add(const SnapshotOrder& order) {
    std::deque<SnapshotOrder>& waiting = followers_[order.to].waiting;
    const auto same = std::find_if(waiting.begin(), waiting.end(), [&](const SnapshotOrder& other) {
      return other.group == order.group;
    });
    if (same == waiting.end()) {
      waiting.push_back(order);
    } else {
      *same = order;
    }
  }
  // Whose turn it is, if anybody's; counts until Done.
  std::optional<SnapshotOrder> Next(NodeId to) {
    Follower& follower = followers_[to];
    if (follower.waiting.empty() || follower.under_way >= at_once_) return std::nullopt;
    const SnapshotOrder order = follower.waiting.front();
    follower.waiting.pop_front();
    ++follower.under_way;
    return order;
  }
  void Done(NodeId to) {
    CHECK_GT(followers_[to].under_way, 0u);
    --followers_[to].under_way;
  }

 private:
  struct Follower final {
    std::deque<SnapshotOrder> waiting;
    size_t under_way = 0;
  };

  const size_t at_once_;
  std::map<NodeId, Follower> followers_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_TURNS_H_
