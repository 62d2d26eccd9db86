// The rows of a partition (docs/formats.md, "Partitions").
//
// Every row that belongs to a key begins with that key, so a span of keys is one span of rows in
// each column.
//
//   versions  escaped(key) ~stamp:8      kind:1 id:16 value
//   open      escaped(key) 'l'           a write lock
//             escaped(begin) 'r' id:16   a read lock
//             escaped(anchor) 'v' id:16  a vote that is not finished
//             escaped(begin) 't' id:16   a range tombstone
//             escaped(begin) 'o' id:16   an optimistic lock
//   records   escaped(key) 'v' id:16     a finished vote, or "no, and never"
//   kSystem   'p' the descriptor, 'g' the Head, 't' the newest transfer,
//             "imported/" and a key of the open column: such a row, until its repair ends
//
// escaped() writes 00 as 00 FF and ends with 00 01, which keeps the order whatever follows.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_ROWS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_ROWS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

inline constexpr machine::Column kVersions = machine::Column::kPrimary;
// A start reads all open rows and no records, so they have a column each.
inline constexpr machine::Column kOpenRows = machine::Column::kIndex;
inline constexpr machine::Column kRecords = machine::Column::kHistory;

inline constexpr std::string_view kDescriptorKey = "p";
inline constexpr std::string_view kHeadKey = "g";
inline constexpr std::string_view kTransferKey = "t";
inline constexpr std::string_view kImportedPrefix = "imported/";

inline constexpr char kWriteLockTag = 'l';
inline constexpr char kReadLockTag = 'r';
inline constexpr char kVoteTag = 'v';
inline constexpr char kTombstoneTag = 't';
inline constexpr char kOptimisticLockTag = 'o';

// Before all rows of the key, and behind them.
std::string RowsOf(std::string_view key);
std::string RowsBehind(std::string_view key);
// The keys of all rows that belong to the span's keys.
Span RowsOfSpan(const Span& span);
std::string VersionKey(std::string_view key, Stamp stamp);
// `id` is empty for a write lock.
std::string TaggedKey(std::string_view key, char tag, std::string_view id = {});

struct RowPlace final {
  std::string key;
  std::string_view suffix;  // borrowed from the row's key
};
// DATA_LOSS: it begins with no escaped key.
absl::StatusOr<RowPlace> SplitRowKey(std::string_view row_key);

// Borrows from the row's value.
struct Version final {
  Stamp stamp = 0;
  bool is_deletion = false;
  std::string_view id;  // of its transaction
  std::string_view value;
};
std::string EncodeVersion(const Version& version);
// `suffix`: of the row's key. DATA_LOSS: malformed.
absl::StatusOr<Version> DecodeVersion(std::string_view suffix, std::string_view row);

// Written with every command.
struct Head final {
  uint64_t index = 0;  // of the last command
  Stamp time = 0;      // of the last command
  Stamp horizon = 0;   // the oldest stamp that can be read
  Stamp changed = 0;   // no version and no record is newer
  Stamp swept = 0;     // the horizon of the last whole pass
  Stamp refused = 0;   // no record of an aborted transaction has an id with a greater stamp

  bool operator==(const Head&) const = default;
};
std::string EncodeHead(const Head& head);
// All zero before the first command. Suspends.
absl::StatusOr<Head> ReadHead(Fiber& fiber, const machine::StoreView& view);

absl::Status MalformedRow(std::string_view what);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_ROWS_H_
