#include "framework/store/hashed_skip_list.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <new>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/random.h"
#include "framework/base/tunable.h"
#include "framework/store/mutants.h"
#include "framework/store/prefetch.h"

namespace lockstep::store {
namespace {

constexpr limits::TunableCap kAscendingKeysCap{"memtable.ascending_keys", 1, 8};
constexpr limits::TunableCap kUnsortedKeysCap{"memtable.unsorted_keys", 1, 32};
constexpr limits::TunableCap kBucketStepsCap{"memtable.bucket_steps", 0, 2};

}  // namespace

// In memory: the links of the skip list, highest level first; this header; the entry. Only the
// first version of a key is in the skip list and in a bucket, and it stands for the key there.
// Until a key is sorted, its lowest link points to the key that was added before it.
//
// A node is complete before a release store makes it reachable.
struct HashedSkipList::Node final {
  // The first version has no older one. It points to the newest instead, so the versions are a
  // ring.
  Link older{this};
  Link newer{nullptr};
  Node* next_in_bucket = nullptr;
  size_t height = 0;

  Link& link(size_t level) { return *(reinterpret_cast<Link*>(this) - 1 - level); }
  const char* entry() const { return reinterpret_cast<const char*>(this + 1); }
  Target target() const { return TargetOfEntry(entry()); }
  std::string_view key() const { return target().key; }
};

HashedSkipList::Target HashedSkipList::TargetOf(std::string_view key_and_tag) {
  static_assert(std::endian::native == std::endian::little);
  Target target;
  CHECK(key_and_tag.size() >= sizeof(target.tag));
  target.key = {key_and_tag.data(), key_and_tag.size() - sizeof(target.tag)};
  std::memcpy(&target.tag, key_and_tag.data() + target.key.size(), sizeof(target.tag));
  return target;
}

HashedSkipList::Target HashedSkipList::TargetOfEntry(const char* entry) {
  size_t bytes = 0;
  for (int shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*entry++);
    bytes |= (size_t{byte} & 0x7f) << shift;
    if (byte < 0x80) return TargetOf({entry, bytes});
  }
}

const char* HashedSkipList::Position::entry() const { return version_->entry(); }

HashedSkipList::HashedSkipList(size_t buckets) : buckets_(buckets), filters_(buckets) {
  CHECK(buckets > 0 && buckets <= UINT32_MAX);
}

char* HashedSkipList::Reserve(size_t entry_bytes, absl::FunctionRef<char*(size_t)> allocate) {
  // A quarter of the nodes of each level reach the next. No entropy: simulations must repeat.
  const auto zeros = static_cast<size_t>(std::countr_zero(base::Mix64(size() + 1)));
  const size_t height = std::min(1 + zeros / 2, kHeightMax);
  const size_t bytes = height * sizeof(Link) + sizeof(Node) + entry_bytes;
  size_t room = bytes + alignof(Node) - 1;
  void* memory = allocate(room);
  // RocksDB's arena hands out memory downwards, and its lock waits for the last entry's stores.
  constexpr ptrdiff_t kNextEntryBytes = 512;
  Prefetch(memory, -kNextEntryBytes, kNextEntryBytes);
  auto* const links = static_cast<Link*>(std::align(alignof(Node), bytes, memory, room));
  std::uninitialized_value_construct_n(links, height);
  Node* const node = new (links + height) Node();
  node->height = height;
  return reinterpret_cast<char*>(node + 1);
}

