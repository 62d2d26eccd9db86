#include "docs-memory/command/command_table.h"

#include "docs-memory/bson/error.h"
#include "docs-memory/command/embed_command.h"
#include "docs-memory/command/handlers.h"
#include "docs-memory/command/memory_commands.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using enum FieldType;

constexpr std::string_view kDurabilities = "sync|async";

constexpr FieldRule kInsertFields[] = {
    {"insert", kString, true}, {"documents", kDocuments, true},
    {"ordered", kBool},        {"atomic", kBool},
    {"expiresAt", kDate},      {"durability", kString, false, kDurabilities},
    {"actor", kString},
};

constexpr FieldRule kUpdateStatement[] = {
    {"q", kDocument, true},   {"u", kUpdate, true},         {"multi", kBool},
    {"upsert", kBool},        {"arrayFilters", kDocuments}, {"expectRev", kRevision},
    {"resolves", kRevisions}, {"expiresAt", kDate},         {"sort", kDocument},
    {"bookkeeping", kBool},
};
constexpr FieldRule kUpdateFields[] = {
    {"update", kString, true},
    {"updates", kDocuments, true, {}, kUpdateStatement},
    {"ordered", kBool},
    {"atomic", kBool},
    {"durability", kString, false, kDurabilities},
    {"actor", kString},
};

constexpr FieldRule kDeleteStatement[] = {
    {"q", kDocument, true},
    {"limit", kCount, true},
    {"expectRev", kRevision},
    {"resolves", kRevisions},
};
constexpr FieldRule kDeleteFields[] = {
    {"delete", kString, true},
    {"deletes", kDocuments, true, {}, kDeleteStatement},
    {"ordered", kBool},
    {"atomic", kBool},
    {"durability", kString, false, kDurabilities},
    {"actor", kString},
};

constexpr FieldRule kTransactionRead[] = {
    {"collection", kString, true},
    {"id", kAny, true},
    {"rev", kAny, true},
};
constexpr FieldRule kTransactionFields[] = {
    {"transaction", kAny, true},
    {"commands", kDocuments, true},
    {"reads", kDocuments, false, {}, kTransactionRead},
    {"durability", kString, false, kDurabilities},
    {"actor", kString},
};

constexpr FieldRule kBulkWriteFields[] = {
    {"bulkWrite", kAny, true}, {"commands", kDocuments, true},
    {"ordered", kBool},        {"durability", kString, false, kDurabilities},
    {"actor", kString},
};
constexpr FieldRule kFindAndModifyFields[] = {
    {"findAndModify", kString, true},
    {"query", kDocument},
    {"sort", kDocument},
    {"update", kUpdate},
    {"remove", kBool},
    {"new", kBool},
    {"fields", kDocument},
    {"upsert", kBool},
    {"arrayFilters", kDocuments},
    {"expectRev", kRevision},
    {"resolves", kRevisions},
    {"expiresAt", kDate},
    {"durability", kString, false, kDurabilities},
    {"actor", kString},
};

constexpr FieldRule kFindFields[] = {
    {"find", kString, true},   {"filter", kDocument},
    {"sort", kDocument},       {"projection", kDocument},
    {"skip", kCount},          {"limit", kCount},
    {"batchSize", kCount},     {"singleBatch", kBool},
    {"hint", kString},         {"noScan", kBool},
    {"near", kDocument},       {"metric", kString, false, "cosine|dot|euclidean"},
    {"withMeta", kBool},       {"showExpired", kBool},
    {"asOf", kCount},          {"asOfTime", kDate},
    {"snapshot", kString},     {"exact", kBool},
    {"numCandidates", kCount}, {"highlight", kBool},
};
constexpr FieldRule kCursorOptions[] = {{"batchSize", kCount}};
constexpr FieldRule kAggregateFields[] = {
    {"aggregate", kString, true}, {"pipeline", kDocuments, true},
    {"batchSize", kCount},        {"cursor", kDocument, false, {}, kCursorOptions},
    {"memoryBytesMax", kCount},   {"workStepsMax", kCount},
};
constexpr FieldRule kGetMoreFields[] = {
    {"getMore", kCount, true},
    {"collection", kString},
    {"batchSize", kCount},
    {"maxTimeMS", kCount},
};
constexpr FieldRule kKillCursorsFields[] = {
    {"killCursors", kString, true},
    {"cursors", kCounts, true},
};
constexpr FieldRule kCountFields[] = {{"count", kString, true}, {"query", kDocument}};
constexpr FieldRule kDistinctFields[] = {
    {"distinct", kString, true},
    {"key", kString, true},
    {"query", kDocument},
};
constexpr FieldRule kExplainFields[] = {{"explain", kDocument, true, {}, kFindFields}};
constexpr FieldRule kGetFields[] = {{"get", kString, true}, {"id", kAny, true}};
constexpr FieldRule kWatchFields[] = {
    {"watch", kString, true},
    {"after", kCount},
    {"filter", kDocument},
    {"newestOnly", kBool},
};

constexpr FieldRule kIndexFields[] = {
    {"key", kDocument, true},
    {"name", kString},
    {"unique", kBool},
    {"sparse", kBool},
    {"expireAfterSeconds", kCount},
    {"partialFilterExpression", kDocument},
    {"default_language", kString, false, kTextLanguages},
    {"foldAccents", kBool},
};
constexpr FieldRule kCreateIndexesFields[] = {
    {"createIndexes", kString, true},
    {"indexes", kDocuments, true, {}, kIndexFields},
};
constexpr FieldRule kDropIndexesFields[] = {
    {"dropIndexes", kString, true},
    {"index", kStrings, true},
};
constexpr FieldRule kListIndexesFields[] = {{"listIndexes", kString, true}};
constexpr FieldRule kValidatorFields[] = {{"$jsonSchema", kDocument, true}};
constexpr FieldRule kCreateFields[] = {{"create", kString, true},
                                       {"validator", kDocument, false, {}, kValidatorFields}};
