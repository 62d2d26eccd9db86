// Embedder: adds vectors to the commands of the tools, and to stored memories that lack them.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "docs-memory/mcp/background_thread.h"
#include "docs-memory/mcp/embedding_endpoint.h"
#include "docs-memory/mcp/tools.h"
#include "framework/edge/http/retry_policy.h"

namespace lockstep::docs::mcp {

// A failure of the model never fails a command: it runs without a vector, and its reply has a
// `warning`. Unless the server is read-only, a thread embeds such memories later. At the start it
// also replaces the vectors of other models. Any thread may use the object.
class Embedder final {
 public:
  // Receives the problems of the background thread.
  using Report = std::function<void(const std::string& message)>;

  Embedder(RunCommand run, EmbedTexts embed, const EmbeddingOptions& embedding, ToolOptions tools,
           Report report, std::unique_ptr<BackgroundThread> thread = NewSystemThread());
  ~Embedder() { thread_->Stop(); }

  // A RunCommand.
  Document Run(const Document& command);

 private:
  using Vectors = absl::StatusOr<std::vector<Value>>;

  // Waits up to `patience` for the end of a Retry-After, and fails at once if that is too short.
  Vectors Request(const std::vector<std::string>& texts, Duration patience,
                  const std::stop_token& stop);
  // For the background thread: backs off after each throttled request, and repeats the first in a
  // row.
  Vectors RequestPatiently(const std::vector<std::string>& texts, const std::stop_token& stop);
  absl::StatusOr<Value> EmbedForCall(const std::string& text);
  Document Summarize(const Document& command);
  Document PendingFilter(bool with_other_models) const;
  void RunBackground(const std::stop_token& stop);
  absl::Status EmbedPending(bool with_other_models, const std::stop_token& stop);
  // False: nothing was done, and batch_size_ is smaller now.
  absl::StatusOr<bool> EmbedBatch(std::span<const Value> ids, const std::stop_token& stop);
  absl::Status EmbedRefused(const Document& memory, const std::stop_token& stop);
  void Postpone(const Document& memory, const absl::Status& why);
  absl::Status SaveVector(const Document& memory, const Value& vector);
  void NoteProblem(const absl::Status& status);

  const RunCommand run_;
  const EmbedTexts embed_;
  const std::string model_;
  const std::chrono::milliseconds timeout_;
  const ToolOptions tools_;
  const Report report_;
  const std::unique_ptr<BackgroundThread> thread_;
  // Only the background thread uses the next five.
  edge::Backoff throttling_;
  size_t batch_size_;
  int batches_until_growth_ = 0;
  std::map<std::string, Value> postponed_;  // ids, by their JSON, that the next pass tries last
  std::map<std::string, Value> failed_in_pass_;
  std::mutex mutex_;  // guards what follows
  bool has_new_work_ = false;
  std::string problem_;  // the last one of the background thread
  // After a timeout, calls fail at once for a while, so that a hung model does not stall each one.
  absl::Status timed_out_;
  std::chrono::steady_clock::time_point paused_until_;
  absl::Status throttled_;
  std::chrono::steady_clock::time_point throttled_until_;
  std::string last_text_;  // a tool may run its command twice
  Value last_vector_;
};

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDER_H_
