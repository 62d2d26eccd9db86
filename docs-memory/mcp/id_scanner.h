// IdScanner: finds the id of a JSON-RPC message that is too large or too deep to be parsed.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_ID_SCANNER_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_ID_SCANNER_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "docs-memory/mcp/json_rpc.h"

namespace lockstep::docs::mcp {

// A refusal needs the id, or the client waits until its timeout. Some clients send the id last, so
// the scanner takes the whole message, in constant memory. It does not validate the JSON.
class IdScanner final {
 public:
  void Add(char byte);
  // Has the id of the outermost object, if there is a valid one, and nothing else.
  const Request& request() const { return request_; }

 private:
  void EndMember();

  int64_t depth_ = 0;
  bool is_in_string_ = false;
  bool is_escaped_ = false;
  std::string member_;  // the beginning of the current member of the outermost object
  Request request_;
};

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_ID_SCANNER_H_
