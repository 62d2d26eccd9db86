// A client of OpenAI's embeddings API, which other model servers offer too.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_ENDPOINT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_ENDPOINT_H_

#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs::mcp {

// Returns one vector for each text. Blocks until then, or until it is stopped or times out
// (DEADLINE_EXCEEDED). Any thread may call it.
// RESOURCE_EXHAUSTED: the server throttles, and edge::RetryAfter may say for how long.
// INVALID_ARGUMENT: it refuses these texts, perhaps for their length.
using EmbedTexts = std::function<absl::StatusOr<std::vector<Value>>(
    const std::vector<std::string>& texts, const std::stop_token& stop)>;

struct EmbeddingOptions final {
  std::string url;  // such as http://127.0.0.1:11434/v1; /embeddings is appended if it is missing
  std::string model;
  std::string key;      // sent as a bearer token unless it is empty
  std::string trusted;  // CA certificates in PEM, for https
  int64_t timeout_ms = 10'000;
};

// Checks the options and starts a thread, which ends with the result. Sends nothing yet.
absl::StatusOr<EmbedTexts> OpenEmbeddingEndpoint(const EmbeddingOptions& options);

// The vectors of a response to `count` texts, in the order of the texts. Takes any bytes.
absl::StatusOr<std::vector<Value>> ParseEmbeddings(std::string_view body, size_t count);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_EMBEDDING_ENDPOINT_H_
