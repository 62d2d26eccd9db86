// Tombstones: the large range deletions of a partition, as rows and mirrored in memory.
//
// A range tombstone deletes any number of keys in one log entry. It lives only until later entries
// have expanded it into deletions of single keys (expansion.h), so there are few. Until its
// transaction is resolved, it is a write lock on its range.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_TOMBSTONES_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_TOMBSTONES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/partitions/state/lock_table.h"

namespace lockstep::ranges {

// With so many, a partition takes no more. One part may add as many.
inline constexpr size_t kTombstonesMax = 256;

struct Tombstone final {
  Stamp stamp = 0;  // the vote's, or the transaction's once it is committed
  std::string id;
  Span span;
  bool is_committed = false;
};

// A value.
class Tombstones final {
 public:
  // A row of the open column with the tag of a tombstone. DATA_LOSS: malformed.
  absl::Status LoadRow(const RowPlace& place, std::string_view row);
  // For a view that is older than the state in memory. Suspends.
  static absl::StatusOr<Tombstones> Read(Fiber& fiber, const machine::StoreView& view);

  // REQUIRES: it overlaps no other tombstone of its transaction.
  void Add(machine::StoreTransaction& store, Tombstone tombstone);
  // REQUIRES: `tombstone` is a copy of one in all().
  void Remove(machine::StoreTransaction& store, const Tombstone& tombstone);
  // Commits those of the transaction; with 0 it drops them. Returns whether it has any.
  bool Resolve(machine::StoreTransaction& store, const std::string& id, Stamp commit);

  // The oldest unresolved one in the span that was prepared at or before the stamp.
  std::optional<Blocker> FindPrepared(const Span& span, Stamp at) const;
  // `stored`, or the deletion that has replaced it by `at`, which borrows from this object.
  Version Cover(std::string_view key, const Version& stored, Stamp at) const;

  // The oldest first.
  const std::vector<Tombstone>& all() const { return all_; }
  size_t committed() const;

 private:
  void Insert(Tombstone tombstone);

  std::vector<Tombstone> all_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_TOMBSTONES_H_
