// What a hub's node tells monitors while its group is not up. (Of running hubs:
// tests/e2e/docs_sync.py.)
#include "docs-memory/hub/hub_service.h"

#include <gtest/gtest.h>

#include "framework/node/group_client.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::docs {
namespace {

class StoppedClock final : public runtime::Clock {
 public:
  MonoTime Monotonic() override { return {}; }
  WallTime Wall() override { return {}; }
};

TEST(HubService, CountsWhatItWasAskedAndWhatItHasRefused) {
  StoppedClock clock;
  replica::Forbidden forbidden;
  replica::MemoryDisk disk;
  replica::NoTrace trace;
  replica::ShardDirectory directory(1);
  RunInFiber([&](Fiber& fiber) {
    runtime::Environment environment{NodeId(1), ShardId(0), fiber.scheduler(), clock,     forbidden,
                                     forbidden, disk,       forbidden,         forbidden, forbidden,
                                     trace};
    replica::GroupClient client(environment, directory, GroupId(1));
    HubService service(Group{client}, environment, {});
    const auto get = [&](const std::string& target) {
      edge::HttpRequest request;
      request.target = target;
      request.headers.Add(kProtocolHeader, kProtocolVersion);
      return service.Handle(fiber, request);
    };
    const std::string before = get("/metrics").body;
    EXPECT_NE(before.find("# TYPE docs_hub_refused_total counter\n"), std::string::npos) << before;
    EXPECT_EQ(get("/nothing").status, 404);
    EXPECT_EQ(get("/v1/pull?tenant=t&ns=a").status, 503);
    const std::string after = get("/metrics").body;
    for (const char* line : {"\ndocs_hub_refused_total{code=\"E_NOT_FOUND\"} 1\n",
                             "\ndocs_hub_pulls_total 1\n", "\ndocs_hub_pushes_total 0\n"})
      EXPECT_NE(after.find(line), std::string::npos) << line << "is not in\n" << after;
  });
}

}  // namespace
}  // namespace lockstep::docs
