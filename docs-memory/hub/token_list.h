// The tokens that a hub has made, by their ids. An id does not help to guess its token.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_LIST_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_LIST_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_machine.h"

namespace lockstep::docs {

// What the audit trail calls the token: the first 12 hexadecimal digits of its hash.
std::string TokenIdOf(std::string_view token_hash);

// The query "tokens": {tenant?, ns?, after?, limit?}. The result is {tokens, next}, where each has
// its id and claims, and `next` is the `after` of the next page, or null. Suspends.
absl::StatusOr<HubReply> ListTokens(Fiber& fiber, const machine::StoreView& view,
                                    const Document& request);
// The query "token-hash": {id}. The result is {hash}. Suspends.
absl::StatusOr<HubReply> FindTokenHash(Fiber& fiber, const machine::StoreView& view,
                                       const Document& request);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_LIST_H_
