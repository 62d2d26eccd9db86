// Embedder: adds vectors to the commands of the tools, and to stored memories that lack them.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "docs-memory/mcp/embedding_endpoint.h"
#include "docs-memory/mcp/tools.h"

namespace lockstep::docs::mcp {

// A failure of the model never fails a command: it runs without a vector, and its reply has a
// `warning`. Unless the server is read-only, a thread embeds such memories later. At the start it
// also replaces the vectors of other models. Any thread may use the object.
class Embedder final {
 public:
  // Receives the problems of the background thread.
  using Report = std::function<void(const std::string& message)>;

  Embedder(RunCommand run, EmbedTexts embed, const EmbeddingOptions& embedding, ToolOptions tools,
           Report report);

  // A RunCommand.
  Document Run(const Document& command);

 private:
  absl::StatusOr<Value> EmbedForCall(const std::string& text);
  Document Summarize(const Document& command);
  Document PendingFilter(bool with_other_models) const;
  void RunBackground(const std::stop_token& stop);
  absl::Status EmbedPending(bool with_other_models, const std::stop_token& stop);
  absl::Status EmbedBatch(std::span<const Value> ids, const std::stop_token& stop);
  absl::Status EmbedAlone(const Document& memory, const std::stop_token& stop);
  absl::Status SaveVector(const Document& memory, const Value& vector);
  void NoteProblem(const absl::Status& status);

  const RunCommand run_;
  const EmbedTexts embed_;
  const std::string model_;
  const std::chrono::milliseconds timeout_;
  const ToolOptions tools_;
  const Report report_;
  std::mutex mutex_;  // guards what follows, except the thread
  std::condition_variable_any wake_;
  bool has_new_work_ = false;
  std::string problem_;  // the last one of the background thread
  // After a timeout, calls fail at once for a while, so that a hung model does not stall each one.
  absl::Status timed_out_;
  std::chrono::steady_clock::time_point paused_until_;
  std::string last_text_;  // a tool may run its command twice
  Value last_vector_;
  std::jthread thread_;
};

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_
