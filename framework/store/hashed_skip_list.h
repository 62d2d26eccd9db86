// HashedSkipList: all versions of all keys of one memtable, in RocksDB's order.
//
// A skip list orders the distinct keys, a hash table finds one, and each key has a list of its
// versions. So an overwrite and a point read search nothing, and neither does a key that directly
// follows the one inserted before it. docs/decisions/0049-a-memtable-of-our-own.md has the reasons.
#ifndef LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_
#define LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace lockstep::store {

// An entry is what RocksDB writes into a memtable: varint32 (bytes of key and tag), key, tag:8
// (little-endian; a higher tag is newer), and a value that this class never reads. Entries are
// ordered by key, then newest first.
//
// One thread writes; any number read at the same time, without a lock. Nothing is ever removed. The
// memory of entries is the caller's and outlives the list. Does not suspend.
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
  // The first entry that is not before the target.
  Position Seek(Target target) const;
  Position First() const;
  Position Last() const;
  // REQUIRES, all three: !at.is_end().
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

  using Link = std::atomic<Node*>;
  // The last node before some key at each level; null stands for the head.
  using Predecessors = std::array<Node*, kHeightMax>;

  static Position AtOrBelow(Node* first, uint64_t tag);
  static Position NewestOf(Node* first);
  size_t BucketOf(std::string_view key) const;
  Node* After(Node* node, size_t level) const;
  // The first version of the key; null if the key is not there.
  Node* FindKey(std::string_view key, size_t bucket) const;
  // The first version of the first key that is not before `key`, or null.
  Node* Search(std::string_view key, Predecessors& before) const;
  bool FollowsLastInserted(std::string_view key) const;
  void InsertKey(Node* node, std::string_view key);

  std::vector<Link> buckets_;
  std::array<Link, kHeightMax> head_{};
  std::atomic<uint64_t> size_{0};
  // The writer's alone.
  Predecessors last_inserted_{};  // of the place behind the last new key
  size_t reserved_height_ = 0;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_HASHED_SKIP_LIST_H_
