// What whole nodes do about their data directories: older copies of them, the format that they have
// before and after an agreement, and rot in their small files.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/node/directory/identity.h"
#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::sim::testing {
namespace {

constexpr Duration kSoon = Seconds(10);

class OlderCopy : public ::testing::Test {
 protected:
  OlderCopy() { CHECK(Settles()); }

  // Everybody follows one leader, and what that wrote has been heard of.
  bool Settles() {
    const bool is_led = cluster_.RunUntil(kSoon, [&] { return cluster_.AllHaveLeaders(); });
    cluster_.world().RunFor(Seconds(3));
    return is_led;
  }
  std::unique_ptr<SimDiskCore> CopyOf(uint64_t id) {
    cluster_.node(id).PowerLoss();
    auto copy = std::make_unique<SimDiskCore>(cluster_.world(), NodeId(id));
    copy->CopyContents(cluster_.node(id).disk());
    return copy;
  }
  void SetBack(uint64_t id, const SimDiskCore& copy) {
    cluster_.node(id).PowerLoss();
    cluster_.node(id).disk().CopyContents(copy);
    cluster_.Boot(id);
  }

  SmallCluster cluster_{1};
};

TEST_F(OlderCopy, OfAMembersDiskIsRefusedWithTheReasonAndTheNextStep) {
  const std::unique_ptr<SimDiskCore> copy = CopyOf(2);
  cluster_.Boot(2);
  ASSERT_TRUE(Settles());
  const uint64_t elections = cluster_.counter().elections;
  for (int start = 0; start < 5; ++start) {
    if (start == 0) SetBack(2, *copy);
    if (start > 0) cluster_.Boot(2);  // as whoever supervises it would
    ASSERT_TRUE(cluster_.RunUntil(kSoon, [&] { return !cluster_.ended(2).ok(); }));
    const absl::Status& why = cluster_.ended(2);
    EXPECT_TRUE(absl::IsFailedPrecondition(why)) << why;
    EXPECT_NE(why.message().find("older copy"), std::string::npos) << why;
    EXPECT_NE(why.message().find("lockstep member remove"), std::string::npos) << why;
    cluster_.node(2).Kill();
  }
  EXPECT_EQ(cluster_.counter().elections, elections);
}

TEST_F(OlderCopy, OfAllDisksOfOneInstantStart) {
  std::vector<std::unique_ptr<SimDiskCore>> copies;
  for (uint64_t id = 1; id <= 3; ++id) copies.push_back(CopyOf(id));
  for (uint64_t id = 1; id <= 3; ++id) cluster_.Boot(id);
  ASSERT_TRUE(Settles());
  for (uint64_t id = 1; id <= 3; ++id) cluster_.node(id).PowerLoss();
  for (uint64_t id = 1; id <= 3; ++id) SetBack(id, *copies[id - 1]);
  EXPECT_TRUE(Settles());
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(cluster_.ended(id).ok()) << cluster_.ended(id);
}

TEST_F(OlderCopy, OfAllDisksOfDifferentInstantsStartsWhenWhatWasHeardIsRemoved) {
  std::vector<std::unique_ptr<SimDiskCore>> copies;
  for (uint64_t id = 1; id <= 3; ++id) {
    copies.push_back(CopyOf(id));
    cluster_.Boot(id);
    ASSERT_TRUE(Settles());
  }
  for (uint64_t id = 1; id <= 3; ++id) cluster_.node(id).PowerLoss();
  for (uint64_t id = 1; id <= 3; ++id) SetBack(id, *copies[id - 1]);
  cluster_.world().RunFor(kSoon);
  EXPECT_TRUE(absl::IsFailedPrecondition(cluster_.ended(1))) << "the others have heard more of it";
  // (docs/operations/storage.md)
  for (uint64_t id = 1; id <= 3; ++id) {
    cluster_.node(id).PowerLoss();
    SimDiskCore& disk = cluster_.node(id).disk();
    for (const char* name : {"shard-0/STARTS", "shard-0/STARTS.copy"}) {
      ASSERT_TRUE(disk.Remove(name, NameOrder::kIndependent).ok());
    }
    cluster_.Boot(id);
  }
  EXPECT_TRUE(Settles());
}

class Formats : public ::testing::Test {
 protected:
  std::string FormatOf(uint64_t id) {
    const std::string text =
        cluster_.node(id).disk().SyncedImage("shard-0/IDENTITY").value_or("nothing");
    return text.substr(0, std::string("lockstep 3").size());
  }
  void BootAs(uint64_t id, uint32_t protocol_version) {
    version_ = protocol_version;
    cluster_.node(id).Kill();
    cluster_.Boot(id);
  }
  bool IsLed() {
    return cluster_.RunUntil(kSoon, [&] { return cluster_.AllHaveLeaders(); });
  }

