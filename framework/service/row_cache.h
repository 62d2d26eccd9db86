// RowCache: small table rows that commands wrote lately, so that the next command need not read the
// store.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_ROW_CACHE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_ROW_CACHE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lockstep::service {

// Direct-mapped: a row evicts the one that has its slot. It grows with use, to about 20 MiB.
// It holds the state of the running Apply, so queries must not read it.
class RowCache final {
 public:
  // Nothing means unknown, not absent. Valid until the next Set.
  std::optional<std::string_view> Find(std::string_view key) const;
  // Must see every write and deletion.
  void Set(std::string_view key, const std::optional<std::string>& value);

 private:
  static constexpr size_t kSlotsMin = 4;
  static constexpr size_t kSlotsMax = 65536;
  static constexpr size_t kRowBytesMax = 255;

  size_t SlotOf(std::string_view key) const;

  // Empty, or a byte with the key's size, the key and the value.
  std::vector<std::string> slots_ = std::vector<std::string>(kSlotsMin);
  size_t evictions_ = 0;  // since it last grew
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_ROW_CACHE_H_
