// HashHistory: a group's running hashes of writes and of results, and their recent values.
//
// The newest values are a row of the state, so a difference survives restarts and travels with
// snapshots. The earlier ones are in memory, to compare with replicas that lag and to find the
// first entry that differs.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_HASH_HISTORY_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_HASH_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "framework/replica/entry_digest.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// Commands of EnvelopeKind::kAgree. All replicas restart both hashes, or that of the results.
inline constexpr std::string_view kRestartHashes = "h";
inline constexpr std::string_view kRestartResultHash = "r";

// Invariant: there is a value for each index from oldest() to newest().index.
// Owned by the Applier. Only Load suspends.
class HashHistory final {
 public:
  HashHistory() { Reset({}, {}); }

  // The hashes start at `applied` if the row is missing or was not kept up to that entry.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view, raft::Index applied);
  // Adds the next entry. `agreed` is its command if it is a new one of EnvelopeKind::kAgree.
  void Add(const EntryDigest& digest, std::string_view agreed = {});
  void FinishBatch(machine::StoreTransaction& store) const;
  // Forgets values before `index`, but keeps about `bytes_kept` of memory.
  void Trim(raft::Index index, size_t bytes_kept);

  const wire::HashOrigins& origins() const { return origins_; }
  const wire::StateHashes& newest() const { return newest_; }
  raft::Index oldest() const { return blocks_.front().first; }
  std::optional<wire::StateHashes> At(raft::Index index) const;
  // Returns EntryDigest::keys. REQUIRES: oldest() < index <= newest().index.
  std::string_view KeysAt(raft::Index index) const;
  // Changes when earlier comparisons lose their meaning.
  uint64_t generation() const { return generation_; }

 private:
  struct Value {
    uint64_t writes = 0;
    uint64_t results = 0;
    size_t keys_end = 0;
  };
  struct Block {
    raft::Index first;
    std::vector<Value> values;
    std::string keys;

    size_t bytes() const { return values.size() * sizeof(Value) + keys.size(); }
  };

  void Reset(wire::HashOrigins origins, wire::StateHashes hashes);
  void RememberNewest(std::string_view keys);
  const Block& BlockOf(raft::Index index) const;

  wire::HashOrigins origins_;
  wire::StateHashes newest_;
  std::deque<Block> blocks_;
  size_t full_bytes_ = 0;  // of all blocks but the last
  uint64_t generation_ = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_HASH_HISTORY_H_
