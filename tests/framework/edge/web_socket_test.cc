// WebSockets: frames by hand, and a session over streams in memory.
#include "framework/edge/http/web_socket.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "framework/edge/http/web_socket_session.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::edge {
namespace {

constexpr uint8_t kLast = 0x80;

// As a client sends it: masked.
std::string Frame(uint8_t first, std::string payload) {
  const std::string mask = "abcd";
  for (size_t i = 0; i < payload.size(); ++i)
    payload[i] = static_cast<char>(payload[i] ^ mask[i % 4]);
  std::string frame = EncodeWebSocketMessage(WebSocketKind::kText, payload);
  const size_t head = frame.size() - payload.size();
  frame[0] = static_cast<char>(first);
  frame[1] = static_cast<char>(frame[1] | 0x80);
  return frame.substr(0, head) + mask + payload;
}
std::string Text(const std::string& text) { return Frame(kLast | 1, text); }

struct Heard final {
  std::vector<std::string> messages;
  std::optional<WebSocketEnd> fault;
};

Heard Hear(const std::string& bytes, size_t piece, size_t bytes_max = 100'000) {
  WebSocketReader reader(bytes_max);
  Heard heard;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    reader.Feed(std::string_view(bytes).substr(at, piece));
    while (const auto message = reader.Next())
      heard.messages.push_back(std::to_string(static_cast<int>(message->kind)) + message->payload);
  }
  heard.fault = reader.fault();
  return heard;
}

TEST(WebSocket, AgreesAsTheStandardSays) {
  HttpRequest request;
  EXPECT_FALSE(WantsWebSocket(request));
  request.headers.Add("Connection", "keep-alive, Upgrade");
  request.headers.Add("Upgrade", "WebSocket");
  request.headers.Add("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==");
  EXPECT_TRUE(WantsWebSocket(request));
  const HttpResponse response = AcceptWebSocket(request);
  EXPECT_EQ(response.status, 101);
  EXPECT_EQ(response.headers.Find("Sec-WebSocket-Accept"), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

TEST(WebSocket, PutsMessagesTogetherWhereverTheyAreSplit) {
  const std::string large(70'000, 'x');
  const std::string bytes = Text("one") + Frame(1, "t") + Frame(kLast | 9, "ping") + Frame(0, "w") +
                            Frame(kLast, "o") + Text(std::string(200, 'y')) +
                            Frame(kLast | 2, large) + Frame(kLast | 8, "");
  const std::vector<std::string> expected = {
      "1one", "9ping", "1two", "1" + std::string(200, 'y'), "2" + large, "8"};
  for (const size_t piece : {size_t{1}, size_t{7}, bytes.size()}) {
    const Heard heard = Hear(bytes, piece);
    EXPECT_EQ(heard.messages, expected) << piece;
    EXPECT_FALSE(heard.fault.has_value());
  }
}

TEST(WebSocket, RefusesWhatClientsMustNotSend) {
  const std::pair<std::string, WebSocketEnd> all[] = {
      {EncodeWebSocketMessage(WebSocketKind::kText, "not masked"), WebSocketEnd::kMalformed},
      {Frame(kLast | 0x41, "reserved"), WebSocketEnd::kMalformed},
      {Frame(kLast | 3, "unknown"), WebSocketEnd::kMalformed},
      {Frame(kLast, "of nothing"), WebSocketEnd::kMalformed},
      {Frame(1, "a") + Text("b"), WebSocketEnd::kMalformed},
      {Frame(9, "a ping in parts"), WebSocketEnd::kMalformed},
      {Frame(kLast | 9, std::string(126, 'p')), WebSocketEnd::kMalformed},
      {Text(std::string(1001, 'x')), WebSocketEnd::kTooBig},
      {Frame(1, std::string(600, 'x')) + Frame(kLast, std::string(600, 'x')),
       WebSocketEnd::kTooBig},
      {"\x81\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFFmask", WebSocketEnd::kTooBig},
  };
  for (const auto& [bytes, fault] : all) {
    const Heard heard = Hear(bytes + Text("more"), bytes.size() + 20, 1000);
    EXPECT_EQ(heard.fault, fault) << bytes;
    EXPECT_TRUE(heard.messages.empty()) << bytes;
  }
}

TEST(WebSocketSession, AnswersPingsAsksTheSilentAndSaysWhyItEnds) {
  fiber::Scheduler scheduler;
  MemoryNetwork network;
  auto [client, server] = network.Pair();
  fiber::Scope fibers(scheduler);
  std::vector<std::string> heard;
  bool done = false;
  fibers.Spawn("server", [&, own = server.get()](Fiber& fiber) {
    WebSocketSession session(*own, 1000);
    while (const auto text = session.Read(fiber)) {
      heard.push_back(*text);
      EXPECT_TRUE(session.Write(fiber, "heard " + *text));
    }
    own->CloseWrite();
    done = true;
  });
  std::string said;
  fibers.Spawn("client", [&, own = client.get()](Fiber& fiber) {
    EXPECT_TRUE(own->Write(fiber, {Text("a") + Frame(kLast | 9, "?")}).ok());
    fiber.SleepFor(Seconds(45));
    EXPECT_TRUE(own->Write(fiber, {Frame(kLast | 10, "")}).ok());
    fiber.SleepFor(Seconds(25));
    EXPECT_TRUE(own->Write(fiber, {Text("b") + Frame(kLast | 3, "")}).ok());
    char buffer[100];
    for (;;) {
      const auto count = own->Read(fiber, absl::MakeSpan(buffer));
      if (!count.ok() || *count == 0) return;
      said.append(buffer, *count);
    }
  });
  ASSERT_TRUE(RunUntil(scheduler, [&] { return done; }));
  scheduler.RunReady();
  EXPECT_EQ(heard, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(said, EncodeWebSocketMessage(WebSocketKind::kText, "heard a") +
                      EncodeWebSocketMessage(WebSocketKind::kPong, "?") +
                      EncodeWebSocketMessage(WebSocketKind::kPing, "") +
                      EncodeWebSocketMessage(WebSocketKind::kText, "heard b") +
                      EncodeWebSocketEnd(WebSocketEnd::kMalformed));
}

}  // namespace
}  // namespace lockstep::edge
