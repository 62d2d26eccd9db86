// Finds the versions of a document that a restored or replaced hub has lost
// (docs/decisions/0059-stores-refill-a-hub.md).
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_LOST_VERSIONS_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_LOST_VERSIONS_H_

#include <cstdint>
#include <set>

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"
#include "docs-memory/sync/protocol.h"

namespace lockstep::docs {

struct RefillRules final {
  MissingAtHub missing = MissingAtHub::kRefuse;
  bool may_push = true;
  int64_t hub_ms = 0;
  std::set<Revision> rejected = {};  // the hub refuses a change that names one of these
};

struct RefillVerdict final {
  bool is_undecided = false;  // the user must choose; until then `pulled` must not be applied
  bool hub_has_erased_text = false;
};

// Compares the hub's state of a document with the store's, and fills in `pulled.lost`. Removes
// heads from `pulled` that the store knows to be erased.
absl::StatusOr<RefillVerdict> FindLostVersions(Fiber& fiber, const ReadState& state,
                                               const RefillRules& rules, const KnownVersions& known,
                                               PulledDocument& pulled);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_LOST_VERSIONS_H_
