// Two protocols at one port.
#include "framework/edge/shared_port.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/http/http_registry.h"
#include "tests/framework/edge/memory_network.h"

namespace lockstep::edge {
namespace {

struct Port final {
  Port() {
    registry.AddUnary("/test.S/Echo",
                      [](Fiber& fiber, const GrpcRequest& request, std::string* response) {
                        if (request.message == "slow") fiber.SleepFor(Seconds(3));
                        *response = std::string(request.message);
                        return GrpcStatus();
                      });
    pages.AddGet("/health", [](Fiber& fiber, const HttpRequest& request) {
      if (request.Parameter("slow")->has_value()) fiber.SleepFor(Seconds(3));
      return PlainText(200, "well");
    });
    listener = *network.Listen("node");
    fibers.Spawn("serve", [this](Fiber& fiber) { port.Serve(fiber, *listener); });
  }
  void Run(const std::function<void(Fiber&)>& body) {
    bool done = false;
    fibers.Spawn("client", [&](Fiber& fiber) {
      body(fiber);
      done = true;
    });
    ASSERT_TRUE(RunUntil(scheduler, [&] { return done; }));
  }
  absl::StatusOr<HttpResponse> Get(Fiber& fiber, const std::string& target) {
    HttpRequest request;
    request.target = target;
    return HttpClient(network, "node").Send(fiber, request, fiber.now() + Seconds(10));
  }

  fiber::Scheduler scheduler;
  NoTrace trace;
  MemoryNetwork network;
  GrpcRegistry registry;
  HttpRegistry pages;
  std::unique_ptr<runtime::Listener> listener;
  GrpcServer grpc{scheduler, trace, registry};
  HttpServer http{scheduler, trace, pages};
  SharedPort port{scheduler, trace, grpc, http};
  fiber::Scope fibers{scheduler};
};

std::string CallEcho(Fiber& fiber, GrpcChannel& channel, const std::string& message) {
  const GrpcResult result = channel.Call(fiber, "/test.S/Echo", message);
  return result.ok() ? result.response : "failed: " + result.message;
}

TEST(SharedPort, TellsProtocolsByTheirFirstBytes) {
  EXPECT_EQ(SpokenBy(""), Spoken::kNotClearYet);
  EXPECT_EQ(SpokenBy("P"), Spoken::kNotClearYet);
  EXPECT_EQ(SpokenBy("PRI"), Spoken::kNotClearYet);
  EXPECT_EQ(SpokenBy("PRI * HTTP/2.0"), Spoken::kHttp2);
  EXPECT_EQ(SpokenBy("PO"), Spoken::kHttp1);
  EXPECT_EQ(SpokenBy("PROPFIND /"), Spoken::kHttp1);
  EXPECT_EQ(SpokenBy("G"), Spoken::kHttp1);
  EXPECT_EQ(SpokenBy("\x16\x03\x01"), Spoken::kHttp1);
}

TEST(SharedPort, ServesBothProtocolsHoweverTheirBytesAreSplit) {
  for (const size_t piece : {SIZE_MAX, size_t{1}}) {
    Port port;
    port.network.chunk_bytes_max = piece;
    GrpcChannel channel(port.scheduler, port.network, "node");
    port.Run([&](Fiber& fiber) {
      EXPECT_EQ(CallEcho(fiber, channel, "hello"), "hello");
      const auto page = port.Get(fiber, "/health");
      ASSERT_TRUE(page.ok()) << page.status();
      EXPECT_EQ(page->body, "well");
    });
  }
}

TEST(SharedPort, CutsOffWhoSaysNothing) {
  Port port;
  port.Run([&](Fiber& fiber) {
    for (const char* greeting : {"", "PRI", "GET / HTTP/1.1"}) {
      const auto stream = *port.network.Dial(fiber, "node", kNoDeadline);
      EXPECT_TRUE(stream->Write(fiber, greeting).ok());
      stream->SetReadDeadline(fiber.now() + Seconds(15));
      char buffer[1000];
      const auto count = stream->Read(fiber, absl::MakeSpan(buffer));
      // (Of a request half of which is there it is said why it is not answered.)
      EXPECT_TRUE(count.ok() || absl::IsCancelled(count.status())) << greeting << count.status();
      fiber.SleepFor(Seconds(2));
      EXPECT_EQ(port.port.connections(), 0u) << greeting;
    }
  });
}

TEST(SharedPort, TellsWhoSpeaksNeither) {
  Port port;
  port.Run([&](Fiber& fiber) {
    const auto stream = *port.network.Dial(fiber, "node", kNoDeadline);
    EXPECT_TRUE(stream->Write(fiber, "\x16\x03\x01\x02\x00\r\n\r\n").ok());
    char buffer[1000];
    const auto count = stream->Read(fiber, absl::MakeSpan(buffer));
    ASSERT_TRUE(count.ok()) << count.status();
    EXPECT_TRUE(absl::StartsWith(absl::string_view(buffer, *count), "HTTP/1.1 400 Bad Request"));
  });
}

TEST(SharedPort, WaitsForCallsOfBothServersWhenItGoes) {
  Port port;
  std::vector<std::string> answers;
  GrpcChannel channel(port.scheduler, port.network, "node");
  port.fibers.Spawn("grpc",
                    [&](Fiber& fiber) { answers.push_back(CallEcho(fiber, channel, "slow")); });
  port.fibers.Spawn("http", [&](Fiber& fiber) {
    const auto page = port.Get(fiber, "/health?slow");
    answers.push_back(page.ok() ? page->body : page.status().ToString());
  });
  port.Run([&](Fiber& fiber) {
    fiber.SleepFor(Seconds(1));
    port.port.Shutdown(fiber, fiber.now() + Seconds(10));
    EXPECT_LT(fiber.now(), MonoTime{} + Seconds(8));
    EXPECT_EQ(port.port.connections(), 0u);
    fiber.SleepFor(Seconds(1));
  });
  std::sort(answers.begin(), answers.end());
  EXPECT_EQ(answers, (std::vector<std::string>{"slow", "well"}));
}

}  // namespace
}  // namespace lockstep::edge
