// Reading versions of keys: the newest ones from kPrimary; their large values and the versions of
// an old revision from kIndex, where kPrimary and kHistory say which revision it is.
#ifndef LOCKSTEP_KV_STATE_MVCC_KEYSPACE_H_
#define LOCKSTEP_KV_STATE_MVCC_KEYSPACE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"

namespace lockstep::kv {

// Called with a key and the version that was asked for; never a tombstone. Both are valid during
// the call only. May suspend. False ends the walk.
using VersionVisitor =
    absl::FunctionRef<absl::StatusOr<bool>(std::string_view key, const Record& record)>;
// The same with the encoded row of kPrimary (a Newest).
using RowVisitor =
    absl::FunctionRef<absl::StatusOr<bool>(std::string_view key, std::string_view row)>;

// Whether the visitor needs a version's value; if not, it may get Record::unread_bytes instead. A
// large value costs a lookup. Called once for each key in order, possibly ahead of the visitor.
using ValueFilter = absl::FunctionRef<bool(const Record& record)>;
inline bool AllValues(const Record&) { return true; }
inline bool NoValues(const Record&) { return false; }

// The row of the key in kPrimary; nothing if the key does not exist.
absl::StatusOr<std::optional<std::string>> GetNewestRow(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        std::string_view key);

// Visits the range in the order of the keys, as of now. Touches no history.
absl::Status VisitNewest(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                         VersionVisitor visitor, ValueFilter wants = AllValues);
absl::Status VisitNewestRows(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                             RowVisitor visitor);

// Visits the range as it was when the revision was the newest one. The caller knows that the
// revision is not compacted.
absl::Status VisitAt(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                     int64_t revision, VersionVisitor visitor, ValueFilter wants = AllValues);

// Finds one key's last change up to a revision that is not compacted. That may be a deletion.
// May suspend.
using VersionFinder = absl::FunctionRef<absl::StatusOr<std::optional<Revision>>(int64_t revision)>;
using HistoryVisitor =
    absl::FunctionRef<absl::StatusOr<bool>(const std::string& key, VersionFinder find)>;
// Visits the keys of the range that exist or have a stored version, in order.
absl::Status VisitHistories(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                            HistoryVisitor visitor);
// The key's newest stored change, which may be a deletion.
absl::StatusOr<std::optional<Revision>> FindLastChange(Fiber& fiber, const machine::StoreView& view,
                                                       const std::string& key);
// The result refers into `row`. DATA_LOSS: the key has no such change.
absl::StatusOr<Change> ReadChangeOfKey(Fiber& fiber, const machine::StoreView& view,
                                       std::string_view key, Revision at, std::string& row);

// Whether the change replaced a version of its own revision: a transaction can change a key twice.
inline bool IsRepeatedChange(const Change& change, Revision at) {
  return change.previous.has_value() && change.previous->main == at.main;
}
// The version that an event has as prev_kv. As in etcd, it is the key's version before the whole
// revision, and a put to a key that this revision created has none.
// REQUIRES: the changes of the revision are not swept.
absl::StatusOr<std::optional<Revision>> FindPrevKv(Fiber& fiber, const machine::StoreView& view,
                                                   const Change& change, Revision at);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_KEYSPACE_H_