constexpr FieldRule kDropFields[] = {{"drop", kString, true}};
constexpr FieldRule kListCollectionsFields[] = {{"listCollections", kAny, true},
                                                {"filter", kDocument}};
// As CollectionPolicy::Describe says it, and `lockstep docs policy` prints it.
constexpr FieldRule kPolicyFields[] = {
    {"history_ms", kCount},  {"versions_max", kCount}, {"expire_after_ms", kCount},
    {"append_only", kBool},  {"schema", kDocument},    {"schema_warns", kBool},
    {"merge_fields", kBool},
};
constexpr FieldRule kSetPolicyFields[] = {
    {"setPolicy", kString, true},
    {"policy", kDocument, true, {}, kPolicyFields},
};

constexpr FieldRule kEmbedFields[] = {{"embed", kString, true}, {"texts", kStrings}};
constexpr FieldRule kHistoryFields[] = {{"history", kString, true}, {"id", kAny, true}};
constexpr FieldRule kDiffFields[] = {
    {"diff", kString, true},
    {"id", kAny, true},
    {"from", kRevision, true},
    {"to", kRevision, true},
};
constexpr FieldRule kRestoreFields[] = {
    {"restore", kString, true},
    {"id", kAny, true},
    {"rev", kRevision, true},
};
constexpr FieldRule kPurgeFields[] = {{"purge", kString, true}, {"id", kAny, true}};
constexpr FieldRule kCreateSnapshotFields[] = {{"createSnapshot", kString, true}};
constexpr FieldRule kDropSnapshotFields[] = {{"dropSnapshot", kString, true}};
constexpr FieldRule kSyncFields[] = {
    {"sync", kStrings, true}, {"token", kString, true},  {"tenant", kString},
    {"ns", kString},          {"collections", kStrings}, {"filter", kDocument},
    {"caFile", kString},      {"live", kBool},           {"missing", kString},
};
constexpr FieldRule kStopSyncFields[] = {{"stopSync", kAny, true}};
constexpr FieldRule kSyncStatusFields[] = {{"syncStatus", kAny, true}};
constexpr FieldRule kPingFields[] = {{"ping", kAny, true}};
constexpr FieldRule kFsyncFields[] = {{"fsync", kAny, true}};
constexpr FieldRule kStatusFields[] = {{"status", kAny, true}, {"metrics", kBool}};

constexpr CommandRule kCommands[] = {
    {kInsertFields, RunInsert},
    {kUpdateFields, RunUpdate},
    {kDeleteFields, RunDelete},
    {kFindAndModifyFields, RunFindAndModify},
    {kTransactionFields, RunTransaction},
    {kBulkWriteFields, RunBulkWrite},
    {kGetFields, RunGet},
    {kFindFields, RunFind},
    {kAggregateFields, RunAggregate},
    {kGetMoreFields, RunGetMore},
    {kKillCursorsFields, RunKillCursors},
    {kCountFields, RunCount},
    {kDistinctFields, RunDistinct},
    {kExplainFields, RunExplain},
    {kWatchFields, RunWatch},
    {kCreateIndexesFields, RunCreateIndexes},
    {kDropIndexesFields, RunDropIndexes},
    {kListIndexesFields, RunListIndexes},
    {kCreateFields, RunCreate},
    {kDropFields, RunDrop},
    {kListCollectionsFields, RunListCollections},
    {kSetPolicyFields, RunSetPolicy},
    {memory_commands::kRemember, memory_commands::Remember},
    {memory_commands::kRecall, memory_commands::Recall},
    {memory_commands::kSearch, memory_commands::Search},
    {memory_commands::kRevise, memory_commands::Revise},
    {memory_commands::kForget, memory_commands::Forget},
    {memory_commands::kLink, memory_commands::Link},
    {memory_commands::kHistory, memory_commands::History},
    {memory_commands::kSummary, memory_commands::Summary},
    {memory_commands::kTidy, memory_commands::Tidy},
    {kEmbedFields, RunEmbed},
    {kHistoryFields, RunHistory},
    {kDiffFields, RunDiff},
    {kRestoreFields, RunRestore},
    {kPurgeFields, RunPurge},
    {kCreateSnapshotFields, RunCreateSnapshot},
    {kDropSnapshotFields, RunDropSnapshot},
    {kSyncFields, RunSync},
    {kStopSyncFields, RunStopSync},
    {kSyncStatusFields, RunSyncStatus},
    {kPingFields, RunPing},
    {kFsyncFields, RunFsync},
    {kStatusFields, RunStatus},
};

std::string CommandNames() {
  std::string names;
  for (const CommandRule& rule : kCommands)
    names.append(names.empty() ? "" : ", ").append(rule.name());
  return names;
}

}  // namespace

std::span<const CommandRule> AllCommands() { return kCommands; }

absl::StatusOr<const CommandRule*> FindCommand(std::string_view command) {
  ElementReader reader(command);
  Element first;
  if (!reader.Next(&first)) {
    return Error(ErrorCode::kCommand, "", "{}",
                 "the first field names the command: " + CommandNames());
  }
  for (const CommandRule& rule : kCommands) {
    if (rule.name() != first.name) continue;
    RETURN_IF_ERROR(CheckFields(command, rule.fields));
    return &rule;
  }
  return Error(ErrorCode::kCommand, first.name, "",
               "is no command; the first field names one of " + CommandNames());
}

}  // namespace lockstep::docs
