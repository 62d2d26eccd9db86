// What a write of a document is refused for, besides what Canonicalize and indexes refuse.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_WRITE_CHECKS_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_WRITE_CHECKS_H_

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/store/options.h"

namespace lockstep::docs {

// E_REV_MISMATCH: the document has the revision `rev` (none: there is no document), and the caller
// expects another.
absl::Status CheckRev(const WriteOptions& options, const Revision& rev);

// E_UPDATE: somebody has taken a replacement for an update.
absl::Status CheckReplacement(const Document& document);

// E_APPEND_ONLY. `document`: one that would be changed or deleted.
absl::Status CheckMayChange(const CollectionInfo& info, const Document& document);

// E_SCHEMA. If the collection's policy says that it only warns, `result` has the warning.
absl::Status CheckSchema(const CollectionInfo& info, const Document& document, WriteResult& result);

// E_DOC_TOO_LARGE: the collection is synced, and a hub would refuse the document. It is refused
// here, where somebody hears of it at once. E_ERASED: it is synced, and the user was erased.
absl::Status CheckFitsHub(const SyncState& sync, std::string_view collection,
                          const Document& document, const StoreOptions& options);
// True: a document of so many bytes fits for sure, and need not be converted to know it.
bool SurelyFitsHub(size_t bytes, const StoreOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_WRITE_CHECKS_H_
