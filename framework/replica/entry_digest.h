// EntryDigest: hashes of what the state machine wrote and returned for one entry.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DIGEST_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DIGEST_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"

namespace lockstep::replica {

struct EntryDigest final {
  // Covers the last write of each key, in any order. 0: nothing was written.
  uint64_t writes = 0;
  uint64_t result = 0;
  // The command needs a version that is not agreed. An older program, which does not know that,
  // refuses it in its own words, so results are not comparable.
  bool is_refused = false;
  // The first keys that were written, each with a hash of its value (docs/formats.md).
  std::string keys;

  // Does nothing once the list is full.
  void AddKey(machine::Column column, std::string_view key, uint64_t key_hash, uint64_t value_hash);
  bool Matches(const EntryDigest& other) const {
    return writes == other.writes && (result == other.result || is_refused || other.is_refused);
  }
};

// Names a key that two replicas wrote differently, such as `key "jobs/7" of column 1`, given their
// EntryDigest::keys. Empty if the lists show none. Malformed lists are read as far as they go.
std::string DifferingKey(std::string_view keys, std::string_view other_keys);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DIGEST_H_
