// WatchStream: one client's stream of watches: what it has, and what it is told.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_STREAM_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "framework/edge/grpc/grpc_service.h"
#include "kv/api/watch/watch_allowance.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/api/watch/watcher.h"
#include "kv/api/watch/watcher_index.h"

namespace etcdserverpb {
class WatchResponse;
}

namespace lockstep::kv {

// Whether the caller of a stream may watch these keys: asked for every new watch, and again for
// those that run when rights have changed. May suspend.
using WatchAdmission =
    std::function<edge::GrpcStatus(Fiber& fiber, const WatchWish& wish, bool is_running)>;

struct WatchStreamOptions final {
  // Ended when the group has had no leader for long.
  bool needs_leader = false;
  WatchAdmission admission;  // null: everything is allowed
  // Longer responses are cut for watches that want that.
  size_t fragment_bytes = 0;
  // Whose connection it is: what its watches take counts together. "": the node's own.
  std::string client;
};

// Invariants:
//   1. A watcher is in behind() unless it is level.
//   2. Whatever concerns a watcher is written behind the response that says it was created, and
//      nothing after the one that says it was cancelled.
// Shared by the call and by fibers of the hub that are at work for it; after Close it is good for
// nothing. Nothing here suspends.
class WatchStream final : public std::enable_shared_from_this<WatchStream> {
 public:
  // The allowance is borrowed.
  WatchStream(WatchStreamOptions options, WatchAllowance& allowance)
      : options_(std::move(options)), allowance_(allowance) {}
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;
  ~WatchStream();

  const WatchStreamOptions& options() const { return options_; }
  const WatchLimits& limits() const { return allowance_.limits(); }

  // The call, once it is there and until it is over: null before and after.
  void Attach(edge::GrpcOpenStream& call) { call_ = &call; }
  edge::GrpcOpenStream* call() const { return call_; }
  void Close() { call_ = nullptr; }

  // A new watch, behind; `id` 0: the next free one. Null: its client has too many.
  // REQUIRES: the id is free.
  Watcher* Create(int64_t id, WatchWish wish, int64_t next);
  // Null: there is none.
  Watcher* Find(int64_t id) const;
  // REQUIRES: it is behind.
  void Destroy(Watcher& watcher);
  using Watchers = absl::btree_map<int64_t, std::unique_ptr<Watcher>>;
  const Watchers& watchers() const { return watchers_; }

  // Null: nobody is.
  const WatcherGroup* behind() const { return behind_.get(); }
  void PutBehind(Watcher& watcher);
  void TakeFromBehind(Watcher& watcher);

  // No-ops without a call.
  void Tell(const etcdserverpb::WatchResponse& response);
  // Sends the watcher the events that are noted for it, which it has no longer then. False: there
  // is no room, nothing was sent. `header`: that field of the response, encoded.
  bool SendEvents(Watcher& watcher, WatchBatch& batch, std::string_view header);
  // The same with encoded events in runs, whether or not there is room. Fragments end between runs.
  void SendRuns(Watcher& watcher, const std::vector<std::string>& runs, std::string_view header);

  // What is noted for it elsewhere, so that it is noted once.
  struct Noted final {
    bool requests = false;
    bool behind = false;
    bool notices = false;
    // The client has asked how far its watches are, and is told at this revision. 0: it has not.
    int64_t progress_at = 0;
  };
  Noted noted;

 private:
  const WatchStreamOptions options_;
  WatchAllowance& allowance_;
  edge::GrpcOpenStream* call_ = nullptr;
  int64_t next_id_ = 0;
  Watchers watchers_;
  std::unique_ptr<WatcherGroup> behind_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_STREAM_H_
