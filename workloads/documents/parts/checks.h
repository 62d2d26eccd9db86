// Each check leaves its verdict in the rig's trial, and may suspend.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_CHECKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_CHECKS_H_

#include "workloads/documents/parts/rig.h"

namespace lockstep::docs::queries {

// disk_checks.cc
void CheckDiskErrors(Rig& rig);

// endpoint_checks.cc
void CheckEmbeddingEndpoint(Rig& rig);

// envelope_checks.cc
void CheckPushEnvelopes(Rig& rig);
void CheckPullEnvelopes(Rig& rig);
void CheckSharedDefinitions(Rig& rig);

// format_checks.cc
void CheckEncodings(Rig& rig);
void CheckMetaFields(Rig& rig);
void CheckPortableNames(Rig& rig);
void CheckRevisions(Rig& rig);
void CheckMetricsText(Rig& rig);

// graph_file_checks.cc
void CheckGraphFiles(Rig& rig);

// handshake_checks.cc
void CheckHandshake(Rig& rig);

// keeper_checks.cc
void CheckVectorIndexes(Rig& rig);

// receipt_checks.cc
void CheckReceipts(Rig& rig);

// row_checks.cc
void CheckAlteredRows(Rig& rig);

// collection_checks.cc
void CheckCollectionCalls(Rig& rig);
void CheckAuditPages(Rig& rig);
void CheckStoreLimits(Rig& rig);

// synced_checks.cc
void CheckPulledDocuments(Rig& rig);
void CheckScopeChanges(Rig& rig);
void CheckSyncedExpiry(Rig& rig);
void CheckDeletedIds(Rig& rig);

// wording_checks.cc
void CheckRepeatedTexts(Rig& rig);
void CheckWordsOfText(Rig& rig);

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_CHECKS_H_
