// A pinned view of one group in RocksDB.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_VIEW_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_VIEW_H_

#include <functional>
#include <memory>

#include "framework/machine/ordered_store.h"
#include "framework/store/deferred_rows.h"
#include "framework/store/rocks_reader.h"

namespace lockstep::store {

class RowCache;

// What the database holds now, with `deferred` on top. The view calls `before_scan` for each new
// iterator. The reader outlives it, and it copies `rows`. Does not suspend.
std::unique_ptr<machine::StoreView> PinView(const RocksReader& reader, GroupPrefixes prefixes,
                                            DeferredRows deferred,
                                            std::function<void(machine::Column)> before_scan,
                                            const RowCache* rows = nullptr);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_VIEW_H_
