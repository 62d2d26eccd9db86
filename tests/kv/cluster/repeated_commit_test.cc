// A commit that is sent again gets the first answer.
#include <gtest/gtest.h>

#include "kv/partitions/client/client.h"
#include "kv/partitions/proto/ranges.pb.h"
#include "tests/kv/cluster/bank_cluster.h"

namespace lockstep::system {
namespace {

TEST(RepeatedCommit, ReturnsItsCountersWhileItIsStillPrepared) {
  BankCluster bank(1, 1);
  ranges::Transaction transaction(ranges::MakeId(bank.Write(1), 1), 0);
  transaction.Add("a-count", 1);
  transaction.Add("c-count", 2);
  bank.world().RunFor(Seconds(1));
  bank.RunAsClient([&](Fiber& fiber, runtime::Environment& environment) {
    edge::GrpcChannel first(environment.scheduler, environment.network,
                            bank.options(1).client_listen.front());
    edge::GrpcChannel second(environment.scheduler, environment.network,
                             bank.options(2).client_listen.front());
    const std::string answer =
        first.Call(fiber, ranges::kCommitMethod, transaction.Serialize()).response;
    ranges::v1::CommitResponse response;
    EXPECT_TRUE(response.ParseFromString(answer));
    EXPECT_EQ(response.results_size(), 2);
    EXPECT_EQ(second.Call(fiber, ranges::kCommitMethod, transaction.Serialize()).response, answer);
    return absl::OkStatus();
  });
}

}  // namespace

}  // namespace lockstep::system
