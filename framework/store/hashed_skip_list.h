// HashedSkipList: all versions of all keys of one memtable, in RocksDB's order.
//
// A hash table finds a key, and each key has a list of its versions. So neither a write nor a point
// read searches. New keys are sorted into a skip list when somebody seeks; for a memtable that
// nobody scans, the flush's thread does that. docs/decisions/0049 has the reasons.
#ifndef LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_
#define LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace lockstep::store {

// An entry is what RocksDB writes into a memtable: varint32 (bytes of key and tag), key, tag:8
// (little-endian; a higher tag is newer), and a value that this class never reads. Entries are
// ordered by key, then newest first.
//
// One thread writes; any number read at the same time. A thread waits only while another one sorts
// new keys. Nothing is ever removed. The memory of entries is the caller's and outlives the list.
// Does not suspend.
class HashedSkipList final {
  struct Node;

 public:
  struct Target final {
    std::string_view key;
    uint64_t tag = 0;
  };
  // From the key and the tag side by side, and from an entry. Both refer into their argument.
  static Target TargetOf(std::string_view key_and_tag);
  static Target TargetOfEntry(const char* entry);

  // An entry of the list, or the end. Stays valid while more is inserted.
  class Position final {
   public:
    Position() = default;
    bool is_end() const { return version_ == nullptr; }
    // REQUIRES: !is_end().
    const char* entry() const;

   private:
    friend class HashedSkipList;
    Position(Node* first, const Node* version) : first_(first), version_(version) {}

    Node* first_ = nullptr;
    const Node* version_ = nullptr;
  };

  // Fewer buckets than keys make the list slower, never wrong. REQUIRES: buckets > 0.
  explicit HashedSkipList(size_t buckets);
  HashedSkipList(const HashedSkipList&) = delete;
  HashedSkipList& operator=(const HashedSkipList&) = delete;

  // Where the writer is to put an entry of that size. `allocate` returns so many bytes, of any
  // alignment.
  char* Reserve(size_t entry_bytes, absl::FunctionRef<char*(size_t)> allocate);
  // REQUIRES: `entry` is what Reserve returned last, filled in; it is the newest of its key.
  void Insert(char* entry);

  // The newest version of the key whose tag is at most the target's; the end if there is none.
  // Walks over the newer versions.
  Position Find(Target target) const;
  // The first entry that is not before the target. A walk from one of these three positions meets
  // all entries that were inserted before the call, and may miss later ones.
  Position Seek(Target target) const;
  Position First() const;
  Position Last() const;
  // REQUIRES, all three: !at.is_end(). The first two take no position that Find returned.
  Position Next(Position at) const;
  Position Previous(Position at) const;
  // The next older version of the same key, or the end.
  static Position Older(Position at);

  // Of entries.
  uint64_t size() const { return size_.load(std::memory_order_relaxed); }

 private:
  static constexpr size_t kHeightMax = 12;
  // Users choose keys, so a bucket may hold any number. Beyond this many the skip list is asked.
  static constexpr size_t kBucketStepsMax = 8;
  // The writer sorts after so many new keys, which bounds the pause of the next seek.
  static constexpr size_t kUnsortedKeysMax = 65'536;
  // Keys that come in order need no search, so the writer links them while they are in its cache.
  static constexpr size_t kAscendingKeysMax = 32;

  using Link = std::atomic<Node*>;
  // The last node before some key at each level; null stands for the head.
  using Predecessors = std::array<Node*, kHeightMax>;

  struct Hash final {
    size_t bucket;
    uint16_t filter_bits;
  };

  static Position AtOrBelow(Node* first, uint64_t tag);
  static Position NewestOf(Node* first);
  Hash HashOf(std::string_view key) const;
  Node* After(Node* node, size_t level) const;
  // The first version of the key; null if the key is not there.
  Node* FindKey(std::string_view key, Hash hash) const;
  // The first version of the first key that is not before `key`, or null. Of sorted keys only.
  Node* Search(std::string_view key, Predecessors& before) const;
  void AddKey(Node* node, Hash hash);
  // Links all keys into the skip list that are not in it yet.
  void SortNewKeys() const;
  // REQUIRES, both: sorting_ is held.
  bool FollowsLastLinked(std::string_view key) const;
  void LinkKey(Node* node, std::string_view key) const;

  std::vector<Link> buckets_;
  // A Bloom filter for each bucket: reading the keys of a bucket costs a cache miss each.
  std::vector<std::atomic<uint16_t>> filters_;
  Link newest_key_{nullptr};
  std::atomic<uint64_t> size_{0};
  // The writer's alone.
  size_t new_keys_ = 0;  // since it last sorted
  bool are_new_keys_ascending_ = true;
  std::string_view greatest_key_;
  uint64_t highest_tag_ = 0;

  mutable std::mutex sorting_;  // held to change what follows, and the links of the skip list
  mutable std::array<Link, kHeightMax> head_{};
  mutable Link newest_sorted_key_{nullptr};
  mutable Predecessors last_linked_{};  // of the place behind the key that was linked last
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_
