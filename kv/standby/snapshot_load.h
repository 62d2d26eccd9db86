// Loads a standby from etcd's snapshot. Only that has the passwords' hashes, and the order of the
// versions inside compacted revisions, on which etcd's hash depends.
#ifndef LOCKSTEP_KV_STANDBY_SNAPSHOT_LOAD_H_
#define LOCKSTEP_KV_STANDBY_SNAPSHOT_LOAD_H_

#include "absl/status/status.h"
#include "framework/runtime/disk.h"
#include "kv/standby/etcd_source.h"
#include "kv/standby/standby_group.h"

namespace lockstep::kv {

// Both download the snapshot into the data directory, and must not run at the same time.
// RESOURCE_EXHAUSTED: the disk has no room for it. They suspend.

// Replaces all that the standby has. REQUIRES: its phase is LOADING.
absl::Status LoadKeyspace(Fiber& fiber, EtcdSource& etcd, StandbyGroup& group, runtime::Disk& disk);
// Replaces its users and roles.
absl::Status LoadUsers(Fiber& fiber, EtcdSource& etcd, StandbyGroup& group, runtime::Disk& disk);

// Removes what a load has left when it was interrupted. Suspends.
void RemoveDownloadedSnapshot(Fiber& fiber, runtime::Disk& disk);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_SNAPSHOT_LOAD_H_
