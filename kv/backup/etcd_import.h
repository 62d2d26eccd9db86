// ImportSnapshot: a snapshot of etcd as the state that a new cluster begins with.
#ifndef LOCKSTEP_KV_BACKUP_ETCD_IMPORT_H_
#define LOCKSTEP_KV_BACKUP_ETCD_IMPORT_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/backup/etcd_snapshot.h"
#include "kv/backup/renumbering.h"
#include "kv/state/mvcc/head.h"

namespace lockstep::kv {

// Errors as ImportSnapshot's, for one row.
absl::Status CheckRow(const EtcdRowPlace& place, const mvccpb::KeyValue& row);

struct Imported final {
  Head head;
  uint64_t versions = 0;  // of keys, deletions included
};

// Fills the store with the keys of the snapshot, each with its revisions and version, and with the
// leases, users, roles and alarms that `facts` has. With a `bump` the newest revision is so much
// higher than the snapshot's, and all before it is compacted: whoever watched the old cluster hears
// that instead of old news.
//
// The same file and bump make the same rows everywhere. DATA_LOSS: the snapshot is damaged.
// INVALID_ARGUMENT: it has a value that no request here could have. What is in the store then is of
// no use. Not durable before a flush. REQUIRES: the store is empty. Suspends.
absl::StatusOr<Imported> ImportSnapshot(Fiber& fiber, EtcdSnapshot& snapshot,
                                        const EtcdFacts& facts, int64_t bump,
                                        machine::GroupStore& store,
                                        const Renumbering& renumber = {});

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_BACKUP_ETCD_IMPORT_H_