void HashedSkipList::Insert(char* entry) {
  Node* const node = reinterpret_cast<Node*>(entry) - 1;
  const Target target = node->target();
  const Hash hash = HashOf(target.key);
  __builtin_prefetch(&buckets_[hash.bucket]);
  // Numbered rows, such as revisions, are known to be new without a search.
  const bool is_greatest = target.key > greatest_key_;
  if (is_greatest) greatest_key_ = target.key;
  if (Node* const first = is_greatest ? nullptr : FindKey(target.key, hash)) {
    Node* const newest = first->older.load(std::memory_order_relaxed);
    // The first comparison spares a cache miss.
    CHECK(target.tag > highest_tag_ || target.tag > newest->target().tag);
    node->older.store(newest, std::memory_order_relaxed);
    newest->newer.store(node, std::memory_order_release);
    first->older.store(node, std::memory_order_release);
  } else {
    AddKey(node, hash);
    are_new_keys_ascending_ = are_new_keys_ascending_ && is_greatest;
    if (++new_keys_ >= (are_new_keys_ascending_ ? kAscendingKeysCap(kAscendingKeysMax)
                                                : kUnsortedKeysCap(kUnsortedKeysMax))) {
      SortNewKeys();
      new_keys_ = 0;
      are_new_keys_ascending_ = true;
    }
  }
  highest_tag_ = std::max(highest_tag_, target.tag);
  size_.store(size() + 1, std::memory_order_relaxed);
}

void HashedSkipList::AddKey(Node* node, Hash hash) {
  node->next_in_bucket = buckets_[hash.bucket].load(std::memory_order_relaxed);
  node->link(0).store(newest_key_.load(std::memory_order_relaxed), std::memory_order_relaxed);
  newest_key_.store(node, std::memory_order_release);
  std::atomic<uint16_t>& filter = filters_[hash.bucket];
  filter.store(filter.load(std::memory_order_relaxed) | hash.filter_bits,
               std::memory_order_relaxed);
  buckets_[hash.bucket].store(node, std::memory_order_release);
}

void HashedSkipList::SortNewKeys() const {
  if (newest_key_.load(std::memory_order_acquire) ==
      newest_sorted_key_.load(std::memory_order_acquire))
    return;
  const std::lock_guard<std::mutex> lock(sorting_);
  Node* const newest = newest_key_.load(std::memory_order_acquire);
  const Node* const sorted = newest_sorted_key_.load(std::memory_order_relaxed);
  std::vector<std::pair<std::string_view, Node*>> keys;
  for (Node* node = newest; node != sorted; node = After(node, 0))
    keys.emplace_back(node->key(), node);
  // Planted bug M470: the key that was added right after the last sorting is left out.
  if (mutant::Enabled(mutant::kM470NewKeyNotSorted) && sorted != nullptr && keys.size() > 1)
    keys.pop_back();
  // Numbered rows come in order. A merge sort also gains from the runs of other rows.
  std::reverse(keys.begin(), keys.end());
  const auto by_key = [](const auto& a, const auto& b) { return a.first < b.first; };
  if (!std::is_sorted(keys.begin(), keys.end(), by_key))
    std::stable_sort(keys.begin(), keys.end(), by_key);
  for (const auto& [key, node] : keys) LinkKey(node, key);
  newest_sorted_key_.store(newest, std::memory_order_release);
}

void HashedSkipList::LinkKey(Node* node, std::string_view key) const {
  if (!FollowsLastLinked(key)) Search(key, last_linked_);
  // From the bottom up: a reader that meets the node on one level finds it on those below.
  for (size_t level = 0; level < node->height; ++level) {
    Node*& before = last_linked_[level];
    Link& link = before == nullptr ? head_[level] : before->link(level);
    node->link(level).store(link.load(std::memory_order_relaxed), std::memory_order_relaxed);
    link.store(node, std::memory_order_release);
    before = node;
  }
}

bool HashedSkipList::FollowsLastLinked(std::string_view key) const {
  Node* const last = last_linked_[0];
  if (last == nullptr || key < last->key()) return false;
  const Node* const next = After(last, 0);
  // Planted bug M421: whatever is greater than the last new key goes right behind it.
  if (mutant::Enabled(mutant::kM421KeyInsertedOutOfOrder)) return true;
  return next == nullptr || key < next->key();
}

HashedSkipList::Hash HashedSkipList::HashOf(std::string_view key) const {
  const uint64_t hash = base::Checksum64(key);
  return {.bucket = (hash >> 32) * buckets_.size() >> 32,
          .filter_bits = static_cast<uint16_t>(1U << (hash & 15) | 1U << (hash >> 4 & 15))};
}

HashedSkipList::Node* HashedSkipList::After(Node* node, size_t level) const {
  return (node == nullptr ? head_[level] : node->link(level)).load(std::memory_order_acquire);
}

