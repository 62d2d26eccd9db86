// PurgeableStore: what an OrderedStore also is if it can purge its files while it is written to.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_PURGEABLE_STORE_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_PURGEABLE_STORE_H_

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

class PurgeableStore {
 public:
  virtual ~PurgeableStore() = default;
  // After OK, no file has a key or value that was deleted or overwritten before the call. Unlike
  // RewritableStore::Rewrite, it waits for older views to end. Suspends.
  virtual absl::Status PurgeFiles(Fiber& fiber, MonoTime deadline) = 0;
};

inline absl::Status PurgeStoreFiles(Fiber& fiber, OrderedStore& store, MonoTime deadline) {
  auto* const purgeable = dynamic_cast<PurgeableStore*>(&store);
  if (purgeable == nullptr) return absl::UnimplementedError("this store cannot purge its files");
  return purgeable->PurgeFiles(fiber, deadline);
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_PURGEABLE_STORE_H_
