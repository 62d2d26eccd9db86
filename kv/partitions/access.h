// Which permissions the requests of the partitioned keyspace need.
#ifndef LOCKSTEP_KV_PARTITIONS_ACCESS_H_
#define LOCKSTEP_KV_PARTITIONS_ACCESS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "kv/partitions/partition_map.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

// The keys that a user other than root may use.
class Grants {
 public:
  virtual ~Grants() = default;
  virtual bool MayRead(const Span& span) const = 0;
  virtual bool MayWrite(const Span& span) const = 0;
};

// The user of a call, once known. A scan keeps it, and so outlives its token.
struct Login final {
  std::string user;
  uint64_t revision = 0;
};

// PERMISSION_DENIED names the keys. Null grants allow everything.
absl::Status CheckAccess(const Grants* grants, const v1::ReadRequest& request);
absl::Status CheckAccess(const Grants* grants, const v1::CommitRequest& request);
absl::Status CheckAccess(const Grants* grants, const v1::OutcomeRequest& request);
absl::Status CheckAccess(const Grants* grants, const v1::ChangesRequest& request);

// Removes the other transaction's id from a conflict. With it, a user could abort that transaction
// or vote in its name.
absl::Status WithoutForeignId(const absl::Status& status);

// Adds the bounds to an error that begins with a partition's name, if the user may read all keys.
// `map` may be null.
absl::Status WithBounds(const Grants* grants, const PartitionMap* map, absl::Status status);

// Whether the request deletes a range that the user may not read. A refusal may name a stored key
// of that range, which WithoutKeys removes.
bool DeletesUnreadableKeys(const Grants* grants, const v1::CommitRequest& request);
absl::Status WithoutKeys(const absl::Status& status);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_ACCESS_H_
