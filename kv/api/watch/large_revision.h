// LargeRevision: collects the events of a revision that is read in parts, such as the deletion of a
// million keys, for the unsynced watchers of one stream. A watcher gets a revision in one response.
#ifndef LOCKSTEP_KV_API_WATCH_LARGE_REVISION_H_
#define LOCKSTEP_KV_API_WATCH_LARGE_REVISION_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/api/watch/watch_batch.h"
#include "kv/api/watch/watch_stream.h"

namespace lockstep::kv {

// Serves the watchers that have Watcher::is_read_for. It holds at most
// WatchLimits::revision_bytes_max; a watcher that does not fit beside the others loses that flag
// and stays unsynced. Borrows the stream.
class LargeRevision final {
 public:
  LargeRevision(WatchStream& stream, int64_t revision) : stream_(stream), revision_(revision) {}

  // Takes the next part, and calls `cancel` with each watcher whose events alone exceed the limit.
  // Suspends.
  void Add(Fiber& fiber, WatchBatch& part, absl::FunctionRef<void(Watcher&)> cancel);
  // After the last part: sends the events, and moves the watchers past the revision.
  void Send(std::string_view header);

 private:
  struct Events final {
    std::vector<std::string> runs;
    size_t bytes = 0;
  };

  // Takes the events that are noted for the watcher. False: they alone exceed the limit.
  bool Collect(Watcher& watcher, WatchBatch& part);
  void Append(std::string_view event, Events& events);

  WatchStream& stream_;
  const int64_t revision_;
  std::map<int64_t, Events> collected_;  // by watch id
  size_t bytes_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_LARGE_REVISION_H_
