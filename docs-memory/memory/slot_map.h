// SlotMap: a value for some slots, in the order of their first use. Neighbouring slots share a
// cache line, which makes it faster than a hash map for the postings of common words.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SLOT_MAP_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SLOT_MAP_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "docs-memory/memory/scope_index.h"

namespace lockstep::docs::memory {

template <typename Mapped>
class SlotMap final {
 public:
  // The reference lasts until the next call.
  Mapped& operator[](Slot slot) {
    if (slot / kBlock >= blocks_.size()) blocks_.resize(slot / kBlock + 1);
    uint32_t& block = blocks_[slot / kBlock];
    if (block == 0) {
      block = static_cast<uint32_t>(places_.size());
      places_.resize(places_.size() + kBlock);
    }
    uint32_t& place = places_[block + slot % kBlock];
    if (place == 0) {
      items_.emplace_back(slot, Mapped());
      place = static_cast<uint32_t>(items_.size());
    }
    return items_[place - 1].second;
  }

  // Null if it has none.
  const Mapped* Find(Slot slot) const {
    if (slot / kBlock >= blocks_.size()) return nullptr;
    const uint32_t place = places_[blocks_[slot / kBlock] + slot % kBlock];
    return place == 0 ? nullptr : &items_[place - 1].second;
  }

  const std::vector<std::pair<Slot, Mapped>>& items() const { return items_; }

 private:
  static constexpr Slot kBlock = 64;

  std::vector<uint32_t> blocks_;  // where each begins in `places_`, whose first block stays empty
  std::vector<uint32_t> places_ = std::vector<uint32_t>(kBlock);  // in `items_`, from 1
  std::vector<std::pair<Slot, Mapped>> items_;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SLOT_MAP_H_
