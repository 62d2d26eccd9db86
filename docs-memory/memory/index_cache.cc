#include "docs-memory/memory/index_cache.h"

#include <algorithm>
#include <map>
#include <mutex>         // lint: allow(mutex) threads share the cache
#include <shared_mutex>  // lint: allow(mutex) threads share the cache
#include <utility>
#include <vector>

#include "docs-memory/bson/compare.h"
#include "docs-memory/memory/segment_cache.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::memory {
namespace {

// No lock is held while a fiber reads rows, so fibers of one thread never wait for each other.
using CacheMutex = std::shared_mutex;           // lint: allow(mutex) see above
using CacheLock = std::lock_guard<CacheMutex>;  // lint: allow(mutex) see above

constexpr limits::Tunable<Sequence> kChangesPerStep{"memory.changes_per_step", 64, 1, 4};
// So many changes are always followed, and so many replaced versions tolerated.
constexpr limits::Tunable<uint64_t> kCheapChanges{"memory.followed_changes", 256, 0, 8};

struct ScopeKey final {
  uint32_t collection = 0;
  std::string user;
  std::string agent;
  Owners owners = Owners::kOfScope;
  auto operator<=>(const ScopeKey&) const = default;
};

struct CachedIndex final {
  CachedIndex(ScopeKey scope, const MemoryView& view)
      : key(std::move(scope)),
        built(view.state->state.sequence),
        applied(built),
        index(view.state->catalog->collections.at(view.collection)) {}

  const ScopeKey key;
  const Sequence built;
  // The cache's mutex guards these three.
  Sequence applied;
  uint64_t number = 0;
  uint64_t last_use = 0;
  // Changing the index takes both mutexes, and reading it takes either.
  CacheMutex mutex;
  ScopeIndex index;
};
using CachedIndexRef = std::shared_ptr<CachedIndex>;

struct FollowedChange final {
  Sequence sequence = 0;
  MutationOp op = MutationOp::kPut;
  uint32_t collection = 0;
  std::string id = {};  // empty unless a document changed
  Memory memory = {};   // without a text if the document is gone or is not a memory
};

absl::StatusOr<FollowedChange> ReadFollowedChange(Fiber& fiber, const ReadState& state,
                                                  Sequence sequence) {
  ASSIGN_OR_RETURN(const auto row,
                   state.view->Get(fiber, machine::Column::kHistory, OplogKey(sequence)));
  if (!row)
    return absl::DataLossError("documents: the oplog lacks sequence " + std::to_string(sequence));
  ASSIGN_OR_RETURN(Mutation mutation, DecodeOplogRow(*row));
  FollowedChange change{sequence, mutation.op, mutation.collection};
  if (!mutation.of_document() && mutation.op != MutationOp::kTrimmed) return change;
  change.id = KeyOf(mutation.id);
  if (mutation.op == MutationOp::kPut) {
    change.memory.stored = {
        Document::FromBytes(std::move(mutation.document)),
        {.rev = mutation.rev, .updated_ms = mutation.time_ms, .expires_ms = mutation.expires_ms}};
  } else if (mutation.op == MutationOp::kTrimmed || mutation.op == MutationOp::kPurge) {
    // The oplog has lost this version, so the current one stands in for it.
    const CollectionInfo* const info = state.catalog->Find(mutation.collection);
    if (info == nullptr) return change;
    ASSIGN_OR_RETURN(auto found,
                     GetDocument(fiber, *state.view, *info, change.id, kBeforeAllExpiry));
    if (found) change.memory.stored = {std::move(found->document), found->meta};
  }
  return change;
}

absl::StatusOr<CachedIndexRef> BuildScopeIndex(Fiber& fiber, const MemoryView& view,
                                               const ScopeKey& key) {
  auto cached = std::make_shared<CachedIndex>(key, view);
  const Document filter =
      key.owners == Owners::kWithoutUser ? Document{{"user", Value()}} : Document();
  RETURN_IF_ERROR(view.ForEach(fiber, filter, "", {.show_expired = true}, [&](Memory memory) {
    memory.zone = nullptr;  // callers in all zones share the index
    cached->index.Add(KeyOf(memory.id()), memory, cached->built);
    return absl::OkStatus();
  }));
  cached->index.FinishLoad();
  return cached;
}

uint64_t HashOfId(std::string_view id) { return std::hash<std::string_view>()(id); }

}  // namespace

