// RewritableStore: an OrderedStore that can remove every trace of deleted rows from its files.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_REWRITABLE_STORE_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_REWRITABLE_STORE_H_

#include <memory>

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

class RewritableStore : public OrderedStore {
 public:
  // Groups and views that are created before the next Rewrite stay readable after it while the
  // result is held. Any thread may release it, before the store is destroyed.
  virtual std::shared_ptr<const void> Hold() = 0;

  // Flushes and writes all files anew. Afterwards no file in the directory has a deleted or
  // overwritten key or value: older views read from files that have no name any more. Takes time
  // and free space in proportion to the store's size. Suspends.
  //
  // REQUIRES: nothing is committed meanwhile. Call Group again afterwards, even after an error. If
  // the store cannot be written any more, health() says so.
  virtual absl::Status Rewrite(Fiber& fiber) = 0;
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_REWRITABLE_STORE_H_
