// What a node tells monitors while its group is not up. (Of running nodes: tests/e2e/storage.py.)
#include "framework/node/monitoring/node_metrics.h"

#include <gtest/gtest.h>

#include "framework/node/node.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

class NodeMetricsTest : public testing::Test {
 protected:
  edge::HttpResponse Get(const std::string& target) {
    edge::HttpResponse response;
    RunInFiber([&](Fiber& fiber) {
      runtime::Environment environment{
          NodeId(1), ShardId(0), fiber.scheduler(), forbidden_, forbidden_, forbidden_,
          disk_,     forbidden_, forbidden_,        forbidden_, trace_};
      GroupClient client(environment, directory_, GroupId(1));
      const NodeOptions options;
      NodeMetrics metrics(client, environment, options);
      metrics.metrics().AddCounter("more_total", "More", [] { return 5; });
      edge::HttpRequest request;
      request.target = target;
      response = metrics.Handle(fiber, request);
    });
    return response;
  }

  Forbidden forbidden_;
  MemoryDisk disk_;
  NoTrace trace_;
  ShardDirectory directory_{1};
};

TEST_F(NodeMetricsTest, TellWhatIsKnownWithoutAGroupAndWhatOthersCount) {
  directory_.storage(ShardId(0)).log_full = 3;
  const edge::HttpResponse response = Get("/metrics");
  EXPECT_EQ(response.status, 200);
  for (const char* line : {"\nlockstep_up 0\n", "\nlockstep_disk_free_bytes ", "\nmore_total 5\n",
                           "\n# TYPE lockstep_storage_log_full_total counter\n"
                           "lockstep_storage_log_full_total{shard=\"0\"} 3\n"})
    EXPECT_NE(response.body.find(line), std::string::npos) << line << "is not in\n"
                                                           << response.body;
  EXPECT_EQ(response.body.find("lockstep_raft_term"), std::string::npos);
}

TEST_F(NodeMetricsTest, WhoseGroupIsNotUpIsNotHealthy) {
  const std::string reason = "group 1 is not up on this node";
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Get("/health").body, R"({"health":"false","reason":"RANGE ERROR:)" + reason + "\"}");
  EXPECT_EQ(Get("/health?exclude=%zz").status, 400);
  EXPECT_EQ(Get("/livez").status, 503);
  EXPECT_EQ(Get("/livez").body, "[-]serializable_read failed: " + reason + "\n\n");
  EXPECT_EQ(Get("/readyz/non_learner").body, "[-]non_learner failed: " + reason + "\n\n");
  EXPECT_EQ(Get("/").body, "there are /metrics, /health, /livez and /readyz\n");
}

}  // namespace
}  // namespace lockstep::replica
