// Runs in which an operator follows a procedure of the manual while nodes crash.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_RUNS_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_RUNS_H_

#include "sim/cluster/run.h"

namespace lockstep::operations {

// Nodes with --initial-cluster-state auto start in any order and lose their volumes. No key is lost
// while the operator waits for /readyz, and no empty cluster is ready or takes writes beside a
// member with data. A mistaken --force-new-cluster removes no running majority, and a mistaken
// stop or removal is refused.
sim::RunOptions VolumesRun();

// A typed service is deployed with other types and handlers. A program that would misread the data
// or rewrite history does not serve, and the previous one still finds every acknowledged write.
sim::RunOptions DeploysRun();

// Three members get new builds under load: one by one, at once, or while one is away. Most builds
// change a handler without a new version. No member diverges or shows another balance, only a
// build that differs is refused, and every member serves in the end.
sim::RunOptions RolloutsRun();

// One or three members turn encryption at rest on, rotate keys and turn it off, while they crash,
// their disks fill up or fail, and a bit rots. No write is lost, no file of an encrypted member has
// a stored key or value, and a start with a wrong key changes no byte.
sim::RunOptions EncryptionRun();

// Nodes stop, freeze, fill up or are lost, and links are cut. The doctor must not be green
// meanwhile. An operator who does only what it says ends with a healthy cluster, and loses only the
// writes that a repair has named.
sim::RunOptions OnCallRun(uint64_t seed);

// A cluster with partitions or slots and 1 to 4 shards is founded, while a founder is late or
// crashes. It never serves at an old version. Running members are then removed at a replication
// factor of 1 to 3. Every member serves every key meanwhile, and each removal ends.
sim::RunOptions LifecycleRun(uint64_t seed);

// Timing varies and a power loss takes unsynced data, but only the operator stops a node.
sim::FaultProfile OperatorProfile();

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_RUNS_H_
