#include "kv/state/watch/recent_changes.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/scan_pacer.h"
#include "kv/state/tunables.h"

namespace lockstep::kv {
namespace {

constexpr limits::TunableCap kPreviousValuesCap{"watch.cached_previous_bytes", 1, 512};
constexpr limits::TunableCap kRecentChangesCap{"watch.cached_change_bytes", 1, 2048};

}  // namespace

using machine::Column;

void RecentChanges::Follow(int64_t from, uint8_t follower) {
  int64_t& unread = unread_by_[follower];
  unread = std::max(unread, from);
  is_followed_ = true;
  unread_ = std::max(unread_, from);
}

std::deque<RecentChanges::Row>::const_iterator RecentChanges::Find(int64_t from) const {
  CHECK(Reaches(from));
  return std::lower_bound(rows_.begin(), rows_.end(), from,
                          [](const Row& row, int64_t main) { return row.revision.main < main; });
}

void RecentChanges::Note(Revision revision, std::string_view row) {
  if (!is_followed_) return;
  // (Who begins to follow while a revision is being made finds all of it in the store.)
  if (rows_.empty() && revision.sub > 0) return;
  CHECK(rows_.empty() || rows_.back().revision < revision);
  bytes_ += row.size();
  rows_.push_back({revision, std::string(row), std::nullopt});
  while (bytes_ > kRecentChangesCap(kBytesMax)) {
    // Nobody has read any of it, or this revision alone is too large.
    if (rows_.front().revision.main >= std::min(unread_, revision.main)) return Clear();
    marks::Reach(kMarkRecentChangeEvicted);
    DropOldest();
  }
}

void RecentChanges::DropOldest() {
  std::erase_if(unread_by_,
                [&](const auto& one) { return one.second <= rows_.front().revision.main; });
  for (const int64_t main = rows_.front().revision.main;
       !rows_.empty() && rows_.front().revision.main == main; rows_.pop_front()) {
    bytes_ -= rows_.front().row.size();
    if (const auto& previous = rows_.front().previous) previous_bytes_ -= previous->size();
  }
}

absl::Status RecentChanges::KeepFrom(Fiber& fiber, const machine::StoreView& view,
                                     int64_t compacted) {
  int64_t slowest = unread_;
  for (const auto& [follower, unread] : unread_by_) slowest = std::min(slowest, unread);
  complete_from_ = std::max(complete_from_, std::min(slowest, compacted));
  ScanPacer pacer;
  for (Row& row : rows_) {
    if (row.revision.main < complete_from_) continue;
    if (row.revision.main >= compacted) break;
    pacer.Pass(fiber, row.row.size());
    if (row.previous.has_value()) continue;  // an earlier compaction may have swept it
    ASSIGN_OR_RETURN(Change change, DecodeChange(row.row, row.revision));
    if (IsRepeatedChange(change, row.revision)) {
      ASSIGN_OR_RETURN(change.previous, FindPrevKv(fiber, view, change, row.revision));
      bytes_ -= row.row.size();
      row.row = EncodeChange(change, row.revision);
      bytes_ += row.row.size();
    }
    if (!change.previous.has_value()) continue;
    ASSIGN_OR_RETURN(row.previous, view.Get(fiber, Column::kIndex, RevisionKey(*change.previous)));
    if (row.previous.has_value()) previous_bytes_ += row.previous->size();
    if (previous_bytes_ > kPreviousValuesCap(kPreviousBytesMax)) break;
  }
  // Followers that have not read these changes then hear that they are compacted.
  if (previous_bytes_ > kPreviousValuesCap(kPreviousBytesMax)) Clear();
  return absl::OkStatus();
}

void RecentChanges::Clear() { *this = RecentChanges(); }

void NotingTransaction::Put(Column column, std::string_view key, std::string_view value) {
  if (column == Column::kIndex && key.front() == kRevisionPrefix) {
    const absl::StatusOr<Revision> revision = DecodeRevisionKey(key);
    CHECK_OK(revision.status());
    changes_.Note(*revision, value);
  }
  store_.Put(column, key, value);
}

}  // namespace lockstep::kv