// Invariant: every index in the cache has all changes up to `followed_`.
class IndexCache final {
 public:
  explicit IndexCache(size_t bytes_max) : bytes_max_(bytes_max), segments_(bytes_max) {}

  SegmentCache& segments() { return segments_; }

  // Returns an index that has all changes up to `state`, or null.
  absl::StatusOr<CachedIndexRef> Find(Fiber& fiber, const ReadState& state, const ScopeKey& key) {
    const Sequence wanted = state.state.sequence;
    for (;;) {
      Sequence from = 0;
      {
        const CacheLock lock(mutex_);
        if (followed_ < wanted && !IsWorthFollowing(state)) Clear();
        if (by_key_.empty() || followed_ >= wanted) return Use(key, wanted);
        from = followed_;
      }
      std::vector<FollowedChange> changes;
      for (Sequence next = from + 1; next <= std::min(wanted, from + kChangesPerStep()); ++next) {
        ASSIGN_OR_RETURN(changes.emplace_back(), ReadFollowedChange(fiber, state, next));
      }
      const CacheLock lock(mutex_);
      for (const FollowedChange& change : changes) {
        if (change.sequence == followed_ + 1) Follow(change);
      }
      Evict();
    }
  }

  void Insert(const CachedIndexRef& cached) {
    const CacheLock lock(mutex_);
    if (by_key_.contains(cached->key)) return;
    // Other callers may have followed further during the build. Their indexes skip the replay.
    followed_ = by_key_.empty() ? cached->built : std::min(followed_, cached->built);
    cached->number = cached->last_use = ++uses_;
    by_key_[cached->key] = by_number_[cached->number] = cached;
    for (Slot slot = 0; slot < cached->index.slots(); ++slot)
      holders_.emplace(HashOfId(cached->index.id(slot)), cached->number);
    grown_bytes_ += cached->index.bytes();
    Evict();
  }

 private:
  // After a bulk load it is cheaper to read the scopes again.
  bool IsWorthFollowing(const ReadState& state) const {
    return CheckFloor(state, followed_).ok() &&
           state.state.sequence - followed_ <= kCheapChanges() + holders_.size();
  }

  CachedIndexRef Use(const ScopeKey& key, Sequence sequence) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end() || found->second->built > sequence) return nullptr;
    found->second->last_use = ++uses_;
    return found->second;
  }

  void Follow(const FollowedChange& change) {
    followed_ = change.sequence;
    // Revisions order the turns of a thread, and the stored indexes decide word forms and expiry.
    if (change.op == MutationOp::kSyncRestamp) Clear();
    if (change.op == MutationOp::kCreateIndex || change.op == MutationOp::kDropIndex) {
      for (const CachedIndexRef& cached : All()) {
        if (cached->key.collection == change.collection) Drop(cached);
      }
    }
    if (change.id.empty()) return;
    if (!change.memory.text().empty()) {
      for (const ScopeKey& key : ScopesOf(change)) {
        if (const auto found = by_key_.find(key); found != by_key_.end())
          Apply(change, found->second, /*is_member=*/true);
      }
    }
    const uint64_t hash = HashOfId(change.id);
    std::vector<CachedIndexRef> former;
    for (auto at = holders_.lower_bound({hash, 0}); at != holders_.end() && at->first == hash; ++at)
      former.push_back(by_number_.at(at->second));
    for (const CachedIndexRef& cached : former) Apply(change, cached, /*is_member=*/false);
  }

  static std::vector<ScopeKey> ScopesOf(const FollowedChange& change) {
    const ValueRef user = change.memory.stored.document.Find("user").value_or(ValueRef());
    std::vector<ScopeKey> keys;
    for (const std::string& agent : {std::string(), std::string(change.memory.String("agent"))}) {
      keys.push_back({change.collection, "", agent});
      keys.push_back({change.collection, std::string(change.memory.String("user")), agent,
                      user.is_null() ? Owners::kWithoutUser : Owners::kOfScope});
    }
    return keys;
  }

  // Only the first call for a change and an index has an effect.
  void Apply(const FollowedChange& change, CachedIndexRef cached, bool is_member) {
    if (cached->key.collection != change.collection || cached->applied >= change.sequence) return;
    cached->applied = change.sequence;
    const CacheLock lock(cached->mutex);
    ScopeIndex& index = cached->index;
    index.Remove(change.id, change.sequence);
    if (is_member) {
      const size_t bytes_before = index.bytes();
      index.Add(change.id, change.memory, change.sequence);
      holders_.emplace(HashOfId(change.id), cached->number);
      grown_bytes_ += index.bytes() - bytes_before;
    }
    if (index.slots() > 2 * index.memories() + kCheapChanges()) Drop(cached);
  }

  // Looks at all indexes, so it waits until they have grown by a part of the limit.
  void Evict() {
    if (base::AreCostlyChecksOn()) {
      CHECK(std::all_of(holders_.begin(), holders_.end(), [this](const auto& holder) {
        return by_number_.contains(holder.second);
      })) << "an id still points to a dropped index";
    }
    if (grown_bytes_ <= bytes_max_ / 16) return;
    grown_bytes_ = 0;
    std::vector<CachedIndexRef> all = All();
    std::ranges::sort(all, std::greater(), &CachedIndex::last_use);
    size_t total = 0;
    size_t largest = 0;
    for (const CachedIndexRef& cached : all) {
      total += cached->index.bytes();
      largest = std::max(largest, cached->index.bytes());
      if (total - largest > bytes_max_) Drop(cached);
    }
  }

  std::vector<CachedIndexRef> All() const {
    std::vector<CachedIndexRef> all;
    all.reserve(by_number_.size());
    for (const auto& [number, cached] : by_number_) all.push_back(cached);
    return all;
  }

  void Drop(const CachedIndexRef& cached) {
    for (Slot slot = 0; slot < cached->index.slots(); ++slot)
      holders_.erase({HashOfId(cached->index.id(slot)), cached->number});
    by_key_.erase(cached->key);
    by_number_.erase(cached->number);
  }

  void Clear() {
    holders_.clear();
    by_key_.clear();
    by_number_.clear();
  }

  const size_t bytes_max_;
  SegmentCache segments_;
  CacheMutex mutex_;  // guards what follows
  Sequence followed_ = 0;
  uint64_t uses_ = 0;
  size_t grown_bytes_ = 0;
  std::map<ScopeKey, CachedIndexRef> by_key_;
  std::map<uint64_t, CachedIndexRef> by_number_;
  // (hash of an id, number of an index that has it). The oplog does not name a document's old
  // scope.
  absl::btree_set<std::pair<uint64_t, uint64_t>> holders_;
};

