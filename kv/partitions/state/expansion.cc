#include "kv/partitions/state/expansion.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/versions.h"

namespace lockstep::ranges {

absl::Status ApplyExpand(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                         internal::Result& result) {
  result.set_code(internal::Result::DONE);
  const auto oldest = std::ranges::find(state.tombstones.all(), true, &Tombstone::is_committed);
  if (oldest == state.tombstones.all().end()) return absl::OkStatus();
  Tombstone tombstone = *oldest;
  std::vector<std::string> deleted;
  std::optional<std::string> next;
  size_t cost = 0;
  const auto visit = [&](const std::string& key, const std::optional<Version>& stored) {
    if (cost >= kKeysPerEntry()) {
      next = key;
      return false;
    }
    cost += CostOf(stored);
    if (stored && !stored->is_deletion && stored->stamp < tombstone.stamp) deleted.push_back(key);
    return true;
  };
  RETURN_IF_ERROR(Versions(store).Walk(fiber, tombstone.span, tombstone.stamp, visit));
  const std::string deletion = EncodeVersion({tombstone.stamp, true, tombstone.id, {}});
  for (const std::string& key : deleted)
    store.Put(kVersions, VersionKey(key, tombstone.stamp), deletion);
  // A sweep may have passed these keys already.
  state.head.changed = state.head.time;
  state.tombstones_changed_at = state.head.index;
  state.tombstones.Remove(store, tombstone);
  if (next) {
    tombstone.span.begin = *std::move(next);
    state.tombstones.Add(store, std::move(tombstone));
  }
  if (state.tombstones.committed() > 0) result.set_code(internal::Result::MORE);
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
