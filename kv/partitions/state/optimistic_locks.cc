#include "kv/partitions/state/optimistic_locks.h"

#include <algorithm>

#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {

absl::Status OptimisticLocks::LoadRow(std::string_view row) {
  internal::OptimisticLock lock;
  if (!lock.ParseFromArray(row.data(), static_cast<int>(row.size())) ||
      lock.id().size() != kIdBytes || lock.ranges().empty()) {
    return MalformedRow("optimistic lock");
  }
  Held& held = held_[lock.id()];
  held.stamp = lock.stamp();
  for (const v1::KeyRange& range : lock.ranges()) held.ranges.push_back(Span::Of(range));
  ranges_ += static_cast<size_t>(lock.ranges_size());
  return absl::OkStatus();
}

bool OptimisticLocks::Holds(const std::string& id, std::span<const Span> ranges,
                            Stamp since) const {
  const auto found = held_.find(id);
  return found != held_.end() && found->second.stamp <= since &&
         std::ranges::equal(found->second.ranges, ranges);
}

void OptimisticLocks::Take(machine::StoreTransaction& store, const std::string& id,
                           std::span<const Span> ranges, Stamp now) {
  if (Holds(id, ranges, now)) return;
  Release(store, id);
  while (ranges_ >= kOptimisticRangesMax) Release(store, held_.begin()->first);
  internal::OptimisticLock lock;
  lock.set_id(id);
  lock.set_stamp(now);
  for (const Span& span : ranges) span.CopyTo(*lock.add_ranges());
  store.Put(kOpenRows, TaggedKey(ranges.front().begin, kOptimisticLockTag, id),
            lock.SerializeAsString());
  held_[id] = {now, {ranges.begin(), ranges.end()}};
  ranges_ += ranges.size();
}

void OptimisticLocks::Release(machine::StoreTransaction& store, const std::string& id) {
  const auto found = held_.find(id);
  if (found == held_.end()) return;
  store.Delete(kOpenRows, TaggedKey(found->second.ranges.front().begin, kOptimisticLockTag, id));
  ranges_ -= found->second.ranges.size();
  held_.erase(found);
}

void OptimisticLocks::Break(machine::StoreTransaction& store,
                            absl::FunctionRef<bool(const Span&)> is_written) {
  for (auto next = held_.begin(); next != held_.end();) {
    const auto& [id, held] = *next++;
    if (std::ranges::any_of(held.ranges, is_written)) Release(store, id);
  }
}

void OptimisticLocks::Expire(machine::StoreTransaction& store, Stamp before) {
  while (!held_.empty() && StampOfId(held_.begin()->first) < before)
    Release(store, held_.begin()->first);
}

}  // namespace lockstep::ranges
