// WatcherIndex: who watches a key.
#ifndef LOCKSTEP_KV_API_WATCH_WATCHER_INDEX_H_
#define LOCKSTEP_KV_API_WATCH_WATCHER_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/node_hash_map.h"  // lint: allow(hash_container) only ever probed
#include "absl/functional/function_ref.h"
#include "kv/api/watch/watcher.h"

namespace lockstep::kv {

// Watchers of one key are found by its hash; those of ranges in a tree that is ordered by where
// ranges begin and knows where the last one of each branch ends: to find m among n takes about
// m log n steps, however they overlap. Watchers of the same keys share a place.
//
// Borrows its watchers. Does not suspend.
class WatcherIndex final {
 public:
  WatcherIndex();
  WatcherIndex(const WatcherIndex&) = delete;
  WatcherIndex& operator=(const WatcherIndex&) = delete;
  ~WatcherIndex();

  // REQUIRES: it is in no index.
  void Add(Watcher& watcher);
  // REQUIRES: it is in this one.
  void Remove(Watcher& watcher);

  using Visitor = absl::FunctionRef<void(Watcher& watcher)>;
  // Those who watch the key, in an order that depends on the calls alone. The visitor must not
  // change the index.
  void Visit(std::string_view key, Visitor visitor) const;

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  // A range of keys, and a heap by a number that looks random: that keeps the tree flat.
  struct Node;
  using Tree = std::unique_ptr<Node>;

  Node& NodeOf(const Watcher& watcher);

  // lint: allow(hash_container) only ever probed
  absl::node_hash_map<std::string, fiber::ListLink> points_;
  Tree ranges_;
  uint64_t nodes_made_ = 0;
  size_t size_ = 0;
};

// Watchers by their keys, and one after the other in the order in which they came.
class WatcherGroup final {
 public:
  void Add(Watcher& watcher) {
    index_.Add(watcher);
    watcher.member.InsertBefore(members_);
  }
  void Remove(Watcher& watcher) {
    index_.Remove(watcher);
    watcher.member.Unlink();
  }
  const WatcherIndex& index() const { return index_; }
  bool empty() const { return index_.empty(); }
  size_t size() const { return index_.size(); }
  // REQUIRES: !empty().
  Watcher& front() const { return *static_cast<const Watcher::Link*>(members_.next)->watcher; }
  // The visitor must not change the group.
  void VisitAll(WatcherIndex::Visitor visitor) const {
    for (const fiber::ListLink* link = members_.next; link != &members_; link = link->next) {
      visitor(*static_cast<const Watcher::Link*>(link)->watcher);
    }
  }

 private:
  WatcherIndex index_;
  fiber::ListLink members_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCHER_INDEX_H_