  uint32_t version_ = wire::kProtocolVersion;
  SmallCluster cluster_{
      1, [this](replica::NodeOptions& options) { options.protocol_version_max = version_; }};
};

TEST_F(Formats, ADirectoryGetsTheNewOneWhenTheMembersHaveAgreedAndNotBefore) {
  ASSERT_TRUE(IsLed());
  cluster_.world().RunFor(Seconds(3));
  EXPECT_EQ(FormatOf(2), "lockstep 3");
  // Taken back, with its data, and forth again.
  BootAs(2, wire::kProtocolVersionMin);
  ASSERT_TRUE(IsLed());
  BootAs(2, wire::kProtocolVersion);
  ASSERT_TRUE(IsLed());
  cluster_.world().RunFor(Seconds(1));
  absl::Status agreed = absl::UnknownError("not asked");
  const uint64_t leader = cluster_.LeaderOf(1);
  cluster_.Spawn(leader, [&](Fiber& fiber) {
    agreed =
        cluster_.replica(leader)->AgreeOn(fiber, wire::kProtocolVersion, fiber.now() + Seconds(5));
  });
  cluster_.world().RunFor(Seconds(3));
  cluster_.EndWork();
  ASSERT_TRUE(agreed.ok()) << agreed;
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(FormatOf(id), "lockstep 9");
  BootAs(2, wire::kProtocolVersionMin);
  ASSERT_TRUE(cluster_.RunUntil(kSoon, [&] { return !cluster_.ended(2).ok(); }));
  EXPECT_NE(cluster_.ended(2).message().find("use the newer program"), std::string::npos)
      << cluster_.ended(2);
  BootAs(2, wire::kProtocolVersion);
  EXPECT_TRUE(IsLed());
}

TEST(OlderClusters, AgreeWhenAFollowerNeedsIt) {
  SmallCluster cluster(1);
  ASSERT_TRUE(cluster.RunUntil(kSoon, [&] { return cluster.AllHaveLeaders(); }));
  cluster.world().RunFor(Seconds(1));
  EXPECT_LT(cluster.replica(1)->agreed_version(), wire::kLeasesAndUsersVersion);
  absl::Status agreed = absl::UnknownError("not asked");
  const uint64_t follower = cluster.LeaderOf(1) == 1 ? 2 : 1;
  cluster.Spawn(follower, [&](Fiber& fiber) {
    agreed = cluster.replica(follower)->EnsureAgreed(fiber, wire::kLeasesAndUsersVersion,
                                                     fiber.now() + Seconds(5));
  });
  EXPECT_TRUE(cluster.RunUntil(kSoon, [&] { return agreed.ok(); })) << agreed;
  EXPECT_EQ(cluster.replica(follower)->agreed_version(), wire::kLeasesAndUsersVersion);
  cluster.EndWork();
}

TEST(SmallFiles, ThatRotUnderARunningNodeAreWrittenAgain) {
  SmallCluster cluster(1,
                       [](replica::NodeOptions& options) { options.scrub.interval = Seconds(1); });
  ASSERT_TRUE(cluster.RunUntil(kSoon, [&] { return cluster.AllHaveLeaders(); }));
  cluster.world().RunFor(Seconds(3));
  SimDiskCore& disk = cluster.node(2).disk();
  for (const char* name : {"IDENTITY", "PEERS", "STARTS"}) {
    // Both at once: memory is enough.
    for (const char* suffix : {"", ".copy"}) {
      disk.Spoil(absl::StrCat("shard-0/", name, suffix), 9, SimDiskCore::Damage::kFlipBit, 2);
    }
  }
  cluster.world().RunFor(Seconds(3));
  EXPECT_EQ(cluster.shard(2)->scrubbed().file_damages, 3u);
  int whole = 0;
  cluster.Spawn(2, [&](Fiber& fiber) {
    runtime::Disk& device = cluster.node(2).environment(ShardId(0)).disk;
    for (const char* name : {"IDENTITY", "PEERS", "STARTS"}) {
      whole += replica::TwinFile(device, absl::StrCat("shard-0/", name)).Check(fiber).ok() ? 1 : 0;
    }
  });
  cluster.world().RunFor(Seconds(1));
  cluster.EndWork();
  EXPECT_EQ(whole, 3);
}

}  // namespace
}  // namespace lockstep::sim::testing
