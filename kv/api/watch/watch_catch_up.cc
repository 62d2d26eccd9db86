#include "kv/api/watch/watch_catch_up.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "framework/base/limits.h"
#include "framework/base/tunable.h"
#include "kv/api/watch/large_revision.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// The store may be slow.
constexpr Duration kSlowRead = Milliseconds(20);
// After a question that this node did not answer.
constexpr Duration kReadAgainPause = Milliseconds(100);
// While another stream is served a large revision.
constexpr Duration kLargeRevisionPause = Milliseconds(5);

// After so many events, the other watchers of a stream wait for the next reading of the page.
constexpr limits::Tunable<size_t> kCatchUpEventsMax{"watch.catch_up_events", 200'000, 1, 8};

constexpr std::string_view kAllKeys("\0", 1);

bool HasRoom(const WatchStream& stream) {
  return stream.call() != nullptr && stream.behind() != nullptr && stream.call()->HasRoom(0);
}

// From the oldest revision that somebody behind wants; of the keys of one, or of all.
ChangeQuery QueryFor(const WatcherGroup& behind) {
  ChangeQuery query;
  query.from = std::numeric_limits<int64_t>::max();
  query.key = behind.front().wish.key;
  query.range_end = behind.front().wish.range_end;
  behind.VisitAll([&](Watcher& watcher) {
    watcher.is_read_for = true;
    query.from = std::min(query.from, watcher.next);
    query.wants_previous |= watcher.wish.wants_previous;
    if (watcher.wish.key != query.key || watcher.wish.range_end != query.range_end) {
      query.key = query.range_end = kAllKeys;
    }
  });
  return query;
}

}  // namespace

void WatchCatchUp::Run(Fiber& fiber) {
  for (;;) {
    const WatchWork::Stream stream = work_.AwaitBehind(fiber);
    const bool has_sent_all = !HasRoom(*stream) || Serve(fiber, *stream);
    stream->noted.behind = false;
    // Without room, the call tells when there is some.
    if (has_sent_all && HasRoom(*stream)) work_.NoteBehind(*stream);
    if (stream->noted.progress_at > 0) work_.NoteNews();
    fiber.Yield();
  }
}

bool WatchCatchUp::Serve(Fiber& fiber, WatchStream& stream) {
  const ChangeQuery query = QueryFor(*stream.behind());
  if (query.from == large_revision_) {
    fiber.SleepFor(kLargeRevisionPause);
    return true;
  }
  absl::StatusOr<WatchBatch> batch = source_.Read(fiber, query);
  if (source_.environment().fault_points.Fire("watch.slow_read")) fiber.SleepFor(kSlowRead);
  // (The state may be behind what the level ones have seen, for a moment.)
  if (!batch.ok() || (batch->head() < query.from && query.from <= level_.reached())) {
    fiber.SleepFor(kReadAgainPause);
    return true;
  }
  if (batch->rights() != source_.rights()) {
    // Whoever may not read this any more has to go first.
    work_.NoteNews();
    fiber.SleepFor(kReadAgainPause);
    return true;
  }
  if (stream.call() == nullptr) return true;
  if (batch->is_compacted() || batch->gap().end > 0) CancelCompacted(stream, *batch);
  if (stream.behind() == nullptr) return true;
  if (batch->next_sub() > 0) return ServeLarge(fiber, stream, query, *std::move(batch));
  return Send(stream, *batch);
}

bool WatchCatchUp::ServeLarge(Fiber& fiber, WatchStream& stream, ChangeQuery query,
                              WatchBatch part) {
  if (large_revision_) {
    fiber.SleepFor(kReadAgainPause);
    return true;
  }
  if (!stream.call()->HasRoom(limits::kResponseRoomBytes)) return false;
  large_revision_ = query.from;
  const absl::Cleanup ended = [this] { large_revision_.reset(); };
  LargeRevision revision(stream, query.from);
  for (;;) {
    revision.Add(fiber, part, [&](Watcher& watcher) {
      source_.environment().trace.Emit(runtime::TraceLevel::kWarning, "watch.revision_too_large",
                                       {{"revision", query.from},
                                        {"advice",
                                         "a watch was cancelled as compacted: delete fewer keys at "
                                         "a time, or raise --max-response-bytes"}});
      CancelAsCompacted(watcher, query.from + 1);
    });
    if (part.next_sub() == 0) break;
    query.from_sub = part.next_sub();
    fiber.Yield();
    absl::StatusOr<WatchBatch> next = source_.Read(fiber, query);
    // Serve deals with each of these when it starts again.
    if (!next.ok() || next->is_compacted() || next->head() < query.from ||
        next->rights() != source_.rights() || stream.call() == nullptr ||
        stream.behind() == nullptr) {
      return true;
    }
    part = *std::move(next);
  }
  revision.Send(source_.EncodedHeader(query.from));
  return true;
}

void WatchCatchUp::CancelAsCompacted(Watcher& watcher, int64_t compacted) {
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = source_.Header(0);
  response.set_watch_id(watcher.id);
  response.set_canceled(true);
  response.set_compact_revision(compacted);
  watcher.stream.Tell(response);
  level_.Destroy(watcher);
}

void WatchCatchUp::CancelCompacted(WatchStream& stream, const WatchBatch& batch) {
  if (stream.behind() == nullptr) return;
  std::vector<Watcher*> too_old;
  stream.behind()->VisitAll([&](Watcher& watcher) {
    if (watcher.next < batch.compacted() || batch.gap().CancelsWatch(watcher.next, batch.head())) {
      too_old.push_back(&watcher);
    }
  });
  for (Watcher* watcher : too_old) CancelAsCompacted(*watcher, batch.compacted());
}

bool WatchCatchUp::Send(WatchStream& stream, WatchBatch& batch) {
  if (stream.behind() == nullptr) return true;
  fiber::ListLink due;
  batch.Match(*stream.behind(), 0, std::numeric_limits<size_t>::max(), due);
  const std::string header = source_.EncodedHeader(batch.done());
  bool has_room = true;
  std::vector<Watcher*> served;
  size_t matched = 0;
  stream.behind()->VisitAll([&](Watcher& watcher) {
    const absl::Cleanup forget = [&] { watcher.Forget(); };
    // If it came meanwhile, perhaps not all that it wants was read.
    if (!std::exchange(watcher.is_read_for, false)) return;
    if (watcher.due.linked() && watcher.events.empty()) {
      if (matched >= kCatchUpEventsMax()) return;
      matched += batch.MatchOne(watcher);
    }
    if (watcher.events.empty() || stream.SendEvents(watcher, batch, header)) {
      watcher.next = std::max(watcher.next, batch.done() + 1);
      served.push_back(&watcher);
    } else {
      has_room = false;
    }
  });
  for (Watcher* watcher : served) level_.TakeIn(*watcher, batch.head());
  return has_room;
}

}  // namespace lockstep::kv
