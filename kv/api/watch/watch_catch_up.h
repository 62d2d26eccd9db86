// WatchCatchUp: brings watchers that are behind to where the level ones are.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_CATCH_UP_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_CATCH_UP_H_

#include <cstdint>
#include <optional>

#include "framework/fiber/scheduler.h"
#include "kv/api/watch/level_watchers.h"
#include "kv/api/watch/watch_source.h"
#include "kv/api/watch/watch_stream.h"
#include "kv/api/watch/watch_work.h"

namespace lockstep::kv {

// Reads the store for one stream after the other, a page each time, as long as there is room for
// what it finds: whoever is slow waits for its own client only, and costs neither a fiber nor
// memory meanwhile. Borrows what it is made of.
class WatchCatchUp final {
 public:
  WatchCatchUp(WatchSource& source, WatchWork& work, LevelWatchers& level)
      : source_(source), work_(work), level_(level) {}
  WatchCatchUp(const WatchCatchUp&) = delete;
  WatchCatchUp& operator=(const WatchCatchUp&) = delete;

  // Works for ever. As many fibers may do so as the store should be read by at a time. Suspends.
  void Run(Fiber& fiber);

 private:
  // One page. False: there was no room for all of it.
  bool Serve(Fiber& fiber, WatchStream& stream);
  // The same for a revision that is read in parts, of which `part` is the first.
  bool ServeLarge(Fiber& fiber, WatchStream& stream, ChangeQuery query, WatchBatch part);
  void CancelAsCompacted(Watcher& watcher, int64_t compacted);
  void CancelCompacted(WatchStream& stream, const WatchBatch& batch);
  bool Send(WatchStream& stream, WatchBatch& batch);

  WatchSource& source_;
  WatchWork& work_;
  LevelWatchers& level_;
  // The revision that ServeLarge is collecting, for one stream at a time.
  std::optional<int64_t> large_revision_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_CATCH_UP_H_
