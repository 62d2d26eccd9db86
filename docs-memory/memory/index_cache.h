// IndexCache: the scope indexes of one open store. They are built on first use and follow the
// oplog.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_CACHE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_CACHE_H_

#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/scope_index.h"

namespace lockstep::docs::memory {

// Any fiber or thread may use the cache, always with the same store. Beyond `bytes_max` it drops
// the least recently used indexes. The largest index does not count, so one big scope is not
// rebuilt for each call.
std::shared_ptr<IndexCache> NewIndexCache(size_t bytes_max = size_t{256} << 20);

enum class Owners : uint8_t { kOfScope, kWithoutUser };

// Calls `read` with the index of the view's scope, unless the collection does not exist. Reads the
// whole scope first if the view's cache lacks the index. `read` must not suspend.
absl::Status ReadScopeIndex(Fiber& fiber, const MemoryView& view,
                            absl::FunctionRef<void(const IndexSnapshot&)> read,
                            Owners owners = Owners::kOfScope);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INDEX_CACHE_H_
