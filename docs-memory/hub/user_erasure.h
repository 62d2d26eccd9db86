// The erasure of a user, which is a namespace, from the hub's rows (decision 124).
//
// It closes the namespace at once and permanently, and then removes its rows in bounded steps. The
// last step asks for a purge, which every member carries out on its own files and reports. What
// stays are rows under the SHA-256 of the scope, by which the user's devices are recognized.
//
// A member that lags may resend an old push, which enters the others' logs again. So each member
// first reports that it has seen the request for a purge. A purge settles only if it began after
// all members' reports; an earlier one is repeated.
//
// Functions with a Fiber suspend in the store. Those with a transaction are deterministic.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_USER_ERASURE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_USER_ERASURE_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_machine.h"

namespace lockstep::docs {

// The state machine version that has erased users and HubCall::vouched.
inline constexpr uint32_t kHubUsersVersion = 4;

// E_ERASED if the call is about an erased namespace, and the caller may know that. The status is
// 410 if its device or token was that user's, whether or not the token is valid, and otherwise 403.
// `claims`: of a valid token, or null.
absl::StatusOr<std::optional<HubReply>> RefuseErasedUser(Fiber& fiber,
                                                         const machine::StoreView& view,
                                                         const HubCall& call, const Claims* claims);

// For a query whose token was refused: E_ERASED if it is about an erased namespace, and comes with
// an expired JWT of that user or a checkpoint from before a restore.
absl::StatusOr<std::optional<HubReply>> RefuseFormerDevice(Fiber& fiber,
                                                           const machine::StoreView& view,
                                                           const HubCall& call);

// The user of the call's JWT as {tenant, ns}, unless the call is about that namespace.
std::optional<Document> UserOutsideOwnSpace(const HubCall& call);
// For such a call, if that user was erased. It is not E_ERASED, on which a store of the other
// namespace would erase itself.
HubReply RefusalOfErasedJwt();
// `user`: {tenant, ns}. False if it is malformed.
absl::StatusOr<bool> IsErasedUser(Fiber& fiber, const machine::StoreView& view,
                                  const Document& user);

// Makes every member rewrite its files. Returns the number of that purge.
absl::StatusOr<uint64_t> RequestFilePurge(Fiber& fiber, machine::StoreTransaction& store);

// The command "erase-user": {tenant, ns}. It may be repeated.
absl::StatusOr<HubReply> BeginErasure(Fiber& fiber, const Document& body, int64_t now_ms,
                                      machine::StoreTransaction& store);
// One step of one erasure. Returns false if there was none left.
absl::StatusOr<bool> ContinueErasures(Fiber& fiber, int64_t now_ms,
                                      machine::StoreTransaction& store);
// For a refused command about an erased namespace: it is in the log, so it needs another purge.
absl::Status PurgeAgain(Fiber& fiber, const Document& body, machine::StoreTransaction& store);
// The command "purged": {member, seen?, purge?, settled?}, with the numbers from "purge-due".
absl::StatusOr<HubReply> NotePurged(Fiber& fiber, const Document& body,
                                    machine::StoreTransaction& store);

// The query "erasure": {tenant, ns}. The result is {state, erased_at?, waiting_for}. The state is
// "unknown", "present", "deleting", "purging" or "erased". `waiting_for` has the names of members.
absl::StatusOr<HubReply> ReadErasure(Fiber& fiber, const machine::StoreView& view,
                                     const Document& body);
// The query "purge-due": {member}. The result is {seen?, purge?, settled?}. Unless it is 0, the
// member reports `seen` at once, and `purge` with `settled` after it has purged.
absl::StatusOr<HubReply> ReadPurgeDue(Fiber& fiber, const machine::StoreView& view,
                                      const Document& body);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_USER_ERASURE_H_
