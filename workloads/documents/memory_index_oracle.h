// The oracles of the stored recall index. Calls suspend, and return a violation as an error.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_INDEX_ORACLE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_INDEX_ORACLE_H_

#include "docs-memory/memory/index_cache.h"

namespace lockstep::docs {

// Every word of the workloads' memories that CheckStoredIndex looks up.
inline constexpr std::string_view kIndexedWords[] = {"tea",       "team",  "teacher", "Ann",
                                                     "Bern",      "likes", "I",       "the",
                                                     "yesterday", "open?", "C++",     "Häuser"};

// What the workload has done so far. It may change during a check.
struct IndexHistory final {
  bool has_corrupted = false;
  // The latest state that the cache has served. An index in RAM counts its memories as of that one.
  Sequence newest_read = 0;
};

// The stored index with the changes since, and the view's cache, must both equal an index in RAM
// that is built from the documents.
absl::Status CheckStoredIndex(Fiber& fiber, const memory::MemoryView& view, memory::Owners owners,
                              const IndexHistory& history = {});

// The view with a new cache that has an index in RAM, so that it reads nothing of the stored one.
absl::StatusOr<memory::MemoryView> WithFreshIndex(Fiber& fiber, memory::MemoryView view);

// Whether any page that the state's secret decrypts has the term, be it in use or not.
absl::StatusOr<bool> IsTermReadable(Fiber& fiber, const ReadState& state, std::string_view term);

// Those of all segments.
absl::StatusOr<std::vector<machine::Row>> ReadIndexRows(Fiber& fiber, const ReadState& state);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_INDEX_ORACLE_H_
