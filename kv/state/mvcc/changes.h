// Changes: what one request changes, as the versions of one new revision.
#ifndef LOCKSTEP_KV_STATE_MVCC_CHANGES_H_
#define LOCKSTEP_KV_STATE_MVCC_CHANGES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/recent_keys.h"
#include "kv/state/mvcc/record.h"

namespace lockstep::kv {

// Invariants:
//   1. Every version that is stored has one row in kIndex.
//   2. A key has a row in kPrimary exactly if its newest version is no tombstone. Every other
//      version is named by that row's older revisions or by one block in kHistory.
//   3. The head's revision is raised once, by the first change.
//   4. A lease has a row for a key (lease_rows.h) exactly if the key's newest version has the
//   lease.
// Lives for one request; borrows the transaction, the head and the cache. Its functions may
// suspend.
class Changes final {
 public:
  // `time_ms` is from RevisionTimeOf. A caller that puts passes ValueLayout::inline_bytes_max().
  Changes(machine::StoreTransaction& store, Head& head, RecentKeys& recent, int64_t time_ms,
          size_t inline_bytes_max = SIZE_MAX)
      : store_(store),
        head_(head),
        recent_(recent),
        time_ms_(time_ms),
        inline_bytes_max_(inline_bytes_max),
        base_revision_(head.revision) {}
  Changes(const Changes&) = delete;
  Changes& operator=(const Changes&) = delete;

  machine::StoreTransaction& store() { return store_; }
  // The head as reads of this request see it.
  const Head& head() const { return head_; }
  // The newest revision before this request.
  int64_t base_revision() const { return base_revision_; }

  // True from protocol version 9 on.
  bool has_time() const { return time_ms_ != 0; }

  // The key's newest version with an empty value, if the cache knows it. Valid until the next
  // change. Does not suspend.
  std::optional<Newest> Recent(std::string_view key) const;

  // Called with a version that is replaced or deleted. Its value may be unread (value_reader.h).
  using OnPrevious = absl::FunctionRef<absl::Status(std::string_view key, const Record& previous)>;
  struct NewValue final {
    std::string_view value;
    int64_t lease = 0;
    // Keep what the previous version has, if there is one.
    bool keep_value = false;
    bool keep_lease = false;
    bool tell_previous = false;
  };
  // Stores a version; calls `on_previous` first if that is asked for and the key exists.
  absl::Status Put(Fiber& fiber, std::string_view key, const NewValue& value,
                   OnPrevious on_previous);
  // Deletes the keys of the range that exist, in order, and returns their number.
  absl::StatusOr<int64_t> Delete(Fiber& fiber, const KeyRange& range, OnPrevious on_previous);

  // For a store that is filled with what another one had: a version as it was there, and a deletion
  // (false: there is no such key, and nothing is stored). The head is the caller's business.
  // REQUIRES: revisions rise.
  absl::Status Import(Fiber& fiber, std::string_view key, const Record& record);
  absl::StatusOr<bool> ImportDeletion(Fiber& fiber, std::string_view key, Revision at);

 private:
  Revision NextRevision();
  // The row that a put replaces, from the cache if its value is not needed; refers into `row` or
  // the cache. Nothing if the key does not exist.
  absl::StatusOr<std::optional<Newest>> ReadNewest(Fiber& fiber, std::string_view key,
                                                   const NewValue& value, std::string& row);
  // Writes the rows of a version that follows `previous`, if there was one.
  absl::Status Store(std::string_view key, const Record& record,
                     const std::optional<Newest>& previous);
  // From one lease to another, either of which may be 0: none.
  void MoveKey(std::string_view key, int64_t from, int64_t to);
  absl::Status DeleteOne(std::string_view key, const Newest& previous, Revision at);
  // Stores a block of revisions of the key and returns the oldest of them.
  absl::StatusOr<Revision> StoreBlock(std::string_view key, Revision newest,
                                      std::string_view older);

  machine::StoreTransaction& store_;
  Head& head_;
  RecentKeys& recent_;
  int64_t time_ms_;
  size_t inline_bytes_max_;
  int64_t base_revision_;
  int64_t count_ = 0;  // changes so far
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_CHANGES_H_
