#include "framework/replica/entry_digest.h"

#include <algorithm>
#include <cstring>
#include <map>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace lockstep::replica {
namespace {

constexpr size_t kListedKeyBytesMax = 96;
constexpr size_t kKeyListBytesMax = size_t{16} * 1024;

// Precedes each key in EntryDigest::keys.
struct ListedKeyHeader final {
  uint32_t key_hash;
  uint32_t value_hash;
  uint8_t column;
  uint8_t is_cut;
  uint16_t bytes;
};
static_assert(sizeof(ListedKeyHeader) == 12);

struct ListedKey final {
  ListedKeyHeader header{};
  std::string_view key;

  std::string Text() const {
    return absl::StrCat("key \"", absl::CHexEscape({key.data(), key.size()}),
                        header.is_cut != 0 ? "\"..." : "\"", " of column ", int{header.column});
  }
};

// Returns the last write of each key, by the key's hash.
std::map<uint32_t, ListedKey> ParseKeyList(std::string_view list) {
  std::map<uint32_t, ListedKey> keys;
  ListedKeyHeader header{};
  while (list.size() >= sizeof(header)) {
    std::memcpy(&header, list.data(), sizeof(header));
    list.remove_prefix(sizeof(header));
    if (header.bytes > std::min(list.size(), kListedKeyBytesMax)) break;
    keys[header.key_hash] = {header, list.substr(0, header.bytes)};
    list.remove_prefix(header.bytes);
  }
  return keys;
}

std::string KeyUnmatchedIn(std::string_view list, std::string_view other_list) {
  const auto others = ParseKeyList(other_list);
  const bool is_complete = other_list.size() < kKeyListBytesMax;
  for (const auto& [hash, listed] : ParseKeyList(list)) {
    const auto other = others.find(hash);
    const bool differs = other == others.end()
                             ? is_complete
                             : other->second.header.value_hash != listed.header.value_hash;
    if (differs) return listed.Text();
  }
  return {};
}

}  // namespace

void EntryDigest::AddKey(machine::Column column, std::string_view key, uint64_t key_hash,
                         uint64_t value_hash) {
  if (keys.size() >= kKeyListBytesMax) return;
  const std::string_view listed = key.substr(0, kListedKeyBytesMax);
  const ListedKeyHeader header{static_cast<uint32_t>(key_hash), static_cast<uint32_t>(value_hash),
                               static_cast<uint8_t>(column), listed.size() < key.size(),
                               static_cast<uint16_t>(listed.size())};
  keys.append(reinterpret_cast<const char*>(&header), sizeof(header));
  keys.append(listed);
}

std::string DifferingKey(std::string_view keys, std::string_view other_keys) {
  // The order of the arguments must not matter: both replicas should name the same key.
  const auto [lesser, greater] = std::minmax(keys, other_keys);
  const std::string key = KeyUnmatchedIn(lesser, greater);
  return key.empty() ? KeyUnmatchedIn(greater, lesser) : key;
}

}  // namespace lockstep::replica
