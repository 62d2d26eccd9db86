#include "framework/node/backup/seed.h"

#include <gtest/gtest.h>

#include <string>

#include "framework/members/agreement.h"
#include "framework/members/keys.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

TEST(SeedTest, TheLogBeginsBehindTheState) {
  LogBench bench;
  bench.options.directory = "shard-0/log";
  Identity identity;
  identity.cluster = ClusterId(7);
  identity.node = NodeId(3);
  identity.directory = 99;
  for (const uint64_t id : {1, 2, 3}) identity.initial.emplace_back().id = NodeId(id);
  store::MemoryStore store;
  bench.InFiber([&](Fiber& fiber) {
    const absl::Status seeded =
        SeedGroup(fiber, bench.environment, "shard-0", identity, GroupId(1), store);
    ASSERT_TRUE(seeded.ok()) << seeded;
    const auto found = ReadIdentity(fiber, bench.disk, "shard-0");
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_EQ(found->directory, 99u);
    EXPECT_EQ(found->initial, identity.initial);
    // Older programs must not open it.
    EXPECT_EQ(found->format_version, FormatOf(wire::kProtocolVersion));

    const auto group = store.Group(GroupId(1));
    const auto applied = group->GetFlushed(fiber, kAppliedKey);
    ASSERT_TRUE(applied.ok() && applied->has_value());
    const auto meta = wire::DecodeSnapshotMeta(**applied);
    EXPECT_EQ(meta->index, raft::Index(1));
    EXPECT_EQ(meta->configuration.voters, (std::vector{NodeId(1), NodeId(2), NodeId(3)}));
    Agreement agreement;
    EXPECT_TRUE(agreement.Load(fiber, *group->Snapshot()).ok());
    EXPECT_EQ(agreement.version(), wire::kProtocolVersion);
  });
  bench.LosePower();
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_EQ(TextOf(bench.recovered), "1: snapshot 1/1 of 3 entries term 1 vote 0 commit 1\n");
}

TEST(SeedTest, OtherContentIsAnotherCluster) {
  const ClusterId cluster(7);
  EXPECT_EQ(SeededCluster(cluster, "a"), SeededCluster(cluster, "a"));
  EXPECT_NE(SeededCluster(cluster, "a"), SeededCluster(cluster, "b"));
  EXPECT_NE(SeededCluster(cluster, "a"), SeededCluster(ClusterId(8), "a"));
}

}  // namespace
}  // namespace lockstep::replica
