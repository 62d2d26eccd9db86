// The queries behind the hub's quotas. They suspend in the store.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_USAGE_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_USAGE_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "docs-memory/hub/hub_machine.h"
#include "framework/access/quota.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {

// The tombstones of erased documents never go. So many bytes of them are free in each namespace.
inline constexpr limits::Tunable<int64_t> kFreeErasedBytes{"hub.free_erased_bytes", 1 << 20, 2000,
                                                           4000};

// In a push of deletions alone that a quota does not admit. Apply rejects those that add a row.
inline constexpr char kOverQuotaField[] = "over_quota";
// The push with that field, or nothing if it also has other changes.
std::optional<Document> AsDeletionsOverQuota(const Document& push);

// The bytes of the current documents of a tenant or a scope, or for "" those of all documents and
// their history.
absl::StatusOr<int64_t> CountHubBytes(Fiber& fiber, const machine::StoreView& view,
                                      std::string_view owner);

// Of the body of a command. A repetition adds nothing, nor does what Apply refuses whole.
absl::StatusOr<access::WriteEffect> EffectOfPush(Fiber& fiber, const machine::StoreView& view,
                                                 const Claims& claims, const Document& body);
absl::StatusOr<access::WriteEffect> EffectOfCommit(Fiber& fiber, const machine::StoreView& view,
                                                   const Document& body);

// The rows of a scope that are no documents and cannot be trimmed without breaking a promise:
// devices, their unconfirmed verdicts, receipts, filters and schemas.
absl::StatusOr<int64_t> CountMetadataBytes(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view scope);
// What the command `what` with that body does to those rows.
absl::StatusOr<access::Growth> GrowthOfMetadata(Fiber& fiber, const machine::StoreView& view,
                                                std::string_view what, const Document& body);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_USAGE_H_
