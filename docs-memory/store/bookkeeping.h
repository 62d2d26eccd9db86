// Bookkeeping: changes that no user asked for, such as a computed vector or a refreshed expiry.
//
// Their revision keeps the time and the counter of the version that they change, and raises only
// its node. So it sorts before every later write, in any store and at any hub. The node rises by a
// multiple of a prime, which shows that two revisions are versions of one write.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_BOOKKEEPING_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_BOOKKEEPING_H_

#include <cstdint>
#include <string_view>

#include "docs-memory/store/heads.h"
#include "docs-memory/store/record.h"

namespace lockstep::docs {

// The hub's verdict on bookkeeping for a version that has been replaced.
inline constexpr std::string_view kSuperseded = "E_SUPERSEDED";

// The revision of bookkeeping on `base`, which was written `elapsed_ms` ago. Of two stores, the one
// that does it later usually gets the greater revision. None if no revision is left.
Revision BookkeepingRevision(const Revision& base, int64_t elapsed_ms, uint64_t drawn);
// The revision of the deletion of `base` when it has expired. It is less than that of any other
// bookkeeping on `base`, so a refresh wins over it. None if no revision is left.
Revision ExpiryRevision(const Revision& base);
// For a version that no hub has yet. It may be pushed as a first version, so it keeps its store.
Revision UnsharedBookkeepingRevision(const Revision& base, uint64_t drawn);
// The revision that a mutation of the log gives its document. Revisions in the log always rise, so
// bookkeeping has its own as the only entry of `resolves`. Older programs replay an ordinary put.
const Revision& DocumentRevisionOf(const Mutation& logged);
// Whether a queued change has a revision of either kind, and not one from the store's clock.
bool KeepsTimeOfBase(const Mutation& mutation);

// Whether the revisions are equal, or differ only by BookkeepingRevision.
bool IsSameWrite(const Revision& a, const Revision& b);
const Head* HeadOfWrite(const Heads& heads, const Revision& rev);

// Makes the edit replace the heads that bookkeeping has made of the versions that it names. False:
// the edit is itself bookkeeping, is superseded and must not be applied.
bool FollowBookkeeping(const Heads& heads, Edit& edit);

// Whether the document is a use count of agent memory, which is bookkeeping from its first version.
bool IsUseCount(std::string_view collection, ValueRef id);
// Whether no user's write is lost if this queued change never reaches the hub.
bool IsDispensable(std::string_view collection, const Mutation& mutation);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_BOOKKEEPING_H_
