#include "kv/partitions/state/export.h"

#include <algorithm>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/state/mutants.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kExportedBytes{"ranges.export_page_bytes", size_t{256} << 10, 128,
                                                 4096};
constexpr limits::Tunable<size_t> kExportedWrites{"ranges.export_page_writes", 4096, 4, 16};

void AddStoredRow(bool is_record, machine::Row row, internal::Answer& answer) {
  internal::StoredRow& added = *answer.add_rows();
  added.set_is_record(is_record);
  added.set_key(std::move(row.key));
  added.set_value(std::move(row.value));
}

}  // namespace

absl::Status ExportPage(Fiber& fiber, const machine::StoreView& view,
                        const internal::Query::Export& page, internal::Answer& answer) {
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  answer.mutable_result()->set_code(head.time < page.until() ? internal::Result::TOO_OLD
                                                             : internal::Result::DONE);
  const bool is_record = page.from().is_record();
  const bool is_open = page.from().is_open();
  const machine::Column column = is_open ? kOpenRows : is_record ? kRecords : kVersions;
  const Span bounds =
      RowsOfSpan(mutant::Enabled(mutant::kM534ExportsBothHalves) ? Span() : Span::Of(page.span()));
  ASSIGN_OR_RETURN(
      std::vector<machine::Row> rows,
      view.ReadRows(fiber, column, std::max(page.from().key(), bounds.begin), kExportedBytes()));
  if (!rows.empty() && bounds.Contains(rows.back().key)) answer.set_next(rows.back().key + '\0');
  for (machine::Row& row : rows) {
    if (!bounds.Contains(row.key)) break;
    if (column == kVersions) {
      ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(row.key));
      ASSIGN_OR_RETURN(const Version version, DecodeVersion(place.suffix, row.value));
      if (version.stamp > page.until()) continue;
    }
    AddStoredRow(is_record, std::move(row), answer);
    answer.mutable_rows()->rbegin()->set_is_open(is_open);
  }
  return absl::OkStatus();
}

absl::Status ExportWritten(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                           const internal::Query::Written& written, internal::Answer& answer) {
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  internal::Result& result = *answer.mutable_result();
  WriteJournal& journal = state.journal;
  journal.Keep(state.head.time);
  if (written.after() < journal.since()) {
    result.set_code(internal::Result::TOO_OLD);
    result.set_stamp(journal.since());
    return absl::OkStatus();
  }
  // A copy, because the journal changes while rows are read.
  std::vector<WriteJournal::Write> writes;
  const size_t end = journal.FirstAfter(head.time);
  for (size_t i = journal.FirstAfter(written.after()) + written.skip();
       i < end && writes.size() <= kExportedWrites(); ++i) {
    writes.push_back(journal.writes()[i]);
  }
  const Span bounds = RowsOfSpan(Span::Of(written.span()));
  internal::Query::Written& next = *answer.mutable_written() = written;
  result.set_code(internal::Result::MORE);
  size_t bytes = 0;
  for (size_t i = 0; i < writes.size(); ++i) {
    const WriteJournal::Write& write = writes[i];
    if (i > 0 && writes[i - 1].time < write.time) {
      next.set_after(writes[i - 1].time);
      next.set_skip(0);
    }
    // Twice a page of old rows, so that the copy gains on the writers.
    if (i == kExportedWrites() || bytes >= 2 * kExportedBytes()) return absl::OkStatus();
    next.set_skip(next.skip() + 1);
    if (!bounds.Contains(write.row_key)) continue;
    ASSIGN_OR_RETURN(auto value,
                     view.Get(fiber, write.is_record ? kRecords : kVersions, write.row_key));
    if (!value) continue;
    bytes += write.row_key.size() + value->size();
    AddStoredRow(write.is_record, {write.row_key, *std::move(value)}, answer);
  }
  result.set_code(internal::Result::DONE);
  next.set_after(std::max(head.time, next.after()));
  next.set_skip(0);
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
