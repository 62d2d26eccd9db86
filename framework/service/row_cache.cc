#include "framework/service/row_cache.h"

#include <cstdint>

#include "framework/base/checksum.h"
#include "framework/base/tunable.h"

namespace lockstep::service {
namespace {

constexpr limits::TunableCap kCachedRowCap{"service.cached_row_bytes", 8, 64};
constexpr limits::TunableCap kCacheSlotsCap{"service.cached_rows", 4, 16};

}  // namespace

size_t RowCache::SlotOf(std::string_view key) const {
  return base::Checksum64(key) & (slots_.size() - 1);
}

std::optional<std::string_view> RowCache::Find(std::string_view key) const {
  const std::string_view slot = slots_[SlotOf(key)];
  if (slot.empty() || slot.substr(1, static_cast<uint8_t>(slot[0])) != key) return std::nullopt;
  return slot.substr(1 + key.size());
}

void RowCache::Set(std::string_view key, const std::optional<std::string>& value) {
  if (evictions_ > slots_.size() / 4 && slots_.size() < kCacheSlotsCap(kSlotsMax)) {
    slots_ = std::vector<std::string>(slots_.size() * 2);
    evictions_ = 0;
  }
  std::string& slot = slots_[SlotOf(key)];
  const bool is_known = Find(key).has_value();
  if (!value || key.size() + value->size() > kCachedRowCap(kRowBytesMax)) {
    if (is_known) slot.clear();
    return;
  }
  if (!is_known && !slot.empty()) ++evictions_;
  // A string that grows in place would double its capacity.
  const size_t size = 1 + key.size() + value->size();
  if (size > slot.capacity()) slot = std::string(size, '\0');
  slot.assign(1, static_cast<char>(key.size())).append(key).append(*value);
}

}  // namespace lockstep::service
