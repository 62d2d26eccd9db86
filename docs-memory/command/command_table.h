// The table of commands: their names, which fields each takes and of which type, and who runs it.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_TABLE_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_TABLE_H_

#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/command/cursor_table.h"
#include "docs-memory/command/fields.h"
#include "docs-memory/memory/index_cache.h"

namespace lockstep::docs {

// What commands work with.
struct CommandContext final {
  BlockingStore& store;
  CursorTable& cursors;
  Durability durability = Durability::kSync;  // of writes that do not say
  std::shared_ptr<memory::IndexCache> memory_indexes = memory::NewIndexCache();
};

// One command that passed its rules. `target`: the value of its first field, if that is a string:
// a collection, mostly.
struct CommandCall final {
  std::string target;
  Fields fields;
};

// Appends what the reply says besides `ok`. When it fails, what it appended until then is told
// besides the failure: whole fields only.
using CommandHandler = absl::Status (*)(CommandContext& context, const CommandCall& call,
                                        Writer& reply);

// The first field has the command's name.
struct CommandRule final {
  std::span<const FieldRule> fields;
  CommandHandler run = nullptr;
  std::string_view name() const { return fields[0].name; }
};

std::span<const CommandRule> AllCommands();
// The rule of the command that the document begins with; the document fits it. E_COMMAND.
absl::StatusOr<const CommandRule*> FindCommand(std::string_view command);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_TABLE_H_
