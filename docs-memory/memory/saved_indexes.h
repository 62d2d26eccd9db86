// SavedIndexes: the recall indexes that one state of a store has in its rows.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SAVED_INDEXES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SAVED_INDEXES_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/memory/collection_index.h"

namespace lockstep::docs::memory {

inline constexpr char kIndexManifestKey[] = "docs.recall";  // in Column::kSystem

struct SavedIndexes final {
  // The secret and the manifest. States in which they are equal have the same indexes.
  using Root = std::vector<std::optional<std::string>>;
  static absl::StatusOr<Root> ReadRoot(Fiber& fiber, const ReadState& state);

  explicit SavedIndexes(const Root& root);

  // Null unless it was made by today's rules.
  const SavedIndex* Find(const ReadState& state, const CollectionInfo& collection) const;
  // Reads the headers of the segments that are not among `open`. DATA_LOSS: one is corrupt.
  absl::StatusOr<CollectionIndex> Open(Fiber& fiber, const ReadState& state,
                                       const SavedIndex& saved, const Segments& open = {}) const;
  // REQUIRES: a cipher, unless the manifest is empty.
  Change::Write ManifestRow(uint64_t nonce) const;

  std::shared_ptr<const crypto::AesGcm> cipher;  // null without a secret
  IndexManifest manifest;
  bool is_unreadable = false;  // after a purge or corruption; the manifest is then empty
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SAVED_INDEXES_H_
