// Limits of the store that two files must agree on.
#ifndef LOCKSTEP_FRAMEWORK_STORE_TUNABLES_H_
#define LOCKSTEP_FRAMEWORK_STORE_TUNABLES_H_

#include "framework/base/tunable.h"

namespace lockstep::store {

// Caps both the rows of a transaction that defers some and the rows of a write on the shard's
// thread, because a write that suspends must defer nothing.
inline constexpr limits::TunableCap kInlineWriteCap{"store.inline_write_rows", 1, 32};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_TUNABLES_H_
