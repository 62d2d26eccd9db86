// RowCaching: lets a store cache single rows of Column::kIndex that are written only once.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_ROW_CACHING_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_ROW_CACHING_H_

#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// A pinned view that has a row cache also derives from this.
class RowCaching {
 public:
  virtual ~RowCaching() = default;
  virtual const StoreView& cached_view() const = 0;
};

// The same view, but Get and GetMany of Column::kIndex may use a cache that writes do not update.
// Ask it only for rows that exist in `view`, and whose keys never have another value until
// GroupStore::Clear. The result lives as long as `view`. Does not suspend.
inline const StoreView& WithRowCache(const StoreView& view) {
  const auto* const caching = dynamic_cast<const RowCaching*>(&view);
  return caching != nullptr ? caching->cached_view() : view;
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_ROW_CACHING_H_
