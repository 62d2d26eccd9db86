// The command `embed`: the vectors of texts, from a local model.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_EMBED_COMMAND_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_EMBED_COMMAND_H_

#include "docs-memory/command/command_table.h"

namespace lockstep::docs {

absl::Status RunEmbed(CommandContext& context, const CommandCall& call, Writer& reply);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_EMBED_COMMAND_H_
