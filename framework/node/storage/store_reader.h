// StoreReader: how a node looks at a store that it does not have open.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_READER_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_READER_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// `path`: the store's own directory on the shard's disk ("shard-0/state.damaged"). Both suspend.
struct StoreReader final {
  // OK: all of it can be read, and is what was written. DATA_LOSS: it was read again and again, and
  // is damaged. NOT_FOUND: there is none. Others: that cannot be told now.
  std::function<absl::Status(Fiber&, runtime::Environment&, const std::string& path)> examine;
  // For reading alone.
  std::function<absl::StatusOr<std::unique_ptr<machine::OrderedStore>>(
      Fiber&, runtime::Environment&, const std::string& path)>
      open;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_READER_H_
