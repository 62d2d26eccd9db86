// Carries out an operator's decision about an entry at which a group is held.
//
// A skip has two phases. A committed kPrepare keeps every replica from beginning the entry. Only
// when all of them have confirmed that, and that they never applied it, does kSkip follow.
#ifndef LOCKSTEP_FRAMEWORK_NODE_HOLDS_ENTRY_RESOLUTION_H_
#define LOCKSTEP_FRAMEWORK_NODE_HOLDS_ENTRY_RESOLUTION_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// Answers a request of kResolveEntryMethod, on shard 0 of any member. It is safe to repeat.
// NOT_FOUND: no member is held there. FAILED_PRECONDITION: a member has applied the entry, or may
// have. Suspends.
absl::StatusOr<std::string> ResolveEntry(Fiber& fiber, GroupClient& first,
                                         runtime::Environment& environment,
                                         std::string_view request, MonoTime deadline);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_HOLDS_ENTRY_RESOLUTION_H_
