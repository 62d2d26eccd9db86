// A RewritableStore on RocksDB (docs/decisions/0060-a-purge-rewrites-the-files.md).
#ifndef LOCKSTEP_FRAMEWORK_STORE_REWRITABLE_ROCKS_H_
#define LOCKSTEP_FRAMEWORK_STORE_REWRITABLE_ROCKS_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "framework/machine/rewritable_store.h"
#include "framework/store/rocks_store.h"

namespace lockstep::store {

// As RocksStore::Open. Each Rewrite opens the database again, so `options` is called for each
// opening: with the same env and path, and with new random numbers in `seal`. It is kept until the
// store is destroyed. Files are rewritten in `offload`, which outlives the store.
absl::StatusOr<std::unique_ptr<machine::RewritableStore>> OpenRewritableRocks(
    Fiber& fiber, runtime::Offload& offload, std::function<RocksStoreOptions()> options);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_REWRITABLE_ROCKS_H_
