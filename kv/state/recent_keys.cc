#include "kv/state/recent_keys.h"

#include <utility>

#include "framework/base/checksum.h"
#include "kv/state/mutants.h"

namespace lockstep::kv {

RecentKeys::Place RecentKeys::PlaceOf(std::string_view key) {
  if (sets_.empty()) sets_.resize(kSets);
  const uint64_t hash = base::Checksum64(key);
  Set& set = sets_[hash % kSets];
  const auto tag = static_cast<uint16_t>(hash >> 48 | 1);
  size_t way = 0;
  while (way < kWays && (set.tags[way] != tag || (*set.rows)[way].key != key)) ++way;
  return {set, tag, way};
}

const Newest* RecentKeys::Find(std::string_view key) {
  const Place place = PlaceOf(key);
  if (place.way == kWays) return nullptr;
  const Row& row = (*place.set.rows)[place.way];
  shown_ = row.newest;
  shown_.older = row.older;
  return &shown_;
}

void RecentKeys::Put(std::string_view key, const Newest& newest) {
  if (key.size() > kKeyBytesMax) return;
  auto [set, tag, way] = PlaceOf(key);
  if (way == kWays) {
    if (set.rows == nullptr) set.rows = std::make_unique<std::array<Row, kWays>>();
    way = std::exchange(set.next, (set.next + 1) % kWays);
    set.tags[way] = tag;
    (*set.rows)[way].key.assign(key);
  }
  Row& row = (*set.rows)[way];
  row.older.assign(newest.older);
  row.newest = newest;
  row.newest.older = {};
  row.newest.record.value = {};
}

void RecentKeys::Erase(std::string_view key) {
  if (mutant::Enabled(mutant::kM77DeletedKeyRemembered)) return;
  const Place place = PlaceOf(key);
  if (place.way != kWays) place.set.tags[place.way] = 0;
}

}  // namespace lockstep::kv
