// The Model Context Protocol without a transport: one message in, one response out.
//
// Version 2026-07-28 names itself in every request. Earlier ("legacy") versions begin with
// `initialize`. The server keeps no session for either.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_SERVER_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_SERVER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "docs-memory/mcp/json_rpc.h"
#include "docs-memory/mcp/tools.h"

namespace lockstep::docs::mcp {

inline constexpr size_t kMessageBytesMax = size_t{4} << 20;

// The HTTP headers that repeat fields of the message. Empty: missing.
struct MirroredHeaders final {
  std::string version;
  std::string method;
  std::string name;
};

// Takes any bytes. `headers` is null on stdio. Blocks while a tool runs; any thread may call it.
Response HandleMessage(Tools& tools, std::string_view message,
                       const MirroredHeaders* headers = nullptr);
// The answer to a message of more than kMessageBytesMax, for a transport that does not keep it.
Response RefuseTooLarge(const Request& request);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_SERVER_H_
