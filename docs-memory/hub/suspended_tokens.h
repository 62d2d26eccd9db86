// A backup cannot know which of its tokens were revoked later. So a restore suspends them all, and
// the administrator reinstates those that are still good.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_SUSPENDED_TOKENS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_SUSPENDED_TOKENS_H_

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// `row` is a token's.
bool IsSuspended(const Document& row);

// Changes the token with that hash, or all if it is empty. Returns how many there are. Suspends.
absl::StatusOr<int64_t> SetSuspended(Fiber& fiber, std::string_view hash, bool is_suspended,
                                     machine::StoreTransaction& store);

// Nor can a backup know which users were erased later. One row among the tokens stands for all
// JWTs, so that members of every version reinstate it with the others. No token has its hash.
bool IsRowOfJwts(std::string_view key);
absl::Status SuspendJwts(Fiber& fiber, machine::StoreTransaction& store);
absl::StatusOr<bool> AreJwtsSuspended(Fiber& fiber, const machine::StoreView& view);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_SUSPENDED_TOKENS_H_
