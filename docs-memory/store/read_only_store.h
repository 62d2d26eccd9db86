// A Store over files that cannot be written.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_READ_ONLY_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_READ_ONLY_STORE_H_

#include <memory>

#include "docs-memory/store/store.h"

namespace lockstep::docs {

// E_READ_ONLY, for a write to a store on a read-only file system.
absl::Status ReadOnlyFileSystem();

// Shows what Store::Open would, and changes no file. Its state never changes, and its writes fail
// with ReadOnlyFileSystem(). `rows` outlives it. Errors as Store::Open.
absl::StatusOr<std::unique_ptr<Store>> OpenReadOnlyStore(Fiber& fiber,
                                                         runtime::Environment& environment,
                                                         machine::OrderedStore& rows,
                                                         const StoreOptions& options,
                                                         StateObserver* observer);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_READ_ONLY_STORE_H_
