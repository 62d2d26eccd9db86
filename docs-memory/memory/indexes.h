// The indexes that memories need. Each store builds them on first use.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_

#include <string>

#include "absl/status/status.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs::memory {

bool HasIndexes(const ReadState& state, const std::string& collection);

// Creates the missing indexes, and suspends until they are built. E_INDEX: the collection has a
// text index without the field `text`, or an index has failed.
absl::Status EnsureIndexes(Fiber& fiber, Store& store, const std::string& collection);

// Tells from the index alone which memories have neither links nor uses. Borrows the state.
class MetaProbe final {
 public:
  MetaProbe(const ReadState& state, const std::string& collection);
  // `id` is a key (KeyOf). Ascending ids save seeks. Suspends.
  absl::StatusOr<bool> MayHaveMeta(Fiber& fiber, std::string_view id);

 private:
  std::string prefix_;
  std::string sought_;  // `entries_` is at the first key from this one on; empty before a seek
  std::unique_ptr<machine::Iterator> entries_;  // null: the index cannot tell
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_
