// Restores an incremental backup as an operator would, with interruptions and from a slow target.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CHAIN_RESTORER_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CHAIN_RESTORER_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "kv/partitions/client/client.h"
#include "sim/backups/backup_bucket.h"

namespace lockstep::system {

// Deletes all keys, restores the chain in `bucket`, and compares the partitions with its files.
// Returns the keys and values, or what went wrong. REQUIRES: the bucket has a chain, and nobody
// else writes. Suspends, for ever if the cluster does not serve.
absl::StatusOr<std::map<std::string, std::string>> RestoreAndCompare(Fiber& fiber,
                                                                     const ranges::Endpoints& nodes,
                                                                     runtime::Random& random,
                                                                     sim::BackupBucket& bucket);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CHAIN_RESTORER_H_
