// Any bytes as an MCP message: the answer is one line of JSON, and every command that results stays
// in the server's collection and scope. command_fuzz.cc runs commands on a store.
#include <string_view>

#include "docs-memory/bson/parse.h"
#include "docs-memory/mcp/embedding_endpoint.h"
#include "docs-memory/mcp/server.h"
#include "framework/base/check.h"

namespace lockstep::docs::mcp {
namespace {

// Replies with the command, so that the input also passes through the writing of results.
Document CheckAndEcho(const Document& command) {
  ElementReader reader(command.view());
  Element field;
  CHECK(reader.Next(&field) && field.value == Value("memories").ref());
  int users = 0;
  while (reader.Next(&field)) users += field.name == "user" ? 1 : 0;
  CHECK(users == 1 && StringIn(command, "user") == "ann");
  return command;
}

void CheckMessage(std::string_view message, const MirroredHeaders* headers) {
  Tools tools(CheckAndEcho, [] { return int64_t{0}; }, {.scope = {{"user", "ann"}}});
  const Response response = HandleMessage(tools, message, headers);
  CHECK_EQ(response.json.empty(), response.http_status == 202);
  CHECK_EQ(response.json.find('\n'), std::string::npos);
  if (!response.json.empty()) CHECK_OK(ValueFromJson(response.json).status());
}

}  // namespace

}  // namespace lockstep::docs::mcp

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view message(reinterpret_cast<const char*>(data), size);
  const lockstep::docs::mcp::MirroredHeaders headers{"2026-07-28", "tools/call", "recall"};
  lockstep::docs::mcp::CheckMessage(message, nullptr);
  lockstep::docs::mcp::CheckMessage(message, &headers);
  if (const auto vectors = lockstep::docs::mcp::ParseEmbeddings(message, 2); vectors.ok())
    CHECK(!vectors->at(0).ref().is_null() && !vectors->at(1).ref().is_null());
  return 0;
}
