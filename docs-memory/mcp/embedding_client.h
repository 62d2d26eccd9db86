// The requests of an embedding endpoint, on any network and loop.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_CLIENT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_CLIENT_H_

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/mcp/background_thread.h"
#include "docs-memory/mcp/embedding_endpoint.h"
#include "framework/edge/http/outside_route.h"

namespace lockstep::docs::mcp {

// Returns the URL that requests go to.
absl::StatusOr<edge::HttpUrl> CheckEmbeddingOptions(const EmbeddingOptions& options);

// Hands requests to the loop that has the route, and blocks for their answers. Outlives the loop's
// fibers.
class EmbeddingClient final {
 public:
  using Task = std::function<void(edge::OutsideRoute&, Fiber&)>;

  // `spawn` runs a task on a new fiber of the loop. Callers wait with the clock and the waits of
  // `thread`.
  EmbeddingClient(EmbeddingOptions options, edge::HttpUrl url,
                  std::function<void(const Task&)> spawn, BackgroundThread& thread,
                  runtime::Clock& clock)
      : options_(std::move(options)),
        url_(std::move(url)),
        spawn_(std::move(spawn)),
        thread_(thread),
        clock_(clock) {}

  // An EmbedTexts.
  absl::StatusOr<std::vector<Value>> Embed(const std::vector<std::string>& texts,
                                           const std::stop_token& stop);

 private:
  using Outcome = absl::StatusOr<edge::HttpResponse>;

  edge::HttpRequest RequestFor(const std::vector<std::string>& texts) const;
  Outcome Exchange(const edge::HttpRequest& request, const std::stop_token& stop);

  const EmbeddingOptions options_;
  const edge::HttpUrl url_;
  const std::function<void(const Task&)> spawn_;
  BackgroundThread& thread_;
  runtime::Clock& clock_;
  std::mutex mutex_;  // guards the outcomes of calls
};

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_CLIENT_H_