std::shared_ptr<IndexCache> NewIndexCache(size_t bytes_max) {
  return std::make_shared<IndexCache>(bytes_max);
}

namespace {

// `read_stored` gets its turn before the scope is read, and returns whether it has served the call.
absl::Status ReadRamIndex(
    Fiber& fiber, const MemoryView& view, Owners owners,
    absl::FunctionRef<absl::StatusOr<bool>(const CollectionInfo&)> read_stored,
    absl::FunctionRef<void(const IndexSnapshot&)> read) {
  const CollectionInfo* const info = view.state->catalog->Find(view.collection);
  if (info == nullptr) return absl::OkStatus();
  const ScopeKey key{info->id, view.scope.user, view.scope.agent, owners};
  CachedIndexRef cached;
  if (view.cache != nullptr) {
    ASSIGN_OR_RETURN(cached, view.cache->Find(fiber, *view.state, key));
    if (cached == nullptr) {
      ASSIGN_OR_RETURN(const bool is_served, read_stored(*info));
      if (is_served) return absl::OkStatus();
    }
  }
  if (cached == nullptr) {
    ASSIGN_OR_RETURN(cached, BuildScopeIndex(fiber, view, key));
    if (view.cache != nullptr) view.cache->Insert(cached);
  }
  const std::shared_lock lock(cached->mutex);
  read({cached->index, view.state->state.sequence, view.now_ms});
  return absl::OkStatus();
}

}  // namespace

absl::Status ReadScopeIndex(Fiber& fiber, const MemoryView& view,
                            absl::FunctionRef<void(const IndexSnapshot&)> read, Owners owners) {
  return ReadRamIndex(
      fiber, view, owners, [](const CollectionInfo&) { return false; }, read);
}

absl::Status ReadIndex(Fiber& fiber, const MemoryView& view,
                       absl::FunctionRef<void(const IndexReader&)> read, Owners owners) {
  const auto read_stored = [&](const CollectionInfo& collection) {
    return view.cache->segments().Read(fiber, view, collection, owners, read);
  };
  return ReadRamIndex(fiber, view, owners, read_stored,
                      [&](const IndexSnapshot& snapshot) { read(IndexReader(snapshot)); });
}

bool TakeCorruption(IndexCache& cache) { return cache.segments().TakeCorruption(); }

}  // namespace lockstep::docs::memory
