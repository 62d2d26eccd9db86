// The trials of the workload `components`. Each is defined in the file of its name.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_TRIALS_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_TRIALS_H_

#include "workloads/components/trial.h"

namespace lockstep::components {

// edge/
void TryBudgets(const Setup& setup);
void TryGrpcCalls(const Setup& setup);
void TryGrpcClient(const Setup& setup);
void TryGrpcOverload(const Setup& setup);
void TryHttpClient(const Setup& setup);
void TryHttpServer(const Setup& setup);
void TryHttp2Server(const Setup& setup);
void TryOutsideRoutes(const Setup& setup);
void TryResultForecast(const Setup& setup);
void TryTls(const Setup& setup);
void TryWebSockets(const Setup& setup);

// storage/
void TryArchive(const Setup& setup);
void TryAuditLog(const Setup& setup);
void TryFilePurge(const Setup& setup);
void TryBackupFiles(const Setup& setup);
void TryDirectory(const Setup& setup);
void TryS3(const Setup& setup);
void TryS3Keys(const Setup& setup);
void TryS3Settings(const Setup& setup);
void TryStoreReturn(const Setup& setup);

// peers/
void TryEntryResolution(const Setup& setup);
void TryMembership(const Setup& setup);
void TryNeighbours(const Setup& setup);
void TryNodeCalls(const Setup& setup);
void TryRivalry(const Setup& setup);
void TryRouting(const Setup& setup);
void TrySnapshots(const Setup& setup);
void TryStrayFrames(const Setup& setup);

// node/
void TryAdmin(const Setup& setup);
void TryConfigFiles(const Setup& setup);
void TryDoctor(const Setup& setup);
void TryEvents(const Setup& setup);
void TryFirstStart(const Setup& setup);
void TryFlags(const Setup& setup);
void TryLoad(const Setup& setup);
void TryLogArchive(const Setup& setup);
void TryMonitors(const Setup& setup);
void TryOnlineBackups(const Setup& setup);
void TryPages(const Setup& setup);
void TryPlans(const Setup& setup);
void TryRehearsals(const Setup& setup);
void TryRestarts(const Setup& setup);
void TryScheduler(const Setup& setup);
void TrySettings(const Setup& setup);
void TryStoppedNode(const Setup& setup);
void TryTracing(const Setup& setup);
void TryWarnings(const Setup& setup);
void TryTrends(const Setup& setup);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_TRIALS_H_
