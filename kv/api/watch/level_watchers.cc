#include "kv/api/watch/level_watchers.h"

#include <algorithm>
#include <limits>
#include <string>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/tunable.h"

namespace lockstep::kv {
namespace {

// Responses that are written before others get a turn.
constexpr limits::Tunable<size_t> kResponsesAtOnce{"watch.responses_per_turn", 256, 1, 3};
// Events that are noted for watchers before they are sent.
constexpr limits::Tunable<size_t> kEventsNotedMax{"watch.matched_events", 10'000, 1, 8};

void CheckSyncedCounts(WatcherGroup& group, size_t size, size_t wanting_previous) {
  group.VisitAll([&](Watcher& watcher) {
    CHECK(watcher.is_level && watcher.stream.Find(watcher.id) == &watcher);
    --size;
    if (watcher.wish.wants_previous) --wanting_previous;
  });
  CHECK(size == 0 && wanting_previous == 0) << "the synced watchers are miscounted";
}

}  // namespace

ChangeQuery LevelWatchers::NextQuery() const {
  ChangeQuery query;
  query.from = empty() ? std::numeric_limits<int64_t>::max() : position_ + 1;
  query.from_sub = empty() ? 0 : next_sub_;
  query.follows = !empty();
  query.wants_previous = wanting_previous_ > 0;
  return query;
}

void LevelWatchers::Deliver(Fiber& fiber, WatchBatch& batch, const ChangeQuery& query) {
  if (base::AreCostlyChecksOn()) CheckSyncedCounts(group_, size_, wanting_previous_);
  head_ = batch.head();
  if (batch.gap() != gap_) SetGap(batch.gap());
  if (empty()) return;
  // Whoever came first meanwhile has set the position, and has perhaps not heard of all that others
  // had.
  if (query.from > position_ + 1) {
    if (position_ < head_) work_.NoteNews();
    return;
  }
  if (batch.is_compacted()) {
    while (!group_.empty()) FallBehind(group_.front(), position_ + 1);
    return;
  }
  if (query.from_sub > 0 || batch.next_sub() > 0) return PassPart(batch, query);
  size_t event = 0;
  while (event < batch.size() && batch.revision(event) <= position_) ++event;
  while (event < batch.size()) {
    // A watcher that wants previous values may have caught up since the query was made.
    if (wanting_previous_ > 0 && !query.wants_previous) return work_.NoteNews();
    const int64_t first = position_ + 1;
    fiber::ListLink due;
    const size_t first_event = event;
    event = batch.Match(group_, event, kEventsNotedMax(), due);
    position_ = batch.revision(event - 1);
    SendDue(fiber, batch, due, first, first_event);
    if (event < batch.size()) fiber.Yield();
    // All watchers may have left meanwhile, and a new one has then set the position.
    if (position_ != batch.revision(event - 1)) return work_.NoteNews();
  }
  position_ = std::max(position_, batch.done());
  if (position_ < head_) work_.NoteNews();
}

void LevelWatchers::PassPart(WatchBatch& batch, const ChangeQuery& query) {
  work_.NoteNews();
  if (query.from != position_ + 1 || query.from_sub != next_sub_ || head_ < query.from) return;
  fiber::ListLink due;
  batch.Match(group_, 0, std::numeric_limits<size_t>::max(), due);
  while (due.linked()) {
    Watcher& watcher = *static_cast<Watcher::Link*>(due.next)->watcher;
    const bool is_concerned = !watcher.events.empty() || !batch.Candidates(watcher).empty();
    watcher.Forget();
    if (is_concerned) FallBehind(watcher, query.from);
  }
  next_sub_ = batch.next_sub();
  position_ = std::max(position_, batch.done());
}

void LevelWatchers::SendDue(Fiber& fiber, WatchBatch& batch, fiber::ListLink& due, int64_t first,
                            size_t first_event) {
  if (!due.linked()) return;
  const std::string header = source_.EncodedHeader(position_);
  size_t matched = 0;
  for (size_t sent = 1; due.linked(); ++sent) {
    Watcher& watcher = *static_cast<Watcher::Link*>(due.next)->watcher;
    if (watcher.events.empty()) matched += batch.MatchOne(watcher, first_event);
    if (watcher.events.empty()) {
      watcher.Forget();
    } else if (source_.environment().fault_points.Fire("watch.full") ||
               !watcher.stream.SendEvents(watcher, batch, header)) {
      watcher.Forget();
      FallBehind(watcher, first);
    }
    if (sent % kResponsesAtOnce() != 0 && matched < kEventsNotedMax()) continue;
    matched = 0;
    // Who leaves meanwhile is not due any more.
    fiber.Yield();
  }
}

void LevelWatchers::TakeIn(Watcher& watcher, int64_t head) {
  CHECK(!watcher.is_level);
  if (watcher.next <= head || gap_.CancelsWatch(watcher.next, head)) return;
  if (empty()) {
    position_ = head;
    next_sub_ = 0;
    if (position_ < head_) work_.NoteNews();
  }
  if (watcher.next <= position_) return;
  if (next_sub_ > 0 && watcher.next == position_ + 1) return;
  watcher.stream.TakeFromBehind(watcher);
  watcher.is_level = true;
  group_.Add(watcher);
  ++size_;
  if (watcher.wish.wants_previous) ++wanting_previous_;
  has_some_.Set();
}

void LevelWatchers::SetGap(const RevisionGap& gap) {
  gap_ = gap;
  std::vector<Watcher*> skipped;
  group_.VisitAll([&](Watcher& watcher) {
    if (gap.CancelsWatch(watcher.next, head_)) skipped.push_back(&watcher);
  });
  for (Watcher* watcher : skipped) FallBehind(*watcher, watcher->next);
}

void LevelWatchers::Release(Watcher& watcher) {
  group_.Remove(watcher);
  --size_;
  watcher.is_level = false;
  if (watcher.wish.wants_previous) --wanting_previous_;
  watcher.stream.PutBehind(watcher);
}

void LevelWatchers::FallBehind(Watcher& watcher, int64_t next) {
  Release(watcher);
  watcher.next = std::max(watcher.next, next);
  work_.NoteBehind(watcher.stream);
}

void LevelWatchers::Destroy(Watcher& watcher) {
  if (watcher.is_level) Release(watcher);
  watcher.stream.Destroy(watcher);
}

void LevelWatchers::AwaitSome(Fiber& fiber) {
  while (empty()) {
    has_some_.Reset();
    has_some_.Wait(fiber);
  }
}

}  // namespace lockstep::kv
