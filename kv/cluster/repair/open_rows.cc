#include "kv/cluster/repair/open_rows.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "kv/partitions/state/rows.h"

namespace lockstep::system {

absl::StatusOr<std::vector<ranges::internal::StoredRow>> OpenRowFilter::Keep(
    const std::vector<ranges::internal::StoredRow>& rows, const ranges::Span& span,
    ranges::Stamp& complete_until) {
  std::vector<ranges::internal::StoredRow> kept;
  std::set<std::string> ids;
  for (const ranges::internal::StoredRow& row : rows) {
    ASSIGN_OR_RETURN(const ranges::RowPlace place, ranges::SplitRowKey(row.key()));
    if (!place.suffix.starts_with(ranges::kVoteTag) || !span.Contains(place.key)) continue;
    const std::string id(place.suffix.substr(1));
    if (!voted_.insert(id).second) continue;
    ids.insert(id);
    kept.push_back(row);
  }
  const auto has_vote = [&](const auto& held) {
    if (!ids.contains(held.id())) complete_until = std::min(complete_until, held.stamp() - 1);
    return ids.contains(held.id());
  };
  for (ranges::internal::StoredRow row : rows) {
    ASSIGN_OR_RETURN(const ranges::RowPlace place, ranges::SplitRowKey(row.key()));
    if (place.suffix.starts_with(ranges::kTombstoneTag)) {
      ranges::internal::RangeTombstone tombstone;
      if (!tombstone.ParseFromString(row.value())) return ranges::MalformedRow("range tombstone");
      const ranges::Span inside = span.Intersection({place.key, tombstone.end()});
      if (inside.is_empty() || (!tombstone.is_committed() && !has_vote(tombstone))) continue;
      tombstone.set_end(inside.end);
      row.set_key(ranges::TaggedKey(inside.begin, ranges::kTombstoneTag, tombstone.id()));
      row.set_value(tombstone.SerializeAsString());
    } else if (place.suffix.starts_with(ranges::kWriteLockTag) ||
               place.suffix.starts_with(ranges::kReadLockTag)) {
      ranges::internal::Lock lock;
      if (!lock.ParseFromString(row.value())) return ranges::MalformedRow("lock");
      if (!span.Contains(place.key) || !has_vote(lock)) continue;
    } else {
      continue;
    }
    kept.push_back(std::move(row));
  }
  return kept;
}

}  // namespace lockstep::system
