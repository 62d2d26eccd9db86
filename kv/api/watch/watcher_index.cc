#include "kv/api/watch/watcher_index.h"

#include <utility>

#include "framework/base/check.h"
#include "framework/base/random.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {
namespace {

void VisitGroup(const fiber::ListLink& group, WatcherIndex::Visitor visitor) {
  for (const fiber::ListLink* link = group.next; link != &group; link = link->next) {
    visitor(*static_cast<const Watcher::Link*>(link)->watcher);
  }
}

}  // namespace

struct WatcherIndex::Node final {
  explicit Node(const WatchWish& wish) : key(wish.key), range_end(wish.range_end) {}

  KeyRange range() const { return {key, range_end}; }

  std::string key;
  std::string range_end;
  uint64_t weight = 0;         // no child has more
  const Node* longest = this;  // of this and everything below it: the one that ends last
  Tree left;                   // ranges that order before this one
  Tree right;
  fiber::ListLink watchers;
};

namespace {

// One zero byte as an end means that there is none.
bool IsUnbounded(std::string_view range_end) { return range_end == std::string_view("\0", 1); }

template <typename Node>
bool EndsLater(const Node& a, const Node& b) {
  if (IsUnbounded(b.range_end)) return false;
  return IsUnbounded(a.range_end) || a.range_end > b.range_end;
}

template <typename Node>
void FindLongest(Node& node) {
  node.longest = &node;
  for (const Node* child : {node.left.get(), node.right.get()}) {
    if (child != nullptr && EndsLater(*child->longest, *node.longest)) {
      node.longest = child->longest;
    }
  }
}

bool Precedes(std::string_view key, std::string_view end, std::string_view other_key,
              std::string_view other_end) {
  return std::pair(key, end) < std::pair(other_key, other_end);
}

// Splits the tree into what precedes `at` and the rest.
template <typename Node>
void Split(std::unique_ptr<Node> tree, const Node& at, std::unique_ptr<Node>& before,
           std::unique_ptr<Node>& rest) {
  if (tree == nullptr) {
    before = nullptr;
    rest = nullptr;
  } else if (Precedes(tree->key, tree->range_end, at.key, at.range_end)) {
    Split(std::move(tree->right), at, tree->right, rest);
    FindLongest(*tree);
    before = std::move(tree);
  } else {
    Split(std::move(tree->left), at, before, tree->left);
    FindLongest(*tree);
    rest = std::move(tree);
  }
}

// REQUIRES: all of `before` precedes all of `after`.
template <typename Node>
std::unique_ptr<Node> Join(std::unique_ptr<Node> before, std::unique_ptr<Node> after) {
  if (before == nullptr) return after;
  if (after == nullptr) return before;
  if (before->weight > after->weight) {
    before->right = Join(std::move(before->right), std::move(after));
    FindLongest(*before);
    return before;
  }
  after->left = Join(std::move(before), std::move(after->left));
  FindLongest(*after);
  return after;
}

template <typename Node>
void Insert(std::unique_ptr<Node>& tree, std::unique_ptr<Node> node) {
  if (tree == nullptr || node->weight > tree->weight) {
    Split(std::move(tree), *node, node->left, node->right);
    tree = std::move(node);
  } else if (Precedes(node->key, node->range_end, tree->key, tree->range_end)) {
    Insert(tree->left, std::move(node));
  } else {
    Insert(tree->right, std::move(node));
  }
  FindLongest(*tree);
}

template <typename Node>
void Erase(std::unique_ptr<Node>& tree, const Node& node) {
  CHECK(tree != nullptr);
  if (tree.get() == &node) {
    tree = Join(std::move(tree->left), std::move(tree->right));
    return;
  }
  const bool is_left = Precedes(node.key, node.range_end, tree->key, tree->range_end);
  Erase(is_left ? tree->left : tree->right, node);
  FindLongest(*tree);
}

template <typename Node>
void VisitTree(const Node* node, std::string_view key, WatcherIndex::Visitor visitor) {
  if (node == nullptr || !node->longest->range().EndsAfter(key)) return;
  VisitTree(node->left.get(), key, visitor);
  if (node->key > key) return;
  if (node->range().EndsAfter(key)) VisitGroup(node->watchers, visitor);
  VisitTree(node->right.get(), key, visitor);
}

}  // namespace

WatcherIndex::WatcherIndex() = default;

WatcherIndex::~WatcherIndex() { CHECK(empty() && points_.empty() && ranges_ == nullptr); }

WatcherIndex::Node& WatcherIndex::NodeOf(const Watcher& watcher) {
  const WatchWish& wish = watcher.wish;
  for (Node* node = ranges_.get(); node != nullptr;) {
    if (node->key == wish.key && node->range_end == wish.range_end) return *node;
    const bool is_left = Precedes(wish.key, wish.range_end, node->key, node->range_end);
    node = is_left ? node->left.get() : node->right.get();
  }
  auto node = std::make_unique<Node>(wish);
  node->weight = base::Mix64(++nodes_made_);
  Node& made = *node;
  Insert(ranges_, std::move(node));
  return made;
}

void WatcherIndex::Add(Watcher& watcher) {
  CHECK(!watcher.place.linked());
  const bool is_point = watcher.wish.range_end.empty();
  watcher.place.InsertBefore(is_point ? points_[watcher.wish.key] : NodeOf(watcher).watchers);
  ++size_;
}

void WatcherIndex::Remove(Watcher& watcher) {
  CHECK(watcher.place.linked());
  watcher.place.Unlink();
  --size_;
  if (watcher.wish.range_end.empty()) {
    const auto point = points_.find(watcher.wish.key);
    if (!point->second.linked()) points_.erase(point);
  } else if (const Node& node = NodeOf(watcher); !node.watchers.linked()) {
    Erase(ranges_, node);
  }
}

void WatcherIndex::Visit(std::string_view key, Visitor visitor) const {
  if (const auto point = points_.find(absl::string_view(key.data(), key.size()));
      point != points_.end()) {
    VisitGroup(point->second, visitor);
  }
  VisitTree(ranges_.get(), key, visitor);
}

}  // namespace lockstep::kv
