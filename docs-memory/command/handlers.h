// What runs the commands of the table (command_table.cc), each with the signature of
// CommandHandler.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_HANDLERS_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_HANDLERS_H_

#include <memory>
#include <string>

#include "docs-memory/command/command_table.h"

namespace lockstep::docs {

// write_commands.cc
absl::Status RunInsert(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunUpdate(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDelete(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunFindAndModify(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunBulkWrite(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunTransaction(CommandContext& context, const CommandCall& call, Writer& reply);

// Appends what a write has changed, and its warning.
void AppendChange(const WriteResult& result, Writer& reply);

// read_commands.cc
absl::Status RunGet(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunFind(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunAggregate(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunGetMore(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunKillCursors(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunCount(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDistinct(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunExplain(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunWatch(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunHistory(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDiff(CommandContext& context, const CommandCall& call, Writer& reply);

// sync_commands.cc
absl::Status RunSync(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunStopSync(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunSyncStatus(CommandContext& context, const CommandCall& call, Writer& reply);

// collection_commands.cc
absl::Status RunCreate(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDrop(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunListCollections(CommandContext& context, const CommandCall& call, Writer& reply);

// store_commands.cc
absl::Status RunCreateIndexes(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDropIndexes(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunListIndexes(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunSetPolicy(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunRestore(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunPurge(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunCreateSnapshot(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunDropSnapshot(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunPing(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunFsync(CommandContext& context, const CommandCall& call, Writer& reply);
absl::Status RunStatus(CommandContext& context, const CommandCall& call, Writer& reply);

// Replies with the first batch of a source, and keeps a cursor if there is more.
absl::Status OpenCursor(CommandContext& context, const std::string& collection,
                        std::unique_ptr<DocumentSource> source, Writer& reply);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_HANDLERS_H_
