// Removes the rows of one namespace, step by step. The hub's invariants hold after every step.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_USER_SWEEP_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_USER_SWEEP_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

struct UserSweep final {
  std::string scope;
  uint64_t phase = 0;
  std::string from{};  // the next key of that phase; empty: its first
};

// Advances `sweep`, and returns whether it is finished. Deterministic. Suspends in the store.
absl::StatusOr<bool> SweepUser(Fiber& fiber, UserSweep& sweep, machine::StoreTransaction& store);

// Whether the namespace has a row, or a token names it. Suspends in the store.
absl::StatusOr<bool> IsKnownUser(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& scope);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_USER_SWEEP_H_
