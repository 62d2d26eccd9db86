// JSON-RPC 2.0 as MCP uses it.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_JSON_RPC_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_JSON_RPC_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "docs-memory/bson/value.h"

namespace lockstep::docs::mcp {

enum class RpcError : int16_t {
  kParse = -32700,
  kInvalidRequest = -32600,
  kMethodNotFound = -32601,
  kInvalidParams = -32602,
  kHeaderMismatch = -32020,
  kUnsupportedVersion = -32022,
};

struct Response final {
  int http_status = 202;
  std::string json = {};  // one line; empty if the message gets no answer
};

struct Request final {
  std::optional<Value> id = {};  // a string or an integer; none in a notification
  std::string method = {};
  Document params = {};
  std::string_view fault = {};  // why the message is not a request; empty if it is one

  static Request From(ValueRef message);
  Response Succeed(const Document& result) const;
  Response Fail(int http_status, RpcError code, std::string_view message,
                const Document& data = {}) const;
};

// Nothing if the field is missing or has another type.
std::optional<std::string> StringIn(const Document& object, std::string_view name);
std::optional<Document> ObjectIn(const Document& object, std::string_view name);
// The object with these fields at its end, in place of any that have their names.
Document WithFields(const Document& object, const Document& fields);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_JSON_RPC_H_
