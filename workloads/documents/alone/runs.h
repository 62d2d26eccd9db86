// The workload `hub-machine`: a hub, and stores, without Raft or RocksDB.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_RUNS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_RUNS_H_

#include <cstdint>

#include "sim/scenario/stage.h"

namespace lockstep::docs::alone {

class Turns;

// The seed chooses one of the runs below.
sim::RunOptions ChooseRun(uint64_t seed);

// Pushes, pulls, retention, quotas and erasures against HubModel, at every machine version.
void RunProtocol(Turns& turns);
// Concurrent edits of fields against multi-value registers.
void RunMerges(Turns& turns);
// Stores change a memory's tags, vector, owner and shape at once.
void RunMergeRules(Turns& turns);
// Stores correct texts and change other fields, while their hub is restored.
void RunCorrections(Turns& turns);
// A restore loses a purge, and the document is written again before stores repeat it.
void RunLostPurges(Turns& turns);
// A filtered token inserts, deletes or purges an id under which stores have another user's
// document.
void RunTakenIds(Turns& turns);
// One user tries to fill the hub with what deletions and refusals leave behind.
void RunFloods(Turns& turns);
// Each turn has a new hub, and tries its settings over their ranges or one of its limits.
void RunLimits(Turns& turns);
// Each turn has a new hub, and tries a rule of its API, its memory budget or its own check.
void RunApiRules(Turns& turns);
// Every route of the OpenAPI document, with drawn tokens, fields and limits.
void RunRoutes(Turns& turns);
// Stores whose reads fail sync with a hub whose answers are lost or malformed.
void RunDevices(Turns& turns);
// Stores meet the hub's quotas, filters and restores, and take the documented way out.
void RunRefusedSyncs(Turns& turns);
// Guests of a store meet wrong keys, a stopped host and a read-only directory.
void RunGuests(Turns& turns);

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_RUNS_H_
