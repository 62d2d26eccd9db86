// LevelWatchers: those to whom everything was sent that the store has, and who are sent each new
// event as soon as it is there.
#ifndef LOCKSTEP_KV_API_WATCH_LEVEL_WATCHERS_H_
#define LOCKSTEP_KV_API_WATCH_LEVEL_WATCHERS_H_

#include <cstddef>
#include <cstdint>

#include "framework/fiber/sync.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/api/watch/watch_source.h"
#include "kv/api/watch/watch_work.h"
#include "kv/api/watch/watcher_index.h"

namespace lockstep::kv {

// Invariant: everything up to position_ was sent to each of them, or is noted for it
// (Watcher::due), as far as it wants it; nothing later was. Borrows its environment. Only Deliver
// and AwaitSome suspend.
class LevelWatchers final {
 public:
  LevelWatchers(WatchSource& source, WatchWork& work) : source_(source), work_(work) {}
  LevelWatchers(const LevelWatchers&) = delete;
  LevelWatchers& operator=(const LevelWatchers&) = delete;

  bool empty() const { return group_.empty(); }
  size_t size() const { return size_; }
  // The revision up to which everything was sent; with nobody here, the store's when it was read.
  int64_t reached() const { return empty() ? head_ : position_; }

  // What is to be read next. With nobody here it finds out how far the store is, and nothing else.
  ChangeQuery NextQuery() const;
  // Sends what the query has found. Who has no room falls behind.
  void Deliver(Fiber& fiber, WatchBatch& batch, const ChangeQuery& query);

  // A watcher that is behind joins, if it wants nothing up to `head`, which the store had when it
  // was asked last for this watcher, and the others are not further than that.
  void TakeIn(Watcher& watcher, int64_t head);
  // Ends a watch, level or behind.
  void Destroy(Watcher& watcher);

  // Suspends until there is somebody.
  void AwaitSome(Fiber& fiber);

 private:
  // Of a revision that is read in parts. The watchers that it concerns fall behind, and get it in
  // one response from large_revision.h.
  void PassPart(WatchBatch& batch, const ChangeQuery& query);
  void SendDue(Fiber& fiber, WatchBatch& batch, fiber::ListLink& due, int64_t first,
               size_t first_event);
  // It wants everything from `next` on again.
  void FallBehind(Watcher& watcher, int64_t next);
  // Watchers that wait for a skipped revision fall behind, where they are cancelled.
  void SetGap(const RevisionGap& gap);
  void Release(Watcher& watcher);

  WatchSource& source_;
  WatchWork& work_;
  WatcherGroup group_;
  int64_t position_ = 0;
  int64_t next_sub_ = 0;  // not 0: the revision after position_ was passed up to this change
  int64_t head_ = 0;
  RevisionGap gap_;
  size_t size_ = 0;
  size_t wanting_previous_ = 0;
  fiber::Event has_some_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_LEVEL_WATCHERS_H_
