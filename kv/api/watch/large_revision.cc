#include "kv/api/watch/large_revision.h"

#include <algorithm>
#include <utility>

namespace lockstep::kv {
namespace {

// A run of events is a small part of a fragment, so that fragments are nearly full.
constexpr size_t kEventRunsPerFragment = 32;

}  // namespace

std::vector<Watcher*> LargeRevision::Add(WatchBatch& part) {
  std::vector<Watcher*> too_large;
  if (stream_.behind() == nullptr) return too_large;
  const size_t bytes_max = stream_.limits().revision_bytes_max;
  for (size_t event = 0; event < part.size(); ++event) {
    part.VisitWanting(stream_.behind()->index(), event, [&](Watcher& watcher) {
      if (!watcher.is_read_for) return;
      Events& events = collected_[watcher.id];
      Append(part.Encoded(event, watcher.wish.wants_previous), events);
      if (bytes_ <= bytes_max) return;
      if (events.bytes > bytes_max) too_large.push_back(&watcher);
      watcher.is_read_for = false;
      bytes_ -= events.bytes;
      collected_.erase(watcher.id);
    });
  }
  return too_large;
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
