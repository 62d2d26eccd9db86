#include "kv/partitions/state/tombstones.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::ranges {

void Tombstones::Insert(Tombstone tombstone) {
  const auto precedes = [](const Tombstone& a, const Tombstone& b) {
    return std::tie(a.stamp, a.id, a.span.begin) < std::tie(b.stamp, b.id, b.span.begin);
  };
  const auto place = std::ranges::upper_bound(all_, tombstone, precedes);
  all_.insert(place, std::move(tombstone));
}

absl::Status Tombstones::LoadRow(const RowPlace& place, std::string_view row) {
  internal::RangeTombstone stored;
  if (!stored.ParseFromArray(row.data(), static_cast<int>(row.size())) ||
      stored.id().size() != kIdBytes) {
    return MalformedRow("range tombstone");
  }
  Insert({stored.stamp(), stored.id(), {place.key, stored.end()}, stored.is_committed()});
  return absl::OkStatus();
}

absl::StatusOr<Tombstones> Tombstones::Read(Fiber& fiber, const machine::StoreView& view) {
  Tombstones found;
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(kOpenRows);
  for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(rows->key()));
    if (place.suffix.starts_with(kTombstoneTag))
      RETURN_IF_ERROR(found.LoadRow(place, rows->value()));
  }
  RETURN_IF_ERROR(rows->status());
  return found;
}

void Tombstones::Add(machine::StoreTransaction& store, Tombstone tombstone) {
  internal::RangeTombstone row;
  row.set_id(tombstone.id);
  row.set_stamp(tombstone.stamp);
  row.set_end(tombstone.span.end);
  row.set_is_committed(tombstone.is_committed);
  store.Put(kOpenRows, TaggedKey(tombstone.span.begin, kTombstoneTag, tombstone.id),
            row.SerializeAsString());
  Insert(std::move(tombstone));
}

void Tombstones::Remove(machine::StoreTransaction& store, const Tombstone& tombstone) {
  store.Delete(kOpenRows, TaggedKey(tombstone.span.begin, kTombstoneTag, tombstone.id));
  std::erase_if(all_, [&](const Tombstone& one) {
    return one.id == tombstone.id && one.span.begin == tombstone.span.begin;
  });
}

bool Tombstones::Resolve(machine::StoreTransaction& store, const std::string& id, Stamp commit) {
  std::vector<Tombstone> own;
  for (const Tombstone& one : all_) {
    if (one.id == id && !one.is_committed) own.push_back(one);
  }
  for (const Tombstone& one : own) {
    Remove(store, one);
    if (commit != 0) Add(store, {commit, id, one.span, true});
  }
  return !own.empty();
}

std::optional<Blocker> Tombstones::FindPrepared(const Span& span, Stamp at) const {
  for (const Tombstone& one : all_) {
    if (one.is_committed || one.stamp > at || !one.span.Overlaps(span)) continue;
    return Blocker{std::max(span.begin, one.span.begin), one.id};
  }
  return std::nullopt;
}

Version Tombstones::Cover(std::string_view key, const Version& stored, Stamp at) const {
  if (stored.is_deletion) return stored;
  for (const Tombstone& one : all_) {
    // At an equal stamp, the transaction has put the key after its own deletion.
    if (one.is_committed && stored.stamp < one.stamp && one.stamp <= at && one.span.Contains(key)) {
      return {one.stamp, true, one.id, {}};
    }
  }
  return stored;
}

size_t Tombstones::committed() const {
  return static_cast<size_t>(std::ranges::count(all_, true, &Tombstone::is_committed));
}

}  // namespace lockstep::ranges
