// WatchRequests: what clients ask on their streams: to create and to cancel watches, and how far
// these are.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_REQUESTS_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_REQUESTS_H_

#include <cstdint>
#include <vector>

#include "framework/fiber/scheduler.h"
#include "kv/api/watch/level_watchers.h"
#include "kv/api/watch/watch_progress.h"
#include "kv/api/watch/watch_source.h"
#include "kv/api/watch/watch_work.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace etcdserverpb {
class WatchCreateRequest;
class WatchRequest;
class WatchResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Borrows what it is made of. Methods that take a Fiber suspend, in WatchAdmission only.
class WatchRequests final {
 public:
  WatchRequests(WatchSource& source, WatchWork& work, LevelWatchers& level, WatchProgress& progress)
      : source_(source), work_(work), level_(level), progress_(progress) {}
  WatchRequests(const WatchRequests&) = delete;
  WatchRequests& operator=(const WatchRequests&) = delete;

  // Serves what the stream's client has sent, as long as there is room for answers. `head`: the
  // store's revision at some time after that.
  void Serve(Fiber& fiber, WatchStream& stream, int64_t head);
  // Asks anew whether the stream's watches are allowed, and cancels those that are not.
  void Recheck(Fiber& fiber, WatchStream& stream, int64_t head);

 private:
  void Serve(Fiber& fiber, WatchStream& stream, const etcdserverpb::WatchRequest& request,
             int64_t head);
  void Create(Fiber& fiber, WatchStream& stream, const etcdserverpb::WatchCreateRequest& create,
              int64_t head);
  void Cancel(WatchStream& stream, int64_t id, int64_t head);
  static edge::GrpcStatus AskAgain(Fiber& fiber, const WatchStream& stream, const WatchWish& wish);

  WatchSource& source_;
  WatchWork& work_;
  LevelWatchers& level_;
  WatchProgress& progress_;
  ScanPacer recheck_pacer_;  // over all streams
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_REQUESTS_H_
