// LockTable: the locks of a partition, as rows and mirrored in memory.
//
// A part holds its locks from its vote until it is resolved. Nobody else writes what it read or is
// about to write, so its reads still hold at whatever stamp the transaction gets.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_LOCK_TABLE_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_LOCK_TABLE_H_

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::ranges {

// What a part makes of its keys: the new value, or nothing for a deletion.
using Changes = std::map<std::string, std::optional<std::string>>;

struct Blocker final {
  std::string key;
  std::string id;  // of the transaction that holds the lock
};

// Which lock a search names depends on the locks alone, so it is the same on every replica.
class LockTable final {
 public:
  // A row of the open column whose tag is that of a lock. DATA_LOSS: malformed.
  absl::Status LoadRow(const RowPlace& place, std::string_view row);

  // The first write lock that was taken at or before the stamp.
  std::optional<Blocker> FindWriter(const std::string& key, Stamp at) const;
  std::optional<Blocker> FindWriter(const Span& span, Stamp at) const;
  std::optional<Blocker> FindReader(const std::string& key) const;
  // The oldest transaction with a read lock in the span. Looks at all locks.
  std::optional<Blocker> FindReader(const Span& span) const;

  // REQUIRES: nobody has a lock that conflicts, and the transaction has none.
  void Take(machine::StoreTransaction& store, const std::string& id, Stamp stamp,
            const std::string& anchor, const Changes& changes, std::vector<Span> reads);
  // Turns the transaction's write locks into versions at `commit`; with 0 it drops them. Suspends.
  absl::Status Release(Fiber& fiber, machine::StoreTransaction& store, const std::string& id,
                       Stamp commit);

  size_t size() const { return count_; }
  std::vector<std::string> holders() const;

 private:
  struct Held final {
    Stamp stamp = 0;
    std::vector<std::string> writes;
    std::vector<Span> reads;
  };

  void NoteWrite(const std::string& id, Held& held, const std::string& key);
  void NoteRead(const std::string& id, Held& held, Span span);

  std::map<std::string, Held> held_;                           // by id
  std::map<std::string, std::string> writers_;                 // key, id
  std::set<std::pair<std::string, std::string>> key_readers_;  // key, id
  std::set<std::string> range_readers_;                        // ids
  size_t count_ = 0;
};

// As LockTable::FindWriter, from the rows of a view that is older than the table. Suspends.
absl::StatusOr<std::optional<Blocker>> FindWriterInRows(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        const Span& span, Stamp at);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_LOCK_TABLE_H_
