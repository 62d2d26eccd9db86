// The query that counts stored versions for the quota, one page at a time.
//
// A version counts once, with its key, its value and less overhead than it has in etcd's file.
#ifndef LOCKSTEP_KV_STATE_MVCC_STORED_BYTES_H_
#define LOCKSTEP_KV_STATE_MVCC_STORED_BYTES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/revision.h"

namespace lockstep::kv {

struct StoredBytesPage final {
  int64_t version_bytes = 0;  // of this page
  Revision next{};            // where the next page starts; after `head` if there is none yet
  // The rest describes the whole store.
  int64_t other_bytes = 0;  // leases, users and roles
  int64_t head = 0;
  int64_t compacted = 0;
  Revision swept{};  // no version is removed unless this moves
};

std::string EncodeStoredBytesQuery(Revision from);
// Returns an outcome. Suspends.
absl::StatusOr<std::string> QueryStoredBytes(Fiber& fiber, const machine::StoreView& view,
                                             size_t leases, std::string_view body);

// The response of that outcome. INTERNAL: malformed.
std::string EncodeStoredBytesPage(const StoredBytesPage& page);
absl::StatusOr<StoredBytesPage> DecodeStoredBytesPage(std::string_view response);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_STORED_BYTES_H_
