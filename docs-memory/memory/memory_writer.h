// MemoryWriter: every change to memories, their links and their use counts.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_WRITER_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_WRITER_H_

#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/memory/index_cache.h"
#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/meta_documents.h"
#include "docs-memory/memory/relations.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs::memory {

struct Draft final {
  Document content = {};  // fields of a memory, as CheckContent requires them
  std::optional<int64_t> expires_at_ms = {};
  bool detect = true;  // look for repeats and contradictions
};

struct Written final {
  Value id;
  Revision rev;
  std::vector<Related> related = {};
  std::string warning = {};
};

struct Tidied final {
  int64_t examined = 0;
  int64_t linked = 0;
  int64_t unlinked = 0;
};

// Borrows the store and runs on its thread. Every call that takes a fiber suspends, and may fail as
// Store::Write does. A memory outside the scope is treated as one that does not exist.
// Short-lived writers of one store should share a cache, or each reads its whole scope.
// With a `zone` (MemoryView::zone), the dates of a draft are instants, even at midnight UTC.
class MemoryWriter final {
 public:
  MemoryWriter(Store& store, std::string collection, Scope scope,
               Durability durability = Durability::kSync, std::string actor = {},
               std::shared_ptr<IndexCache> cache = NewIndexCache(),
               std::shared_ptr<const TimeZone> zone = {})
      : store_(store),
        collection_(std::move(collection)),
        scope_(std::move(scope)),
        durability_(durability),
        actor_(std::move(actor)),
        cache_(std::move(cache)),
        zone_(std::move(zone)) {}

  MemoryView View() const {
    return {store_.state(), collection_, scope_, store_.now_ms(), cache_, zone_};
  }

  // Writes the memory and its detected links atomically. E_COMMAND, E_QUERY, E_DUPLICATE_ID.
  // REQUIRES: the content has a text.
  absl::StatusOr<Written> Remember(Fiber& fiber, const Draft& draft,
                                   const std::optional<std::string>& id = {});
  // Changes the fields that the draft has. E_COMMAND, E_QUERY, E_REV_MISMATCH, NOT_FOUND.
  absl::StatusOr<Written> Revise(Fiber& fiber, ValueRef id, const Draft& draft,
                                 std::optional<Revision> expect_rev = {});
  // Deletes the memory, its links and its use counts atomically. Returns whether it existed.
  absl::StatusOr<bool> Forget(Fiber& fiber, ValueRef id);
  // Also erases its history, even if it was forgotten before. E_COMMAND or E_SYNCED if that
  // might erase a memory of another scope.
  absl::StatusOr<bool> Purge(Fiber& fiber, ValueRef id);
  // E_COMMAND, NOT_FOUND.
  absl::Status SetLink(Fiber& fiber, ValueRef from, ValueRef to, std::string_view type,
                       LinkState state);
  absl::Status CountUses(Fiber& fiber, std::span<const Memory> memories);
  // For each memory that matches: detects missing links, and removes outdated ones.
  absl::StatusOr<Tidied> Tidy(Fiber& fiber, const Document& filter);

 private:
  absl::StatusOr<Written> TryRevise(Fiber& fiber, ValueRef id, const Draft& draft,
                                    std::optional<Revision> expect_rev);
  // Commits `batch`, the links that are detected for `memory`, and `put`, which stores it.
  // `begins_now`: its date is from the clock, not from the caller.
  absl::StatusOr<Written> Save(Fiber& fiber, const MemoryView& view, const Memory& memory,
                               bool detect, bool begins_now, std::vector<Operation> batch,
                               Operation put);
  // Both return what they changed.
  absl::StatusOr<std::vector<Related>> AddMissingLinks(Fiber& fiber, ValueRef id);
  absl::StatusOr<int64_t> RemoveOutdatedLinks(Fiber& fiber, ValueRef id);
  Operation DeleteMetaOp(Document filter) const;
  absl::StatusOr<WriteResult> Commit(Fiber& fiber, std::vector<Operation> batch);

  Store& store_;
  const std::string collection_;
  const Scope scope_;
  const Durability durability_;
  const std::string actor_;
  const std::shared_ptr<IndexCache> cache_;
  const std::shared_ptr<const TimeZone> zone_;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_WRITER_H_
