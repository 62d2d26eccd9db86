// The longer steps of the workload `serial`. Each brings about one situation in a cluster at rest,
// and checks answers, status, metrics and how long the recovery takes. All suspend.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_DRILLS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_DRILLS_H_

#include "workloads/cluster/serial/administrator.h"
#include "workloads/cluster/serial/transactions.h"

namespace lockstep::serial {

struct Stage final {
  Rig& rig;
  Administrator& admin;
  Transactions& data;
};

// bad_requests.cc
void SendBadRequests(Stage stage);
void SendLargeRequests(Stage stage);

// commit_drills.cc
void CountInMetrics(Stage stage);
void ResolveWithNextWrite(Stage stage);
void LoseOneMessage(Stage stage);
void AbandonCommit(Stage stage);
void WriteBehindLock(Stage stage);
void ExhaustClient(Stage stage);
void ExpireHistory(Stage stage);

// size_drills.cc
void ConsumeQueue(Stage stage);
void ScanSlowly(Stage stage);
void EmptyFullKeyspace(Stage stage);

// access_drill.cc
void UseGrants(Stage stage);

// port_drills.cc
void SendRawHttp(Stage stage);
void ExceedConnections(Stage stage);

// cluster_drills.cc
void CheckHealthPages(Stage stage);
void FillSpace(Stage stage);
void RestoreBackup(Stage stage);
void CorruptCatalog(Stage stage);
void IsolateNode(Stage stage);
void RestartAll(Stage stage);
void GatherLeaders(Stage stage);
// These cannot be undone, so they come last.
void BackUpPastDeletedKeys(Stage stage);  // size_drills.cc
void ChangeLayout(Stage stage);           // layout_drill.cc
void StepClocks(Stage stage);
void DivergeReplica(Stage stage);

}  // namespace lockstep::serial

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_DRILLS_H_
