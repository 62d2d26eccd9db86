// CollectedChanges: the changed keys of a window, put together from consecutive stretches of a
// history that is compacted in between.
#ifndef LOCKSTEP_KV_UNDO_COLLECTED_CHANGES_H_
#define LOCKSTEP_KV_UNDO_COLLECTED_CHANGES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "kv/undo/history.h"

namespace lockstep::undo {

// For the memory of keys and their old values. INVALID_ARGUMENT: it exceeds 256 MiB.
absl::Status CheckCollectedBytes(size_t bytes);

class CollectedChanges final {
 public:
  // As History::Scan, for the range of the undo.
  using Scan = absl::FunctionRef<absl::Status(Window, History::Visitor)>;

  // The window begins after that revision.
  explicit CollectedChanges(int64_t after) : after_(after), end_(after) {}

  // Adds the changes after end() up to `newest`. Those after `until` only count as a key's newest
  // version. INVALID_ARGUMENT: the old values exceed 256 MiB. Suspends if `scan` does.
  absl::Status Extend(Scan scan, int64_t until, int64_t newest);
  // REQUIRES: the revisions after end() up to that one have no changes.
  void SkipTo(int64_t revision) { end_ = revision; }

  int64_t after() const { return after_; }
  int64_t end() const { return end_; }
  // Their `has_old_value` and `lease_has_ended` may be outdated.
  std::map<std::string, ChangedKey>& keys() { return keys_; }

 private:
  absl::Status AddChanged(ChangedKey key);

  int64_t after_;
  int64_t end_;
  std::map<std::string, ChangedKey> keys_;
  size_t bytes_ = 0;
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_COLLECTED_CHANGES_H_
