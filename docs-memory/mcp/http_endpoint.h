// MCP's streamable HTTP transport at /mcp. Every answer is one JSON body; there are no streams.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_HTTP_ENDPOINT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_HTTP_ENDPOINT_H_

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "docs-memory/mcp/tools.h"
#include "framework/edge/http/http_types.h"
#include "framework/runtime/offload.h"

namespace lockstep::docs::mcp {

struct HttpAccess final {
  // The bearer token of all clients. Without one, the Host header must name the loopback interface.
  std::string token = {};
  std::vector<std::string> origins = {};  // accepted besides the server's own on loopback
};

// Borrows `tools` and `offload`, on whose threads the tools run.
class HttpEndpoint final : public edge::HttpHandler {
 public:
  HttpEndpoint(Tools& tools, runtime::Offload& offload, HttpAccess access)
      : tools_(tools), offload_(offload), access_(std::move(access)) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override;

 private:
  std::optional<edge::HttpRefusal> CheckAccess(const edge::HttpRequest& request) const;

  Tools& tools_;
  runtime::Offload& offload_;
  const HttpAccess access_;
};

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_HTTP_ENDPOINT_H_
