// CommandRunner: commands against a store, one BSON document in, one out.
//
// A command begins with its name, whose value is a collection: {find: "people", filter: {...}}. The
// reply of one that did all it was asked for has {ok: 1}; any other has {ok: 0, code, message} and
// what is known of {field, value, reason, advice}. docs/documents.md has the commands,
// command_table.cc which fields each takes.
#ifndef LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_RUNNER_H_
#define LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_RUNNER_H_

#include <chrono>
#include <cstddef>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/command/command_table.h"
#include "docs-memory/command/cursor_table.h"

namespace lockstep::docs {

// As MongoDB's messages have.
inline constexpr size_t kCommandBytesMax = 48'000'000;

struct CommandOptions final {
  Durability durability = Durability::kSync;  // of writes that do not say
  CursorLimits cursors{1000, std::chrono::minutes(10)};
};

// What a caller says when it opens a store, as a document. E_COMMAND names a field that is wrong.
struct OpenRequest final {
  BlockingOptions store;
  CommandOptions commands;
};
absl::StatusOr<OpenRequest> ParseOpenRequest(const Document& options);

// Any thread may use it. Run blocks: for the disk, for an index that is built, for a change that a
// watch waits for. Goes before the store, and has its cursors.
class CommandRunner final {
 public:
  CommandRunner(BlockingStore& store, const CommandOptions& options)
      : cursors_(options.cursors, store), context_{store, cursors_, options.durability} {}
  CommandRunner(const CommandRunner&) = delete;
  CommandRunner& operator=(const CommandRunner&) = delete;

  // Always a reply, also for what is no BSON, or too large (kCommandBytesMax). The documents in it
  // have at most 16 MiB; what does not fit comes by getMore.
  Document Run(std::string_view command);
  CursorTable& cursors() { return cursors_; }

 private:
  CursorTable cursors_;
  CommandContext context_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_COMMAND_COMMAND_RUNNER_H_
