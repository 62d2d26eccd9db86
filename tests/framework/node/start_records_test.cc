#include "framework/node/directory/start_records.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/mutants.h"
#include "tests/framework/log/memory_disk.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

constexpr NodeId kStartedPeer(2);

// A peer's data directory: what its processes write of themselves. Copied as a directory is.
class StartRecordsTest : public testing::Test {
 protected:
  using Files = std::map<std::string, std::string>;

  ~StartRecordsTest() override { mutant::Plant(mutant::Id::kNone); }

  // A process starts on the files, whose log ends with `batch`; and what it says of itself.
  wire::Hello StartOn(Files& files, uint64_t batch) {
    MemoryDisk disk;
    disk.SetContents(files);
    wire::Hello hello;
    hello.node = kStartedPeer;
    RunInFiber([&](Fiber& fiber) {
      StartRecords records(disk, "shard-0");
      ASSERT_TRUE(records.Load(fiber).ok());
      ASSERT_TRUE(records.Begin(fiber, ++ids_, batch).ok());
      hello.starts = records.own();
    });
    files = disk.Contents();
    return hello;
  }
  bool LetsIn(const wire::Hello& hello) {
    if (records_.IsOutdated(hello)) return false;
    records_.Note(hello);
    return true;
  }

  MemoryDisk disk_;
  StartRecords records_{disk_, "shard-0"};  // of who is dialed
  uint64_t ids_ = 0;
};

TEST_F(StartRecordsTest, WhoHasAllThatWasHeardOfItComesBack) {
  Files files;
  uint64_t batch = 0;
  for (int start = 0; start < 40; ++start) {
    EXPECT_TRUE(LetsIn(StartOn(files, batch))) << start;
    records_.Heard(kStartedPeer, batch + 3);
    batch += 3;
  }
  // While nobody listened it was started more often than it tells.
  for (int start = 0; start < 40; ++start) StartOn(files, ++batch);
  EXPECT_TRUE(LetsIn(StartOn(files, batch)));
}

TEST_F(StartRecordsTest, WhatTheLogLostSinceIsNoticed) {
  Files files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  records_.Heard(kStartedPeer, 12);
  Files other = files;
  EXPECT_FALSE(LetsIn(StartOn(files, 11))) << "a copy, or a write that never reached its place";
  EXPECT_FALSE(LetsIn(StartOn(files, 30))) << "however much it wrote meanwhile with others";
  EXPECT_TRUE(LetsIn(StartOn(other, 12)));
}

TEST_F(StartRecordsTest, AnOlderCopyIsRefusedHoweverOftenItIsStarted) {
  Files files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  Files copy = files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  // Nothing was written at all since the copy was made.
  for (uint64_t start = 0; start < 10; ++start) {
    EXPECT_FALSE(LetsIn(StartOn(copy, 10 + start))) << start;
  }
  EXPECT_TRUE(LetsIn(StartOn(files, 10)));
  // Its line would forget where it left that of the original.
  RunInFiber([&](Fiber& fiber) {
    MemoryDisk disk;
    disk.SetContents(copy);
    StartRecords records(disk, "shard-0");
    ASSERT_TRUE(records.Load(fiber).ok());
    ASSERT_TRUE(Condemn(fiber, records.file()).ok());
    disk.LosePower();
    EXPECT_EQ(StartRecords(disk, "shard-0").Load(fiber), Outdated());
  });
}

TEST_F(StartRecordsTest, OfTwoProcessesOnCopiesOneIsBelieved) {
  Files files;
  const wire::Hello original = StartOn(files, 10);
  ASSERT_TRUE(LetsIn(original));
  Files copy = files;
  const wire::Hello clone = StartOn(copy, 10);
  EXPECT_TRUE(LetsIn(clone)) << "as after any restart";
  EXPECT_FALSE(LetsIn(original)) << "which cannot be told from a process that has ended";
  // Started as often as the clone.
  EXPECT_FALSE(LetsIn(StartOn(files, 10)));
  EXPECT_TRUE(LetsIn(clone));
}

TEST_F(StartRecordsTest, WhatWasHeardSurvivesARestart) {
  Files files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  Files copy = files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  EXPECT_TRUE(records_.HasNews());
  RunInFiber([&](Fiber& fiber) {
    ASSERT_TRUE(records_.Save(fiber).ok());
    EXPECT_FALSE(records_.HasNews());
    disk_.LosePower();
    StartRecords again(disk_, "shard-0");
    ASSERT_TRUE(again.Load(fiber).ok());
    EXPECT_EQ(again.KeptOf(kStartedPeer).number, 2u);
    EXPECT_TRUE(again.IsOutdated(StartOn(copy, 10)));
    EXPECT_FALSE(again.IsOutdated(StartOn(files, 10)));
  });
}

TEST_F(StartRecordsTest, AnOlderProgramDoesNotSay) {
  wire::Hello hello;
  hello.node = kStartedPeer;
  EXPECT_TRUE(LetsIn(hello));
  Files files;
  ASSERT_TRUE(LetsIn(StartOn(files, 10)));
  EXPECT_TRUE(LetsIn(hello));
}

}  // namespace
}  // namespace lockstep::replica
