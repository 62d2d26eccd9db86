// Watcher: one watch of a client's stream.
#ifndef LOCKSTEP_KV_API_WATCH_WATCHER_H_
#define LOCKSTEP_KV_API_WATCH_WATCHER_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::kv {

class WatchStream;

// What a client has asked for.
struct WatchWish final {
  // As KeyRange has it; the key is not empty.
  std::string key;
  std::string range_end;
  bool wants_previous = false;
  bool wants_fragments = false;
  bool wants_notices = false;
  bool without_puts = false;
  bool without_deletes = false;
};

// A record. Owned by its stream; is in one WatcherGroup at a time: that of the level ones, or its
// stream's of those that are behind.
struct Watcher final {
  struct Link final : fiber::ListLink {
    explicit Link(Watcher* w) : watcher(w) {}
    Watcher* watcher;
  };

  Watcher(WatchStream& s, int64_t i, WatchWish w) : stream(s), id(i), wish(std::move(w)) {}
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  // The events that are noted for it.
  void Forget() {
    due.Unlink();
    events.clear();
  }

  WatchStream& stream;
  const int64_t id;
  const WatchWish wish;
  // No event before this revision is wanted any more. While it is level, the position of all level
  // ones counts, too.
  int64_t next = 0;
  bool is_level = false;
  bool is_read_for = false;  // the store is being read for it just now
  bool had_events = false;   // since a notice of progress was due
  Link place{this};          // in the index of its group
  Link member{this};         // in the list of its group
  // Events of a batch that it is still to be sent, by their numbers; none unless `due` is linked.
  Link due{this};
  absl::InlinedVector<uint32_t, 4> events;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCHER_H_
