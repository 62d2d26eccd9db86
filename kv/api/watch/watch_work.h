// WatchWork: for which streams the hub has something to do.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_WORK_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_WORK_H_

#include <algorithm>
#include <cstddef>
#include <deque>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "framework/fiber/sync.h"
#include "kv/api/watch/watch_stream.h"

namespace lockstep::kv {

// Each stream is noted once for the same thing, first come, first served.
class WatchWork final {
 public:
  using Stream = std::shared_ptr<WatchStream>;

  // ---- For the fiber that follows the store.
  void NoteNews() { news_.Set(); }
  // The client has sent requests, or has room for the answers again.
  void NoteRequests(WatchStream& stream) {
    if (!std::exchange(stream.noted.requests, true)) asking_.push_back(stream.shared_from_this());
    news_.Set();
  }
  // Suspends until something was noted, since the last call.
  void AwaitNews(Fiber& fiber) {
    news_.Wait(fiber);
    news_.Reset();
  }
  // The first of those whose clients have sent requests; who is left is news.
  std::vector<Stream> TakeAsking(size_t streams_max) {
    const auto end = asking_.begin() + static_cast<int64_t>(std::min(streams_max, asking_.size()));
    std::vector<Stream> first(std::make_move_iterator(asking_.begin()),
                              std::make_move_iterator(end));
    asking_.erase(asking_.begin(), end);
    if (!asking_.empty()) news_.Set();
    return first;
  }

  // ---- For those who read for watchers that are behind.
  void NoteBehind(WatchStream& stream) {
    if (stream.behind() == nullptr || std::exchange(stream.noted.behind, true)) return;
    behind_.push_back(stream.shared_from_this());
    has_behind_.WakeOne();
  }
  // Suspends until there is one. The stream stays noted until its reader says otherwise, so that
  // there is one reader at a time.
  Stream AwaitBehind(Fiber& fiber) {
    while (behind_.empty()) has_behind_.WaitOrPassOn(fiber);
    Stream first = std::move(behind_.front());
    behind_.pop_front();
    return first;
  }

 private:
  fiber::Event news_;
  std::deque<Stream> asking_;
  std::deque<Stream> behind_;
  fiber::WaitQueue has_behind_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_WORK_H_
