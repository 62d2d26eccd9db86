// WatchHub: all watches of a node's clients on one group.
//
// A watcher is level or behind. One fiber follows the store: it reads each new change once and
// hands the encoded event to all level watchers of the key (level_watchers.h). Who starts in the
// past, or whose client does not read fast enough, is behind; others read on for it from the store,
// piece by piece as there is room, until it is level again (watch_catch_up.h). So a slow client
// costs the others nothing, and no event is lost or kept in memory for anybody.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_HUB_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_HUB_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "absl/container/btree_map.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"
#include "kv/api/watch/level_watchers.h"
#include "kv/api/watch/watch_allowance.h"
#include "kv/api/watch/watch_catch_up.h"
#include "kv/api/watch/watch_progress.h"
#include "kv/api/watch/watch_requests.h"
#include "kv/api/watch/watch_source.h"
#include "kv/api/watch/watch_stream.h"
#include "kv/api/watch/watch_work.h"

namespace lockstep::kv {

struct WatchHubOptions final {
  ClusterId cluster;
  // Streams that need a leader end when there has been none for three of them.
  Duration election_timeout = Seconds(1);
  // How often an idle watch that wants it is told how far it has come.
  Duration notice_interval = Seconds(600);
  WatchLimits limits;
};

// Borrows the group's client and the environment; outlives the streams that it has opened. Costs
// nothing before the first.
class WatchHub final {
 public:
  WatchHub(replica::GroupClient& group, runtime::Environment& environment,
           const WatchHubOptions& options);
  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;
  ~WatchHub();

  // Who looks after a new call. Does not suspend.
  std::unique_ptr<edge::GrpcStreamKeeper> Open(WatchStreamOptions options);
  // Of all streams, now.
  size_t watches() const { return allowance_.watches(); }
  size_t unsynced_watches() const { return watches() - level_.size(); }

 private:
  class Keeper;

  void Start();
  void Follow(Fiber& fiber);
  void AwaitApplied(Fiber& fiber);
  // Asks anew whether the running watches are allowed, and cancels those that are not.
  void RecheckAll(Fiber& fiber);
  void WatchLeader(Fiber& fiber);
  void EndLeaderless();
  void Close(uint64_t number);
  // Ends the watches of closed streams, some at a time.
  void SweepClosed(Fiber& fiber);
  void EndWatches(WatchStream& stream, size_t watches_max);

  const WatchHubOptions options_;
  WatchAllowance allowance_;
  WatchSource source_;
  WatchWork work_;
  LevelWatchers level_;
  WatchCatchUp catch_up_;
  WatchProgress progress_;
  WatchRequests requests_;
  absl::btree_map<uint64_t, WatchWork::Stream> streams_;  // open, in the order of their opening
  uint64_t streams_opened_ = 0;
  std::deque<WatchWork::Stream> closed_;  // that still have watches
  fiber::WaitQueue has_closed_;
  fiber::Scope fibers_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_HUB_H_
