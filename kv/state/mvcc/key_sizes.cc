#include "kv/state/mvcc/key_sizes.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/base/time.h"
#include "framework/base/tunable.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

constexpr limits::TunableCap kSizedRangesCap{"quota.cached_ranges", 1, 4};

using machine::Column;

// How long a call waits for its turn.
constexpr Duration kTurnTimeout = Seconds(5);
// Bytes that are read at a time: few at first, as most sets are small.
constexpr limits::Tunable<size_t> kReadBytesMin{"quota.first_page_bytes", size_t{16} * 1024, 1,
                                                256};
constexpr limits::Tunable<size_t> kReadBytesMax{"quota.page_bytes", size_t{1024} * 1024, 1, 1024};
// So many changes are followed, however few keys there are.
constexpr limits::Tunable<int64_t> kFollowedMin{"quota.followed_changes", 1000, 0, 8};
// Changes that are followed before others go on.
constexpr limits::Tunable<int64_t> kFollowedAtATime{"quota.changes_per_turn", 200, 1, 4};

// What a change does to the part of its key.
struct Difference final {
  int64_t keys = 0;
  int64_t bytes = 0;
};

absl::StatusOr<Difference> DifferenceOf(Fiber& fiber, const machine::StoreView& view,
                                        const Change& change) {
  Difference difference;
  if (!change.is_tombstone) difference = {1, SizeOf(change.key, change.record)};
  if (!change.previous.has_value()) return difference;
  // (A sweep leaves it, as the change itself is not compacted.)
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kIndex, RevisionKey(*change.previous)));
  if (!row.has_value()) return absl::DataLossError("the version before a change is missing");
  ASSIGN_OR_RETURN(const Change replaced, DecodeChange(*row, *change.previous));
  --difference.keys;
  difference.bytes -= SizeOf(replaced.key, replaced.record);
  return difference;
}

// The keys from `begin` on, before `end` if there is one.
absl::StatusOr<Difference> Measure(Fiber& fiber, const machine::StoreView& view,
                                   const std::string& begin,
                                   const std::optional<std::string>& end) {
  Difference all;
  std::string from = PrimaryKey(begin);
  for (size_t bytes = kReadBytesMin();; bytes = std::min(4 * bytes, kReadBytesMax())) {
    ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                     view.ReadRows(fiber, Column::kPrimary, from, bytes));
    if (rows.empty()) return all;
    for (const machine::Row& row : rows) {
      if (row.key.front() != kUserKeyPrefix) return all;
      const std::string_view key = std::string_view(row.key).substr(1);
      if (end.has_value() && key >= *end) return all;
      ASSIGN_OR_RETURN(const Newest newest, DecodeNewest(row.value));
      ++all.keys;
      all.bytes += SizeOf(key, newest.record);
    }
    from = rows.back().key + '\0';
  }
}

}  // namespace

bool KeySizes::IsLost(const Head& head) const {
  // Older changes may be swept away.
  if (next_.main < head.compacted) return true;
  const int64_t changes = head.revision - next_.main;
  if (changes <= kFollowedMin()) return false;
  int64_t keys = 0;
  for (const auto& [first, part] : parts_) keys += part.keys;
  return changes > kFollowedMin() + keys;
}

void KeySizes::ForgetSizes() {
  for (auto& [first, part] : parts_) part = {};
}

absl::Status KeySizes::Follow(Fiber& fiber, const machine::StoreView& view, const Head& head) {
  const Revision end{head.revision + 1, 0};
  if (next_ >= end) return absl::OkStatus();
  if (IsLost(head)) {
    ForgetSizes();
    next_ = end;
    return absl::OkStatus();
  }
  auto rows = view.NewIterator(Column::kIndex);
  const std::string stop = RevisionKey(end);
  int64_t followed = 0;
  for (rows->Seek(fiber, RevisionKey(next_)); rows->Valid() && rows->key() < stop;
       rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const Revision revision, DecodeRevisionKey(rows->key()));
    ASSIGN_OR_RETURN(const Change change, DecodeChange(rows->value(), revision));
    Part& part = std::prev(parts_.upper_bound(change.key))->second;
    if (part.is_known) {
      ASSIGN_OR_RETURN(const Difference difference, DifferenceOf(fiber, view, change));
      part.keys += difference.keys;
      part.bytes += difference.bytes;
    }
    // One by one: a call may end in the middle.
    next_ = {revision.main, revision.sub + 1};
    if (++followed % kFollowedAtATime() == 0) fiber.Yield();
  }
  RETURN_IF_ERROR(rows->status());
  next_ = end;
  return absl::OkStatus();
}

void KeySizes::MakeBorder(std::string_view key) {
  const auto part = std::prev(parts_.upper_bound(key));
  if (part->first == key) return;
  // Nobody knows how much of it is on either side, unless there is nothing.
  if (part->second.keys > 0) part->second = {};
  parts_.emplace_hint(std::next(part), std::string(key), part->second);
}

absl::StatusOr<int64_t> KeySizes::Sum(Fiber& fiber, const machine::StoreView& view,
                                      const Head& head, const KeySet& keys) {
  struct Turn final {
    explicit Turn(fiber::Semaphore& s) : semaphore(s) {}
    ~Turn() { semaphore.Release(); }
    fiber::Semaphore& semaphore;
  };
  if (!turn_.Acquire(fiber, fiber.now() + kTurnTimeout)) {
    return absl::DeadlineExceededError("the keys of other users are still being measured");
  }
  const Turn turn(turn_);
  RETURN_IF_ERROR(Follow(fiber, view, head));
  // A view from before what somebody else has seen by now.
  const bool is_past = next_ > Revision{head.revision + 1, 0};
  if (parts_.size() > kSizedRangesCap(parts_max_)) parts_ = {{std::string(), Part()}};
  const std::vector<KeyRange> ranges = keys.Ranges();
  for (const KeyRange& range : ranges) {
    MakeBorder(range.begin());
    if (!range.is_unbounded()) MakeBorder(range.end());
  }
  int64_t sum = 0;
  ScanPacer pacer;  // a user may have very many permissions, each with too few keys to yield
  for (const KeyRange& range : ranges) {
    for (auto at = parts_.find(range.begin()); at != parts_.end() && range.EndsAfter(at->first);
         ++at) {
      Part part = at->second;
      if (!part.is_known) {
        const auto next = std::next(at);
        std::optional<std::string> end;
        if (next != parts_.end()) end = next->first;
        ASSIGN_OR_RETURN(const Difference all, Measure(fiber, view, at->first, end));
        part = {true, all.keys, all.bytes};
        if (!is_past) at->second = part;
        for (int64_t key = 0; key <= all.keys; ++key) pacer.Pass(fiber, 0);
      }
      sum += part.bytes;
    }
  }
  return sum;
}

}  // namespace lockstep::kv