HashedSkipList::Node* HashedSkipList::FindKey(std::string_view key, Hash hash) const {
  if ((~filters_[hash.bucket].load(std::memory_order_relaxed) & hash.filter_bits) != 0)
    return nullptr;
  Node* node = buckets_[hash.bucket].load(std::memory_order_acquire);
  for (size_t step = 0; step < kBucketStepsCap(kBucketStepsMax); ++step) {
    if (node == nullptr || node->key() == key) return node;
    node = node->next_in_bucket;
  }
  SortNewKeys();
  Predecessors before;
  node = Search(key, before);
  return node != nullptr && node->key() == key ? node : nullptr;
}

HashedSkipList::Node* HashedSkipList::Search(std::string_view key, Predecessors& before) const {
  Node* at = nullptr;
  Node* bound = nullptr;  // known not to be before the key
  for (size_t level = kHeightMax; level-- > 0;) {
    Node* next = After(at, level);
    while (next != bound && next->key() < key) {
      at = next;
      next = After(at, level);
    }
    before[level] = at;
    bound = next;
  }
  return bound;
}

HashedSkipList::Position HashedSkipList::NewestOf(Node* first) {
  if (first == nullptr) return {};
  return {first, first->older.load(std::memory_order_acquire)};
}

HashedSkipList::Position HashedSkipList::AtOrBelow(Node* first, uint64_t tag) {
  // RocksDB seeks tag 0 to pass all versions of a key, which must not walk over them.
  if (first == nullptr || first->target().tag > tag) return {};
  Position at = NewestOf(first);
  while (at.version_->target().tag > tag) at = Older(at);
  return at;
}

HashedSkipList::Position HashedSkipList::Older(Position at) {
  if (at.version_ == at.first_) return {};
  return {at.first_, at.version_->older.load(std::memory_order_relaxed)};
}

HashedSkipList::Position HashedSkipList::Find(Target target) const {
  Node* const first = FindKey(target.key, HashOf(target.key));
  // Planted bug M420: a view that is older gets the newest version, too.
  if (mutant::Enabled(mutant::kM420ViewReadsNewestVersion)) return NewestOf(first);
  return AtOrBelow(first, target.tag);
}

HashedSkipList::Position HashedSkipList::Seek(Target target) const {
  SortNewKeys();
  Predecessors before;
  Node* const first = Search(target.key, before);
  if (first == nullptr || first->key() != target.key) return NewestOf(first);
  const Position at = AtOrBelow(first, target.tag);
  return at.is_end() ? NewestOf(After(first, 0)) : at;
}

HashedSkipList::Position HashedSkipList::First() const {
  SortNewKeys();
  return NewestOf(After(nullptr, 0));
}

HashedSkipList::Position HashedSkipList::Last() const {
  SortNewKeys();
  Node* at = nullptr;
  for (size_t level = kHeightMax; level-- > 0;) {
    while (Node* const next = After(at, level)) at = next;
  }
  return {at, at};
}

HashedSkipList::Position HashedSkipList::Next(Position at) const {
  if (at.version_ != at.first_) return Older(at);
  Node* const next = After(at.first_, 0);
  // A walk waits for memory at every key. So it fetches a key's node two steps ahead, and
  // its newest version, which that node points to, one step ahead.
  constexpr size_t kNodeAndKeyBytes = 128;
  constexpr size_t kUsualEntryBytes = 384;
  if (next == nullptr) return {};
  if (Node* const second = After(next, 0)) {
    Prefetch(second->older.load(std::memory_order_relaxed), 0, kUsualEntryBytes);
    Prefetch(After(second, 0), -ptrdiff_t{sizeof(Link)}, kNodeAndKeyBytes);
  }
  return NewestOf(next);
}

HashedSkipList::Position HashedSkipList::Previous(Position at) const {
  if (const Node* newer = at.version_->newer.load(std::memory_order_acquire)) {
    return {at.first_, newer};
  }
  Predecessors before;
  Search(at.first_->key(), before);
  return {before[0], before[0]};
}

}  // namespace lockstep::store
