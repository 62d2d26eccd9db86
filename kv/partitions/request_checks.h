// What is wrong with a request whatever the keys hold, and how a partition's refusal is told.
#ifndef LOCKSTEP_KV_PARTITIONS_REQUEST_CHECKS_H_
#define LOCKSTEP_KV_PARTITIONS_REQUEST_CHECKS_H_

#include <string>

#include "absl/status/status.h"
#include "kv/partitions/partition_map.h"
#include "kv/partitions/proto/messages.h"

namespace lockstep::ranges {

// INVALID_ARGUMENT names the limit.
absl::Status CheckRead(const v1::ReadRequest& request);
absl::Status CheckCommit(const v1::CommitRequest& request);
absl::Status CheckId(const std::string& id);

// Whether it needs space. Deletions do not, because they are how room is made.
bool AddsValue(const v1::Write& write);

// For a part that was refused.
absl::Status RefusalOf(const Partition& partition, const internal::Result& result);
// The partition says that it does not have a key that the map gave it.
absl::Status Misrouted(const Partition& partition);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_REQUEST_CHECKS_H_
