// Limits that a store and its hub must agree on.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_TUNABLES_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_TUNABLES_H_

#include "docs-memory/sync/protocol.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {

// A pull with this many verdicts tells the store that there may be more.
inline constexpr limits::Tunable<size_t> kPullVerdicts{"sync.pull_verdicts", kPullOwnMax, 1, 4};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_TUNABLES_H_
