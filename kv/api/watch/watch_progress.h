// WatchProgress: tells clients how far their watches are: those that ask, and, now and then, those
// that want to be told.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_PROGRESS_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_PROGRESS_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "framework/base/time.h"
#include "framework/fiber/sync.h"
#include "kv/api/watch/level_watchers.h"
#include "kv/api/watch/watch_source.h"
#include "kv/api/watch/watch_work.h"

namespace lockstep::kv {

// "Revision r" promises that no event of it or of an earlier one is still to come. Borrows what it
// is made of.
class WatchProgress final {
 public:
  // `interval`: of the notices; each takes up to a tenth longer, so that they do not come at once.
  WatchProgress(WatchSource& source, const LevelWatchers& level, Duration interval)
      : source_(source), level_(level), interval_(interval) {}
  WatchProgress(const WatchProgress&) = delete;
  WatchProgress& operator=(const WatchProgress&) = delete;

  // The client wants to know when all its watches are at `revision`, or where they begin if that is
  // later.
  void Ask(WatchStream& stream, int64_t revision);
  // Answers those for whom it has come to that.
  void Answer();

  // Has the stream's watchers that want it told from now on, as long as there are any.
  void Schedule(WatchStream& stream);
  // Sends these notices, for ever. Suspends.
  void Run(Fiber& fiber);

 private:
  bool TryAnswer(WatchStream& stream) const;
  // False: nobody wants it any more.
  bool SendNotices(WatchStream& stream) const;

  WatchSource& source_;
  const LevelWatchers& level_;
  const Duration interval_;
  std::vector<WatchWork::Stream> asking_;
  // By when they are due, and a number that tells them apart.
  absl::btree_map<std::pair<MonoTime, uint64_t>, WatchWork::Stream> scheduled_;
  uint64_t schedules_ = 0;
  fiber::WaitQueue has_scheduled_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_PROGRESS_H_
