// The subcommands of agent memory: `lockstep docs remember`, `recall` and `mcp`.
#ifndef LOCKSTEP_CLI_DOCS_DOCS_MEMORY_H_
#define LOCKSTEP_CLI_DOCS_DOCS_MEMORY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/docs/docs_command.h"
#include "docs-memory/mcp/tools.h"

namespace lockstep::cli {

// Which memories a subcommand works on.
struct MemoryFlags final {
  DocsFlags docs;
  std::string collection = "memories";
  std::optional<std::string> user;
  std::optional<std::string> agent;
  std::string time_zone;

  // The fields `user` and `agent` of a command.
  docs::Document Scope() const;
};
void AddMemoryFlags(CLI::App& app, MemoryFlags& flags);

enum class IfMissing : uint8_t { kFail, kCreate };
// The result keeps the store open. A directory that it creates is private to the user.
absl::StatusOr<docs::mcp::RunCommand> OpenMemory(const MemoryFlags& flags, IfMissing if_missing);

Command AddDocsMcp(CLI::App& docs);
// All three.
std::vector<Command> AddDocsMemory(CLI::App& docs);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_DOCS_DOCS_MEMORY_H_
