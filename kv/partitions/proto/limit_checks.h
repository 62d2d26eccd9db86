// What is wrong with a key or a write whatever the keyspace holds. Each check returns
// INVALID_ARGUMENT, which names the limit and the way out.
#ifndef LOCKSTEP_KV_PARTITIONS_PROTO_LIMIT_CHECKS_H_
#define LOCKSTEP_KV_PARTITIONS_PROTO_LIMIT_CHECKS_H_

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

// "WHAT has SIZE UNIT, and the limit is LIMIT: ADVICE", if the size is above the limit.
absl::Status TooMuch(const char* what, size_t size, const char* unit, size_t limit,
                     const char* advice);
absl::Status CheckKey(const std::string& key);
absl::Status CheckSpan(const Span& span);
// `op`: a lockstep.ranges.v1.Write.Op.
absl::Status CheckWrite(int op, const std::string& key, const std::string& value);
absl::Status CheckTransactionBytes(size_t bytes);

// The status's text without kNothingHappened: for the reason of an outcome that is unknown.
std::string WithoutAssurance(const absl::Status& status);

// ABORTED for a commit that gave way to the lock of transaction `holder`. Its reads may still hold,
// so it can be sent again as it is, under a new id.
absl::Status LockConflict(const std::string& holder, std::string_view key);
bool IsLockConflict(const absl::Status& status);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_PROTO_LIMIT_CHECKS_H_
