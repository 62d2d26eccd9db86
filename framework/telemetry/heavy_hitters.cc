#include "framework/telemetry/heavy_hitters.h"

#include <bit>
#include <cstring>
#include <functional>

#include "framework/base/check.h"
#include "framework/base/random.h"

namespace lockstep::telemetry {
namespace {

Weights UpperBounds(const HeavyHitters::Entry& entry) {
  Weights upper = entry.load.weights();
  for (size_t i = 0; i < upper.size(); ++i) upper[i] += entry.missed[i];
  return upper;
}

}  // namespace

uint64_t HashOfName(std::string_view name) {
  uint64_t hash = name.size();
  uint64_t word = 0;
  for (; name.size() >= sizeof(word); name.remove_prefix(sizeof(word))) {
    std::memcpy(&word, name.data(), sizeof(word));
    hash = std::rotl((hash ^ word) * 0x9E3779B97F4A7C15ULL, 29);
  }
  word = 0;
  for (const char byte : name) word = word << 8 | static_cast<unsigned char>(byte);
  return base::Mix64(hash ^ word);
}

void HeavyHitters::Add(std::string_view name, const Load& load) {
  if (2 * entries_.size() >= index_.size()) BuildIndex(std::bit_ceil(2 * entries_.size() + 16));
  const uint64_t hash = HashOfName(name);
  size_t slot = FindSlot(name, hash);
  if (index_[slot] != 0) return entries_[index_[slot] - 1].load.Add(load);
  if (entries_.size() == kEntriesMax) {
    DropLightest();
    BuildIndex(index_.size());
    slot = FindSlot(name, hash);
  }
  entries_.push_back({std::string(name), load, hash, dropped_});
  index_[slot] = static_cast<uint16_t>(entries_.size());
}

void HeavyHitters::Merge(const HeavyHitters& other) {
  for (const Entry& entry : other.entries_) Add(entry.name, entry.load);
  const Weights error = other.error();
  for (size_t i = 0; i < error.size(); ++i) merged_error_[i] += error[i];
}

void HeavyHitters::Shrink() {
  if (entries_.size() > kEntriesMax / 2) DropLightest();
  entries_.shrink_to_fit();
  index_ = std::vector<uint16_t>();
}

Weights HeavyHitters::error() const {
  Weights error = dropped_;
  for (size_t i = 0; i < error.size(); ++i) error[i] += merged_error_[i];
  return error;
}

// dropped_ rises only to a weight that kRanked other names have as well, which bounds the error.
void HeavyHitters::DropLightest() {
  Weights limits{};
  std::vector<uint64_t> column(entries_.size());
  for (size_t i = 0; i < limits.size(); ++i) {
    std::ranges::transform(entries_, column.begin(),
                           [i](const Entry& entry) { return UpperBounds(entry)[i]; });
    std::ranges::nth_element(column, column.begin() + kRanked, std::greater<>());
    limits[i] = column[kRanked];
  }
  std::erase_if(entries_, [&](const Entry& entry) {
    const Weights upper = UpperBounds(entry);
    if (!std::ranges::equal(upper, limits, std::less_equal<>())) return false;
    for (size_t i = 0; i < upper.size(); ++i) dropped_[i] = std::max(dropped_[i], upper[i]);
    return true;
  });
  CHECK_LE(entries_.size(), limits.size() * kRanked);
}

void HeavyHitters::BuildIndex(size_t slots) {
  index_.assign(slots, 0);
  for (size_t i = 0; i < entries_.size(); ++i)
    index_[FindSlot(entries_[i].name, entries_[i].hash)] = static_cast<uint16_t>(i + 1);
}

size_t HeavyHitters::FindSlot(std::string_view name, uint64_t hash) const {
  const size_t mask = index_.size() - 1;
  size_t slot = hash & mask;
  for (; index_[slot] != 0; slot = (slot + 1) & mask) {
    const Entry& entry = entries_[index_[slot] - 1];
    if (entry.hash == hash && entry.name == name) break;
  }
  return slot;
}

}  // namespace lockstep::telemetry
