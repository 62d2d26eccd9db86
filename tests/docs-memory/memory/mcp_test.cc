// MCP messages that no well-behaved client sends, and limits that need a clock.
#include <gmock/gmock.h>

#include "docs-memory/mcp/http_endpoint.h"
#include "docs-memory/mcp/server.h"
#include "framework/edge/host_names.h"
#include "tests/docs-memory/command/command_test.h"

namespace lockstep::docs::mcp {
namespace {

class McpTest : public CommandTest {
 protected:
  Tools ToolsWith(const ToolOptions& options) {
    return {[this](const Document& command) { return commands_->Run(command.view()); },
            [this] { return now_ms_; }, options};
  }
  static std::string Text(Tools& tools, const char* name, const Document& arguments) {
    return At(tools.Call(name, arguments).value_or(Document()), "content.0.text");
  }

  int64_t now_ms_ = 32'503'680'000'000;  // 3000-01-01
};

TEST_F(McpTest, RefusalsOfUnparsedMessagesHaveTheId) {
  Tools tools = ToolsWith({});
  for (const std::string& value :
       {'"' + std::string(kMessageBytesMax, 'a') + '"',
        std::string(300, '[') + std::string(300, ']'), std::string(R"("\ud800\"}, \\")")}) {
    const std::string params = R"("params": {"id": 2, "text": )" + value + "}";
    for (const std::string& message :
         {R"({"id": 7, )" + params + "}", "{" + params + R"(, "id" : 7})"})
      EXPECT_THAT(HandleMessage(tools, message).json, testing::HasSubstr(R"("id" : 7, "error")"));
  }
}

TEST_F(McpTest, AnswersMalformedMessagesWithTheirCodes) {
  Tools tools = ToolsWith({});
  const std::string head = R"({"jsonrpc": "2.0", "id": 1, )";
  const std::pair<std::string, const char*> cases[] = {
      {"{\xff", "-32700"},
      {std::string(100'000, '['), "-32700"},
      {std::string(kMessageBytesMax + 1, '1'), "-32600"},
      {"[]", "-32600"},
      {R"({"jsonrpc": "2.0", "id": null, "method": "ping"})", "-32600"},
      {head + R"("method": "resources/read"})", "-32601"},
      {head + R"("method": "tools/call", "params": {"name": "find"}})", "-32602"},
      {head + R"("method": "server/discover"})", "-32602"},
      {head + R"("method": "tools/list", "params": {"_meta": {)" +
           R"("io.modelcontextprotocol/protocolVersion": "1900-01-01"}}})",
       "-32022"},
  };
  for (const auto& [message, code] : cases)
    EXPECT_EQ(At(Json(HandleMessage(tools, message).json), "error.code"), code)
        << message.substr(0, 99);
  EXPECT_EQ(HandleMessage(tools, head + R"("result": {}})").json, "");
  const std::string ping = head + R"("method": "ping"})";
  EXPECT_EQ(HandleMessage(tools, "[" + ping + R"(, {"jsonrpc": "2.0", "method": "x"}])").json,
            "[" + HandleMessage(tools, ping).json + "]");
}

TEST_F(McpTest, AClientCanOnlyShortenTheExpiry) {
  Tools tools = ToolsWith({.expire_after_seconds = 60});
  EXPECT_THAT(Text(tools, "remember", {{"text", "tea"}, {"expiresInSeconds", 61}}),
              testing::HasSubstr("from 1 to 60"));
  Text(tools, "remember", {{"text", "tea"}, {"expiresInSeconds", Value()}});
  EXPECT_THAT(Text(tools, "recall", {}), testing::HasSubstr("3000-01-01T00:01:00Z"));
}

TEST_F(McpTest, TakesPeriodsAndRecallsAsOfADay) {
  Tools tools = ToolsWith({});
  Text(
      tools, "remember",
      {{"text", "Ann lives in Oslo"}, {"at", "2001-02-03"}, {"validUntil", "2004-01-01T01:00+01"}});
  EXPECT_THAT(Text(tools, "recall", {{"asOf", "2003-12-31"}}),
              testing::HasSubstr("2004-01-01T00:00:00Z"));
  EXPECT_THAT(Text(tools, "recall", {{"asOf", "2004-01-01"}}),
              testing::Not(testing::HasSubstr("Oslo")));
  EXPECT_THAT(Text(tools, "recall", {{"asOf", "2004"}}), testing::HasSubstr("must be a time"));
}

TEST_F(McpTest, LimitsTheRate) {
  Tools tools = ToolsWith({.calls_per_second_max = 1});
  const std::string summary = Text(tools, "summary", {});
  EXPECT_THAT(Text(tools, "summary", {}), testing::HasSubstr("try again"));
  now_ms_ += 1000;
  EXPECT_EQ(Text(tools, "summary", {}), summary);
}

TEST(McpHttp, KnowsLoopbackNames) {
  for (const char* name : {"LocalHost", "127.0.0.1:80", "[::1]", "[::1]:8"})
    EXPECT_TRUE(edge::IsLoopback(name)) << name;
  for (const char* name :
       {"", ":80", "0.0.0.0:80", "localhost.example", "127.example:80", "localhost:80@example"})
    EXPECT_FALSE(edge::IsLoopback(name)) << name;
}

}  // namespace

}  // namespace lockstep::docs::mcp
