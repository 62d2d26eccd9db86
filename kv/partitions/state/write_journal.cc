#include "kv/partitions/state/write_journal.h"

#include <algorithm>

#include "framework/base/tunable.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::ranges {
namespace {

constexpr size_t kExportRoom = 16;
constexpr Duration kJournalKeptFor = Seconds(30);
constexpr limits::Tunable<size_t> kJournalBytesMax{"ranges.journal_bytes", size_t{2} << 20, 1024,
                                                   16'384};

}  // namespace

void WriteJournal::Keep(Stamp now) {
  if (kept_until_ == 0) since_ = now;
  // The partition may be idle, so the time runs from its next write.
  kept_until_ = kNewest;
}

void WriteJournal::Note(Stamp time, machine::Column column, std::string_view row_key,
                        size_t value_bytes) {
  if (column == kVersions) written_bytes_ += row_key.size() + value_bytes;
  if (kept_until_ == 0 || (column != kVersions && column != kRecords)) return;
  if (kept_until_ == kNewest) kept_until_ = time + kJournalKeptFor.count();
  if (time > kept_until_) kept_until_ = 0;
  writes_.push_back({time, column == kRecords, std::string(row_key)});
  bytes_ += sizeof(Write) + row_key.size();
  while (!writes_.empty() &&
         (kept_until_ == 0 || bytes_ > kJournalBytesMax() * (is_exporting_ ? kExportRoom : 1) ||
          time - writes_.front().time > kJournalKeptFor.count())) {
    since_ = writes_.front().time;
    bytes_ -= sizeof(Write) + writes_.front().row_key.size();
    writes_.pop_front();
  }
}

size_t WriteJournal::FirstAfter(Stamp time) const {
  return static_cast<size_t>(std::ranges::upper_bound(writes_, time, {}, &Write::time) -
                             writes_.begin());
}

}  // namespace lockstep::ranges
