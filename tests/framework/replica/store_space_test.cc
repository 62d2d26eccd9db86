#include "framework/replica/store_space.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/full_store.h"

namespace lockstep::replica {
namespace {

class StoreSpaceTest : public testing::Test {
 protected:
  LogBench bench_;
  FullStore store_;
};

TEST_F(StoreSpaceTest, AStoreWithoutSpaceIsAskedAgainAndEndsNobody) {
  RunInFiber([&](Fiber& fiber) {
    fiber::Scope scope(fiber.scheduler());
    absl::Status ended;
    scope.Spawn("space", [&](Fiber& waiting) {
      ended = AwaitSpaceForStore(waiting, bench_.environment, store_, "shard-0");
    });
    fiber.SleepFor(Seconds(5));
    EXPECT_EQ(store_.flushes, 0);
    store_.is_full = true;
    fiber.SleepFor(Seconds(10));
    EXPECT_GE(store_.flushes, 9);
    EXPECT_TRUE(StartFlushIfThereIsSpace(store_).ok());
    EXPECT_LE(store_.flushes, 11);
    store_.is_full = false;
    EXPECT_TRUE(ended.ok());
  });
}

TEST_F(StoreSpaceTest, AStoreThatHasToBeOpenedAgainIsWhenThereIsRoom) {
  store_.is_full = store_.must_be_reopened = true;
  bool has_room = false;
  bench_.disk.hook = [&](const std::string& operation, const std::string&) {
    const bool needs_room = operation == "write" || operation == "sync";
    return needs_room && !has_room ? absl::ResourceExhaustedError("full") : absl::OkStatus();
  };
  RunInFiber([&](Fiber& fiber) {
    fiber::Scope scope(fiber.scheduler());
    absl::Status ended;
    scope.Spawn("space", [&](Fiber& waiting) {
      ended = AwaitSpaceForStore(waiting, bench_.environment, store_, "shard-0");
    });
    fiber.SleepFor(Seconds(20));
    EXPECT_TRUE(ended.ok());
    has_room = true;
    fiber.SleepFor(Seconds(2));
    EXPECT_TRUE(absl::IsResourceExhausted(ended)) << ended;
  });
  EXPECT_TRUE(bench_.disk.Contents().empty()) << "the trial left a file";
}

TEST_F(StoreSpaceTest, AFlushIsAskedForOnlyWithSpaceAndItsOtherFailuresCount) {
  store_.is_full = store_.must_be_reopened = true;
  EXPECT_TRUE(StartFlushIfThereIsSpace(store_).ok());
  EXPECT_EQ(store_.flushes, 0);
  store_.is_full = false;
  EXPECT_TRUE(absl::IsFailedPrecondition(StartFlushIfThereIsSpace(store_)));
}

// Operators alert on these lines.
class SpaceLines : public StoreSpaceTest, protected runtime::Trace {
 protected:
  bool enabled(runtime::TraceLevel) const override { return true; }
  void Emit(runtime::TraceLevel, std::string_view name,
            absl::Span<const runtime::TraceField>) override {
    // A node's StorageWatch takes the cause from it, and keeps it out of the log.
    if (name == "disk.still_full") {
      ++repeats_;
      return;
    }
    lines_ += std::string(name) + " ";
  }
  std::string LinesOf(Fiber& fiber, Duration time) {
    fiber.SleepFor(time);
    return std::exchange(lines_, "");
  }

  const runtime::Environment& plain_ = bench_.environment;
  runtime::Environment environment_{plain_.node,         plain_.shard,   plain_.scheduler,
                                    plain_.clock,        plain_.random,  plain_.network,
                                    plain_.disk,         plain_.offload, plain_.mailbox,
                                    plain_.fault_points, *this};
  std::string lines_;
  int repeats_ = 0;
};

TEST_F(SpaceLines, AStoreSaysOnceThatItLacksSpaceAndAfterFiveSecondsThatItHasSome) {
  RunInFiber([&](Fiber& fiber) {
    fiber::Scope scope(fiber.scheduler());
    scope.Spawn("space", [&](Fiber& waiting) {
      AwaitSpaceForStore(waiting, environment_, store_, "shard-0").IgnoreError();
    });
    EXPECT_EQ(LinesOf(fiber, Milliseconds(2500)), "");
    for (int round = 0; round < 2; ++round) {
      store_.is_full = true;
      EXPECT_EQ(LinesOf(fiber, Seconds(3)), "store.no_space ");
      EXPECT_EQ(std::exchange(repeats_, 0), 3);
      store_.is_full = false;
      EXPECT_EQ(LinesOf(fiber, Seconds(4)), "");
      EXPECT_EQ(LinesOf(fiber, Seconds(3)), "store.has_space ");
    }
  });
}

// The memory disk says that nothing is free.
TEST_F(SpaceLines, AShortDiskIsToldOnceThoughItCannotAlwaysBeAsked) {
  RunInFiber([&](Fiber& fiber) {
    fiber::Scope scope(fiber.scheduler());
    scope.Spawn("none", [&](Fiber& watching) { WatchReserve(watching, environment_, 0); });
    EXPECT_EQ(LinesOf(fiber, Milliseconds(2500)), "");
    scope.Spawn("some", [&](Fiber& watching) { WatchReserve(watching, environment_, 1); });
    EXPECT_EQ(LinesOf(fiber, Seconds(3)), "disk.short ");
    bench_.disk.hook = [](const std::string&, const std::string&) {
      return absl::UnavailableError("no answer");
    };
    EXPECT_EQ(LinesOf(fiber, Seconds(3)), "");
  });
}

TEST_F(StoreSpaceTest, AFlushThatFindsTheDiskFullFailsNobody) {
  store_.on_flush = [&] { store_.is_full = store_.must_be_reopened = true; };
  EXPECT_TRUE(StartFlushIfThereIsSpace(store_).ok());
}

TEST_F(StoreSpaceTest, TheTrialWritesFourMebibytesAlsoOverOneThatACrashLeft) {
  store_.is_full = store_.must_be_reopened = true;
  bench_.disk.SetContents({{"shard-0/trial.tmp", "old"}});
  size_t synced = 0;
  bench_.disk.hook = [&](const std::string& operation, const std::string& path) {
    if (operation == "sync") synced = bench_.disk.names.at(path)->bytes.size();
    return absl::OkStatus();
  };
  RunInFiber([&](Fiber& fiber) {
    const MonoTime began = fiber.now();
    EXPECT_FALSE(AwaitSpaceForStore(fiber, bench_.environment, store_, "shard-0").ok());
    EXPECT_EQ(fiber.now() - began, Seconds(1));
  });
  EXPECT_EQ(synced, size_t{4} << 20);
}

}  // namespace
}  // namespace lockstep::replica
