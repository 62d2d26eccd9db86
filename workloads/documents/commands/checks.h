// Each check draws a command of the session's name, and judges its reply and its effect.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_CHECKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_CHECKS_H_

#include "framework/fiber/scheduler.h"
#include "workloads/documents/commands/session.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {

// write_checks.cc
void CheckWrite(Session& session);
void CheckFindAndModify(Session& session);
void CheckAggregate(Session& session);

// read_checks.cc
void CheckFind(Session& session);
void CheckCount(Session& session);
void CheckCursors(Session& session);
void CheckWatch(Session& session);
void CheckVersions(Session& session);

// catalog_checks.cc
void CheckCreateIndexes(Session& session);
void CheckDropIndexes(Session& session);
void CheckCollection(Session& session);
void CheckSnapshot(Session& session);
void CheckRefusal(Session& session);
// Makes the store a synced one, which the other checks do not expect.
void CheckLiveSync(Session& session);

// memory_checks.cc
void CheckRemember(Session& session);
void CheckForget(Session& session);
void CheckLink(Session& session);
void CheckSearch(Session& session);
void CheckRecall(Session& session);
void CheckSummary(Session& session);
void CheckInsertedMemories(Session& session);

// fact_checks.cc
void CheckTimes(Session& session);

// tool_checks.cc, protocol_checks.cc and embedder_checks.cc, for MCP
void CheckTool(Session& session);
void CheckGraphImport(Session& session);
void CheckMessages(Session& session);
void CheckEmbedder(Session& session);

// vector_checks.cc
void CheckVectorSearchers(Session& session);

// The rules that only these checks use.
Grammar CommandGrammar();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_COMMANDS_CHECKS_H_
