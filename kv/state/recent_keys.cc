#include "kv/state/recent_keys.h"

#include <algorithm>
#include <utility>

#include "framework/base/checksum.h"
#include "kv/state/mutants.h"

namespace lockstep::kv {

RecentKeys::Place RecentKeys::PlaceOf(std::string_view key) {
  if (sets_.empty()) sets_.resize(kSetsMin);
  const uint64_t hash = base::Checksum64(key);
  Set& set = sets_[hash & (sets_.size() - 1)];
  const auto tag = static_cast<uint16_t>(hash >> 48 | 1);
  size_t way = 0;
  while (way < kWays && (set.tags[way] != tag || (*set.rows)[way].key() != key)) ++way;
  return {set, tag, way};
}

const Newest* RecentKeys::Find(std::string_view key) {
  const Place place = PlaceOf(key);
  if (place.way == kWays) return nullptr;
  const Row& row = (*place.set.rows)[place.way];
  shown_ = {{row.mod, row.create, row.version, row.lease, {}}, row.older_count, row.older()};
  return &shown_;
}

RecentKeys::Row& RecentKeys::Occupy(const Place& place) {
  Set& set = place.set;
  if (set.rows == nullptr) set.rows = std::make_unique<std::array<Row, kWays>>();
  const size_t way = std::exchange(set.next, (set.next + 1) % kWays);
  if (std::exchange(set.tags[way], place.tag) == 0) ++count_;
  return (*set.rows)[way];
}

void RecentKeys::Grow() {
  std::vector<Set> old = std::exchange(sets_, std::vector<Set>(2 * sets_.size()));
  count_ = 0;
  for (Set& set : old) {
    for (size_t age = 0; age < kWays; ++age) {
      const size_t way = (set.next + age) % kWays;
      if (set.tags[way] == 0) continue;
      Row& row = (*set.rows)[way];
      Row& moved = Occupy(PlaceOf(row.key()));
      moved = std::move(row);
    }
    set.rows.reset();
  }
}

void RecentKeys::Put(std::string_view key, const Newest& newest) {
  if (key.size() > kKeyBytesMax) return;
  if (sets_.size() < kSetsMax && 3 * count_ > 2 * kWays * sets_.size()) Grow();
  const Place place = PlaceOf(key);
  const bool is_new = place.way == kWays;
  Row& row = is_new ? Occupy(place) : (*place.set.rows)[place.way];
  row.mod = newest.record.mod;
  row.create = newest.record.create;
  row.version = newest.record.version;
  row.lease = newest.record.lease;
  row.older_count = static_cast<uint32_t>(newest.older_count);
  row.key_bytes = static_cast<uint32_t>(key.size());
  row.key_and_older.resize(key.size() + newest.older.size());
  std::copy(newest.older.begin(), newest.older.end(),
            std::copy(key.begin(), key.end(), row.key_and_older.begin()));
}

void RecentKeys::Erase(std::string_view key) {
  if (mutant::Enabled(mutant::kM77DeletedKeyRemembered)) return;
  const Place place = PlaceOf(key);
  if (place.way == kWays) return;
  place.set.tags[place.way] = 0;
  --count_;
}

}  // namespace lockstep::kv
