#include "kv/api/watch/large_revision.h"

#include <algorithm>
#include <utility>

#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

// A run of events is a small part of a fragment, so that fragments are nearly full.
constexpr size_t kEventRunsPerFragment = 32;
// Looking at an event takes about as long as a scan of so many bytes.
constexpr size_t kEventScanBytes = 64;

}  // namespace

void LargeRevision::Add(Fiber& fiber, WatchBatch& part, absl::FunctionRef<void(Watcher&)> cancel) {
  if (stream_.behind() == nullptr) return;
  std::vector<int64_t> ids;  // watchers may end while this suspends
  stream_.behind()->VisitAll([&](Watcher& watcher) { ids.push_back(watcher.id); });
  ScanPacer pacer;
  for (const int64_t id : ids) {
    Watcher* const watcher = stream_.Find(id);
    if (watcher == nullptr || !watcher->is_read_for) continue;
    size_t cost = part.MatchOne(*watcher) * kEventScanBytes;
    for (const uint32_t event : watcher->events)
      cost += part.Encoded(event, watcher->wish.wants_previous).size();
    if (!Collect(*watcher, part)) cancel(*watcher);
    pacer.Pass(fiber, cost);
  }
}

bool LargeRevision::Collect(Watcher& watcher, WatchBatch& part) {
  if (watcher.events.empty()) return true;
  const size_t bytes_max = stream_.limits().revision_bytes_max;
  Events& events = collected_[watcher.id];
  for (const uint32_t event : watcher.events) {
    Append(part.Encoded(event, watcher.wish.wants_previous), events);
    if (bytes_ > bytes_max) break;
  }
  watcher.Forget();
  if (bytes_ <= bytes_max) return true;
  const bool fits_alone = events.bytes <= bytes_max;
  watcher.is_read_for = false;
  bytes_ -= events.bytes;
  collected_.erase(watcher.id);
  return fits_alone;
}

void LargeRevision::Append(std::string_view event, Events& events) {
  const size_t run_bytes = stream_.options().fragment_bytes / kEventRunsPerFragment;
  if (events.runs.empty() || events.runs.back().size() + event.size() > run_bytes) {
    if (!events.runs.empty()) events.runs.back().shrink_to_fit();
    events.runs.emplace_back();
  }
  events.runs.back().append(event);
  events.bytes += event.size();
  bytes_ += event.size();
}

void LargeRevision::Send(std::string_view header) {
  if (stream_.behind() == nullptr) return;
  stream_.behind()->VisitAll([&](Watcher& watcher) {
    if (!std::exchange(watcher.is_read_for, false)) return;
    if (const auto events = collected_.extract(watcher.id)) {
      stream_.SendRuns(watcher, events.mapped().runs, header);
    }
    watcher.next = std::max(watcher.next, revision_ + 1);
  });
}

}  // namespace lockstep::kv
