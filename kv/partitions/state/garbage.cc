#include "kv/partitions/state/garbage.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/marks.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kSearchBytes{"ranges.garbage_page_bytes", size_t{256} * 1024, 1,
                                               2048};
constexpr limits::Tunable<size_t> kRowsPerSweep{"ranges.sweep_rows", 5000, 1, 8};

bool IsExpiredRecord(std::string_view row_key, Stamp horizon) {
  return row_key.size() > kIdBytes &&
         StampOfId(row_key.substr(row_key.size() - kIdBytes)) <= horizon;
}

// A key has garbage if it has two versions up to the horizon, or one that is a deletion.
absl::Status NoteOldKeys(const std::vector<machine::Row>& rows, Stamp horizon,
                         internal::Answer& answer) {
  internal::Sweep& sweep = *answer.mutable_garbage();
  std::optional<std::string> old;  // the key of the row before, if that was up to the horizon
  for (const machine::Row& row : rows) {
    ASSIGN_OR_RETURN(RowPlace place, SplitRowKey(row.key));
    ASSIGN_OR_RETURN(const Version version, DecodeVersion(place.suffix, row.value));
    const bool is_noted = !sweep.keys().empty() && *sweep.keys().rbegin() == place.key;
    // The next search does not see the last row, so the older versions of its key are assumed.
    const bool may_have_more = old == place.key || &row == &rows.back();
    const bool is_old = version.stamp <= horizon;
    if (is_old && !is_noted && (version.is_deletion || may_have_more)) sweep.add_keys(place.key);
    if (is_old && &row == &rows.back()) answer.set_next(RowsBehind(place.key));
    old = is_old ? std::optional(std::move(place.key)) : std::nullopt;
  }
  return absl::OkStatus();
}

// Returns whether the key is done.
absl::StatusOr<bool> SweepKey(Fiber& fiber, machine::StoreTransaction& store,
                              machine::Iterator& rows, const std::string& key, Stamp horizon,
                              size_t& budget, uint64_t& swept_bytes) {
  const std::string prefix = RowsOf(key);
  const auto is_of_key = [&] { return rows.Valid() && rows.key().starts_with(prefix); };
  rows.Seek(fiber, VersionKey(key, horizon));
  RETURN_IF_ERROR(rows.status());
  if (!is_of_key()) return true;
  const std::string newest(rows.key());
  ASSIGN_OR_RETURN(const Version version,
                   DecodeVersion(rows.key().substr(prefix.size()), rows.value()));
  for (rows.Next(fiber); is_of_key(); rows.Next(fiber), --budget) {
    if (budget == 0) return false;
    marks::Reach(kMarkVersionSwept);
    swept_bytes += rows.key().size() + rows.value().size();
    store.Delete(kVersions, std::string(rows.key()));
  }
  RETURN_IF_ERROR(rows.status());
  // Last, or an older version would come back.
  if (version.is_deletion) {
    store.Delete(kVersions, newest);
    swept_bytes += newest.size() + kIdBytes;
  }
  return true;
}

}  // namespace

absl::Status FindGarbage(Fiber& fiber, const machine::StoreView& view,
                         const internal::Query::Garbage& search, internal::Answer& answer) {
  const machine::Column column = search.of_records() ? kRecords : kVersions;
  ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                   view.ReadRows(fiber, column, search.from(), kSearchBytes()));
  if (rows.empty()) return absl::OkStatus();
  answer.set_next(rows.back().key + '\0');
  if (!search.of_records()) return NoteOldKeys(rows, search.horizon(), answer);
  for (const machine::Row& row : rows) {
    if (IsExpiredRecord(row.key, search.horizon())) answer.mutable_garbage()->add_records(row.key);
  }
  return absl::OkStatus();
}

absl::Status ApplySweep(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                        const internal::Sweep& sweep, internal::Result& result) {
  // The copy could miss a deletion, and keep the version below it.
  if (state.is_exporting()) {
    result.set_code(internal::Result::FROZEN);
    return absl::OkStatus();
  }
  Head& head = state.head;
  const Stamp limit = head.time - kLifetimesKept * state.descriptor.lifetime.count();
  const Stamp horizon = std::min(sweep.horizon(), limit);
  head.horizon = std::max(head.horizon, horizon);
  for (const std::string& record : sweep.records()) {
    if (!IsExpiredRecord(record, head.horizon)) continue;
    store.Delete(kRecords, record);
    state.swept_bytes += record.size() + sizeof(Stamp);
  }
  result.set_code(internal::Result::MORE);
  const std::unique_ptr<machine::Iterator> rows = store.NewIterator(kVersions);
  size_t budget = kRowsPerSweep();
  for (const std::string& key : sweep.keys()) {
    // An imported key may not have all its versions yet.
    if (!state.descriptor.range.Contains(key)) continue;
    ASSIGN_OR_RETURN(const bool is_done,
                     SweepKey(fiber, store, *rows, key, head.horizon, budget, state.swept_bytes));
    if (!is_done) return absl::OkStatus();
  }
  if (sweep.ends_pass()) head.swept = std::max(head.swept, horizon);
  result.set_code(internal::Result::DONE);
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
