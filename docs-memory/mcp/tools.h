// Tools: turns a client's calls into commands, within the limits that the operator has set.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_TOOLS_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_TOOLS_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/mcp/tool_table.h"

namespace lockstep::docs::mcp {

// Runs one command of docs-memory/command and returns its reply. Blocks; any thread may call it.
using RunCommand = std::function<Document(const Document& command)>;
// Milliseconds since 1970.
using ReadClock = std::function<int64_t()>;

inline constexpr int64_t kExpirySecondsMax = int64_t{100} * 365 * 24 * 3600;

struct ToolOptions final {
  std::string collection = "memories";
  Document scope = {};  // user and agent, as far as the client may not choose them
  bool is_read_only = false;
  int64_t text_bytes_max = 65'536;
  int64_t memories_max = 0;          // in the scope; 0: any number
  int64_t expire_after_seconds = 0;  // the default and the longest life of a memory; 0: forever
  int64_t calls_per_second_max = 10'000;
  bool takes_vectors = true;   // false if the server computes them
  std::string time_zone = {};  // the user's; empty: not known
};

// Any thread may use it.
class Tools final {
 public:
  Tools(RunCommand run, ReadClock clock, ToolOptions options)
      : run_(std::move(run)), clock_(std::move(clock)), options_(std::move(options)) {}

  // The array of tools/list.
  Value List() const;
  // The result of tools/call, with isError if it failed. Nothing for an unknown tool. Blocks.
  std::optional<Document> Call(std::string_view name, const Document& arguments);

 private:
  bool Offers(const Tool& tool) const {
    return !options_.is_read_only || tool.effect == Effect::kReads;
  }
  std::vector<std::string> ArgumentsOf(const Tool& tool) const;
  absl::StatusOr<Document> Execute(const Tool& tool, const Document& arguments);
  absl::StatusOr<Document> RunWithin(const Tool& tool, const Document& command,
                                     int64_t chars_max) const;
  absl::StatusOr<Document> CommandOf(const Tool& tool, const Document& arguments) const;
  absl::StatusOr<Document> FieldOf(const Element& argument) const;
  Document ExpiryIn(int64_t seconds) const;
  absl::Status CheckRate();
  absl::Status CheckRoom() const;

  const RunCommand run_;
  const ReadClock clock_;
  const ToolOptions options_;
  std::mutex room_mutex_;  // held from counting the memories until one is added
  std::mutex rate_mutex_;  // guards what follows
  int64_t second_ = 0;
  int64_t calls_in_second_ = 0;
};

// Runs a command. A reply that is not ok becomes a status with its message.
absl::StatusOr<Document> RunChecked(const RunCommand& run, const Document& command);
// The same for a command that returns a cursor: all of its documents.
absl::StatusOr<std::vector<Document>> RunToEnd(const RunCommand& run, const Document& command);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_TOOLS_H_
