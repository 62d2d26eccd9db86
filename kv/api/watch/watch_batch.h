// WatchBatch: changes as the events that clients are sent. Each is encoded once, however many watch
// it.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_BATCH_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/api/watch/watcher.h"
#include "kv/api/watch/watcher_index.h"
#include "kv/state/watch/change_query.h"

namespace lockstep::kv {

// Owned by the fiber that has read it. Nothing of it suspends.
class WatchBatch final {
 public:
  // The outcome of a ChangeQuery. INTERNAL: it was refused. INTERNAL, DATA_LOSS: it is malformed.
  static absl::StatusOr<WatchBatch> Decode(std::string outcome);
  WatchBatch(WatchBatch&&) = default;
  WatchBatch& operator=(WatchBatch&&) = default;

  int64_t head() const { return page_.head; }
  int64_t compacted() const { return page_.compacted; }
  const RevisionGap& gap() const { return page_.gap; }
  int64_t rights() const { return page_.rights; }
  bool is_compacted() const { return page_.is_compacted; }
  int64_t done() const { return page_.done; }
  int64_t next_sub() const { return page_.next_sub; }
  size_t size() const { return events_.size(); }
  int64_t revision(size_t event) const { return events_[event].revision.main; }

  // Notes for everybody in the group who wants them the events from number `first` on, whole
  // revisions, until there are about `events_max`. Whoever had none is put into `due`. Returns the
  // number of the first event that was not looked at.
  //
  // If many events meet many watchers, that would take too much time and memory. Then the whole
  // group is due without events, for the rest of the batch, and the caller uses MatchOne on each.
  size_t Match(const WatcherGroup& group, size_t first, size_t events_max,
               fiber::ListLink& due) const;
  // Notes the watcher's events from number `first` on. Returns how many it looked at.
  size_t MatchOne(Watcher& watcher, size_t first = 0);
  // The events that the watcher may want, in the order of their keys. Takes logarithmic time.
  std::span<const uint32_t> Candidates(const Watcher& watcher);

  // The event as a field of a WatchResponse. Valid as long as the batch.
  std::string_view Encoded(size_t number, bool with_previous);

 private:
  struct Event final {
    Revision revision;
    Change change;
    std::optional<Change> previous;
    std::string plain;  // encoded; empty: not yet
    std::string full;   // with the version before
  };

  WatchBatch() = default;
  static std::string Encode(const Event& event, bool with_previous);

  // (Behind a pointer: moving a short string moves its bytes.)
  std::unique_ptr<const std::string> outcome_;
  ChangePage page_;
  std::vector<Event> events_;
  std::vector<uint32_t> by_key_;  // numbers of events; empty until it is needed
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_BATCH_H_
