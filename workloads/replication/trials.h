// The kinds of runs of the workload `replication`. Each source file says what its model checks.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_TRIALS_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_TRIALS_H_

namespace lockstep::replication {

class Trial;

void TryApplier(Trial& trial);
void TryCalmCluster(Trial& trial);
void TryCrashes(Trial& trial);
void TryDivergence(Trial& trial);
void TryEncodings(Trial& trial);
void TryFileContents(Trial& trial);
void TryFileErrors(Trial& trial);
void TryGroups(Trial& trial);
void TryLogFiles(Trial& trial);
void TryMembers(Trial& trial);
// TryRecovery ends with it.
void TryOfflineTools(Trial& trial);
void TryPolicies(Trial& trial);
void TryRaftCores(Trial& trial);
void TryRecords(Trial& trial);
void TryRecovery(Trial& trial);
void TryReplicaFiles(Trial& trial);
void TryRequests(Trial& trial);
void TrySkips(Trial& trial);
void TryStore(Trial& trial);
void TryStoreDamage(Trial& trial);
void TryStoreFaults(Trial& trial);
// TryFileContents and TryFileErrors end with it.
void TryStoreParts(Trial& trial);

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_TRIALS_H_
