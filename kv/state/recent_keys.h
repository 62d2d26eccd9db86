// RecentKeys: what a put needs to know of the version that it replaces, without its value, for the
// keys that were written last. Spares the store a search for most writes of keys that are written
// often.
#ifndef LOCKSTEP_KV_STATE_RECENT_KEYS_H_
#define LOCKSTEP_KV_STATE_RECENT_KEYS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "kv/state/record.h"

namespace lockstep::kv {

// A cache of rows in kPrimary: whatever it knows is what the store holds. A key has one set of
// sixteen places, which is filled in turn. Memory is taken set by set. The sets double when they
// are two thirds full, up to 65,536 rows of 128 bytes, or more for keys of over 40 bytes. Does not
// suspend.
class RecentKeys final {
 public:
  // The row's content with an empty value, valid until the next call; null if it is not known.
  const Newest* Find(std::string_view key);
  void Put(std::string_view key, const Newest& newest);
  void Erase(std::string_view key);
  void Clear() { *this = RecentKeys(); }

 private:
  static constexpr size_t kSetsMin = 1024;
  static constexpr size_t kSetsMax = 4096;
  static constexpr size_t kWays = 16;
  // Longer keys are not worth their memory.
  static constexpr size_t kKeyBytesMax = 256;

  // Two cache lines, so that finding a usual key follows no pointer.
  struct Row final {
    Revision mod;
    int64_t create = 0;
    int64_t version = 0;
    int64_t lease = 0;
    uint32_t older_count = 0;
    uint32_t key_bytes = 0;
    absl::InlinedVector<char, 72> key_and_older;

    std::string_view key() const { return {key_and_older.data(), key_bytes}; }
    std::string_view older() const {
      return {key_and_older.data() + key_bytes, key_and_older.size() - key_bytes};
    }
  };
  // A search reads the tags, and then only a row whose tag matches.
  struct Set final {
    std::array<uint16_t, kWays> tags{};  // a part of each key's hash; 0: the place is free
    size_t next = 0;                     // to be filled
    std::unique_ptr<std::array<Row, kWays>> rows;
  };
  struct Place final {
    Set& set;
    uint16_t tag;
    size_t way;  // kWays: the key is not there
  };

  Place PlaceOf(std::string_view key);
  // Takes the set's next place for a key that is not there.
  Row& Occupy(const Place& place);
  void Grow();

  std::vector<Set> sets_;  // a power of two
  size_t count_ = 0;       // of places that are taken
  Newest shown_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_RECENT_KEYS_H_
