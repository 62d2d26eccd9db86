// Handlers by path.
#include "framework/edge/http/http_registry.h"

#include <gtest/gtest.h>

#include "tests/framework/edge/memory_network.h"

namespace lockstep::edge {
namespace {

HttpResponse Ask(HttpRegistry& registry, const std::string& target,
                 const std::string& method = "GET") {
  HttpRequest request;
  request.method = method;
  request.target = target;
  fiber::Scheduler scheduler;
  fiber::Scope fibers(scheduler);
  HttpResponse response;
  bool done = false;
  fibers.Spawn("ask", [&](Fiber& fiber) {
    response = registry.Handle(fiber, request);
    done = true;
  });
  EXPECT_TRUE(RunUntil(scheduler, [&] { return done; }));
  return response;
}

TEST(HttpRegistry, FindsTheHandlerOfAPathWhateverTheQuery) {
  HttpRegistry registry;
  registry.AddGet("/health", [](Fiber&, const HttpRequest&) { return PlainText(503, "ill"); });
  registry.AddGet("/metrics", [](Fiber&, const HttpRequest& request) {
    return PlainText(200, request.Parameter("name")->value_or("all"));
  });
  EXPECT_EQ(Ask(registry, "/health").status, 503);
  const HttpResponse found = Ask(registry, "/metrics?name=up");
  EXPECT_EQ(found.status, 200);
  EXPECT_EQ(found.body, "up");
  EXPECT_EQ(found.headers.Find("content-type"), "text/plain; version=0.0.4; charset=utf-8");
}

TEST(HttpRegistry, SaysWhatThereIsToWhoAsksForSomethingElse) {
  HttpRegistry registry;
  const auto getter = [](Fiber&, const HttpRequest&) { return PlainText(200, ""); };
  registry.AddGet("/metrics", getter);
  registry.AddGet("/health", getter);
  const HttpResponse missing = Ask(registry, "/metrics/");
  EXPECT_EQ(missing.status, 404);
  EXPECT_EQ(missing.body, "there are /metrics and /health\n");
  EXPECT_EQ(Ask(registry, "/metrics", "POST").status, 405);
  const HttpResponse refused = registry.Refuse({413, "too large"});
  EXPECT_EQ(refused.status, 413);
  EXPECT_EQ(refused.body, "too large\n");
}

TEST(HttpRegistryDeathTest, APathHasOneHandler) {
  HttpRegistry registry;
  const auto getter = [](Fiber&, const HttpRequest&) { return PlainText(200, ""); };
  registry.AddGet("/metrics", getter);
  EXPECT_DEATH(registry.AddGet("/metrics", getter), "added twice");
  EXPECT_DEATH(registry.AddGet("health", getter), "health");
}

}  // namespace
}  // namespace lockstep::edge
