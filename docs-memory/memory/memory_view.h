// MemoryView: the memories of one scope at one instant. Every read goes through it.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_VIEW_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_VIEW_H_

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/store/reader.h"

namespace lockstep::docs::memory {

class IndexCache;  // index_cache.h

// Usable on any fiber or thread, like the state. A search for words needs EnsureIndexes first.
struct MemoryView final {
  ReadStateRef state;
  std::string collection;
  Scope scope;
  int64_t now_ms = 0;
  // Without a cache, each recall reads the whole scope.
  std::shared_ptr<IndexCache> cache = {};
  // The zone that the caller named, in which dates that are stored without one are read. Null: UTC.
  std::shared_ptr<const TimeZone> zone = {};

  // That of the collection's text index.
  WordForm word_form() const;

  // The memories that match `filter` and the text search `search`, if that is not empty.
  absl::Status ForEach(Fiber& fiber, const Document& filter, const std::string& search,
                       const FindOptions& options,
                       absl::FunctionRef<absl::Status(Memory)> visit) const;
  absl::StatusOr<std::vector<Memory>> Find(Fiber& fiber, const Document& filter,
                                           const std::string& search,
                                           const FindOptions& options) const;
  absl::StatusOr<std::optional<Memory>> Get(Fiber& fiber, ValueRef id) const;
  // By the key of the id (KeyOf).
  absl::StatusOr<std::optional<Memory>> GetByIdKey(Fiber& fiber, std::string_view id) const;
  // Get, with NOT_FOUND.
  absl::StatusOr<Memory> Require(Fiber& fiber, ValueRef id) const;
  // The newest other memory with the same key, user and agent.
  absl::StatusOr<std::optional<Memory>> NewestOfKey(Fiber& fiber, const Memory& memory) const;

  // Parses `filter` and `search` as ForEach does, for testing memories one by one. E_QUERY.
  absl::StatusOr<Filter> ParseFilter(const Document& filter, const std::string& search) const;

  // Reads links and uses. Leaves out links to memories that this view does not have, and detected
  // contradictions that do not hold.
  absl::Status Annotate(Fiber& fiber, std::span<Memory> memories) const;
  // Documents of the collection of links and uses, whatever their scope.
  absl::StatusOr<std::vector<Document>> FindMeta(Fiber& fiber, const Document& filter) const;

  // E_QUERY: it is not a vector, or the collection has only vectors of another length.
  absl::StatusOr<NearSearch> CheckVector(Fiber& fiber, ValueRef vector) const;
  // The same among the vectors of one model, unless `model` is empty.
  absl::StatusOr<NearSearch> CheckVectorOf(Fiber& fiber, std::string_view model,
                                           ValueRef vector) const;
};

// From 0 to 1; 0 also if the memory has no vector of that length.
Fraction CosineOf(const NearSearch& near, const Memory& memory);
// The field as a filter's value: null if it is missing.
Value NameOrNull(const Memory& memory, std::string_view field);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_MEMORY_VIEW_H_
