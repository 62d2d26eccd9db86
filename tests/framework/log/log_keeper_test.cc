#include "framework/log/log_keeper.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "framework/log/log_names.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

constexpr uint64_t kKeptSegmentBytes = 8192;

std::string PathOfSegment(uint64_t sequence) { return PathIn("wal", SegmentName(sequence)); }

LogOptions KeeperOptions() {
  LogOptions options;
  options.segment_bytes = kKeptSegmentBytes;
  options.prewrite_chunk_bytes = 1024;
  return options;
}

// A keeper and its disk, without a log.
struct Keeping final {
  // Runs the body beside the keeper's own fiber.
  void Beside(const std::function<void(Fiber&)>& body) {
    RunInFiber([&](Fiber& fiber) {
      fiber::Scope scope(fiber.scheduler());
      scope.Spawn("keeper", [this](Fiber& working) { keeper.Run(working); });
      body(fiber);
    });
  }
  // Has the segment prepared, and returns what a power loss would leave of it; empty if it is not.
  std::string PrepareAndTake(Fiber& fiber, uint64_t sequence) {
    keeper.Prepare(sequence);
    fiber.SleepFor(Seconds(5));
    if (!keeper.IsPrepared(sequence)) return "";
    CHECK_OK(keeper.Take(fiber, sequence).status());
    return disk.durable_names.at(PathOfSegment(sequence))->durable;
  }

  LogBench bench{KeeperOptions()};
  MemoryDisk& disk = bench.disk;
  SegmentKeeper keeper{bench.environment, bench.options};
};

TEST(SegmentKeeper, APreparedFileIsTakenAtOnceAndIsDurableWithItsNameAndSize) {
  Keeping it;
  it.Beside([&](Fiber& fiber) {
    it.keeper.Prepare(5);
    it.keeper.Prepare(5);
    fiber.SleepFor(Seconds(1));
    ASSERT_TRUE(it.keeper.IsPrepared(5));
    const size_t before = it.disk.operations.size();
    const absl::StatusOr<SegmentFile> taken = it.keeper.Take(fiber, 5);
    ASSERT_TRUE(taken.ok()) << taken.status();
    EXPECT_EQ(it.disk.operations.size(), before);
    EXPECT_FALSE(taken->grows);
    EXPECT_FALSE(it.keeper.IsPrepared(5));
  });
  it.disk.LosePower();
  const std::map<std::string, std::string> expected{
      {PathOfSegment(5), std::string(kKeptSegmentBytes, '\0')}};
  EXPECT_EQ(it.disk.Contents(), expected);
}

TEST(SegmentKeeper, AFileThatWasNotPreparedIsMadeOnTheSpotWhateverHasItsName) {
  Keeping it;
  it.disk.SetContents({{PathOfSegment(5), "left over"}});
  RunInFiber([&](Fiber& fiber) {
    for (const uint64_t sequence : {5U, 6U}) {
      const absl::StatusOr<SegmentFile> taken = it.keeper.Take(fiber, sequence);
      ASSERT_TRUE(taken.ok()) << taken.status();
      EXPECT_TRUE(taken->grows);
      EXPECT_EQ(*taken->file->Size(fiber), 0u);
      EXPECT_TRUE(it.disk.durable_names.contains(PathOfSegment(sequence)));
    }
  });
}

TEST(SegmentKeeper, AFileThatIsBeingNamedIsWaitedFor) {
  for (const bool fails : {false, true}) {
    Keeping it;
    fiber::Event naming;
    int failures = fails ? 1 : 0;
    it.disk.hook = [&](const std::string& operation, const std::string&) {
      if (operation == "rename") naming.Set();
      return operation == "sync directory" && failures-- > 0 ? absl::UnavailableError("I/O")
                                                             : absl::OkStatus();
    };
    it.Beside([&](Fiber& fiber) {
      it.keeper.Prepare(5);
      naming.Wait(fiber);
      EXPECT_FALSE(it.keeper.IsPrepared(5));
      const absl::StatusOr<SegmentFile> taken = it.keeper.Take(fiber, 5);
      ASSERT_TRUE(taken.ok()) << taken.status();
      EXPECT_EQ(taken->grows, fails) << "a name that may be lost is given anew";
      EXPECT_TRUE(it.disk.durable_names.contains(PathOfSegment(5)));
    });
  }
}

// Drops the segments 1 to `count` at once, which may wait a second to be recycled.
void DropMany(Fiber& fiber, Keeping& it, uint64_t count) {
  it.bench.options.recycling_wait = Seconds(1);
  std::map<std::string, std::string> files;
  for (uint64_t i = 1; i <= count + 1; ++i) {
    files[PathOfSegment(i)] = std::string(kKeptSegmentBytes, 'x');
  }
  it.disk.SetContents(files);
  for (uint64_t i = 1; i <= count; ++i) it.keeper.Drop(i);
  fiber.SleepFor(Milliseconds(100));
}

TEST(SegmentKeeper, TheSpareOfAnEarlierProcessGetsItsFirstPageWrittenAgain) {
  Keeping it;
  it.disk.SetContents({{PathIn("wal", kSpareName), std::string(kKeptSegmentBytes, 'x')}});
  it.Beside([&](Fiber& fiber) { EXPECT_EQ(it.PrepareAndTake(fiber, 5).find('x'), 4096U); });
}

TEST(SegmentKeeper, AShortAgeLimitShortensTheWaitForRecycling) {
  Keeping it;
  it.bench.options.kept_for_max = Milliseconds(1600);
  it.Beside([&](Fiber& fiber) {
    DropMany(fiber, it, 3);
    EXPECT_TRUE(it.disk.Contents().contains(PathOfSegment(3)));
    fiber.SleepFor(Milliseconds(150));
    EXPECT_FALSE(it.disk.Contents().contains(PathOfSegment(3)));
  });
}

TEST(SegmentKeeper, SegmentsThatAreDroppedTogetherAreRecycledInTurn) {
  Keeping it;
  it.Beside([&](Fiber& fiber) {
    DropMany(fiber, it, 4);
    for (uint64_t sequence = 6; sequence < 10; ++sequence) {
      it.keeper.Prepare(sequence);
      fiber.SleepFor(Milliseconds(100));
      CHECK_OK(it.keeper.Take(fiber, sequence).status());
      EXPECT_TRUE(it.disk.Contents().at(PathOfSegment(sequence)).ends_with('x')) << sequence;
    }
  });
  EXPECT_EQ(it.keeper.recycled(), 4u);
}

TEST(SegmentKeeper, OnlyThreeDroppedSegmentsWaitAndNotForLong) {
  Keeping it;
  it.Beside([&](Fiber& fiber) {
    DropMany(fiber, it, 6);
    EXPECT_FALSE(it.disk.durable_names.contains(PathOfSegment(3)));
    EXPECT_TRUE(it.disk.durable_names.contains(PathOfSegment(4)));
    fiber.SleepFor(Seconds(1));
    EXPECT_FALSE(it.disk.durable_names.contains(PathOfSegment(6)));
    EXPECT_TRUE(it.disk.durable_names.contains(PathOfSegment(7)));
  });
}

TEST(SegmentKeeper, ADiscardedSegmentDoesNotWaitBehindDroppedOnes) {
  Keeping it;
  it.Beside([&](Fiber& fiber) {
    DropMany(fiber, it, 2);
    it.keeper.Discard(3);
    fiber.SleepFor(Milliseconds(100));
    EXPECT_FALSE(it.disk.durable_names.contains(PathOfSegment(3)));
  });
}

TEST(SegmentKeeper, DroppedSegmentsDisappearOldestFirstWhicheverStepFails) {
  for (size_t failing = 0;; ++failing) {
    Keeping it;
    it.disk.SetContents({{PathOfSegment(1), "a"},
                         {PathOfSegment(2), "b"},
                         {PathOfSegment(3), "c"},
                         {PathOfSegment(4), "d"}});
    it.disk.hook = [&](const std::string&, const std::string& path) {
      for (const uint64_t touched : {2U, 3U, 4U}) {
        if (!absl::StrContains(path, SegmentName(touched))) continue;
        EXPECT_FALSE(it.disk.durable_names.contains(PathOfSegment(touched - 1)))
            << "a power loss now could leave a gap; failed: " << failing;
      }
      return it.disk.operations.size() == failing ? absl::UnavailableError("I/O")
                                                  : absl::OkStatus();
    };
    it.Beside([&](Fiber& fiber) {
      for (const uint64_t sequence : {1U, 2U, 3U}) it.keeper.Drop(sequence);
      fiber.SleepFor(Seconds(10));
    });
    for (const uint64_t sequence : {1U, 2U, 3U}) {
      EXPECT_FALSE(it.disk.durable_names.contains(PathOfSegment(sequence))) << failing;
    }
    EXPECT_TRUE(it.disk.durable_names.contains(PathOfSegment(4))) << failing;
    if (failing > it.disk.operations.size()) break;
  }
}

TEST(SegmentKeeper, ADroppedFileIsUsedAgainWithoutItsHeaderAndADiscardedOneIsNot) {
  Keeping it;
  it.disk.SetContents({{PathOfSegment(1), std::string(kKeptSegmentBytes, 'x')},
                       {PathOfSegment(2), std::string(kKeptSegmentBytes, 'y')}});
  it.Beside([&](Fiber& fiber) {
    it.keeper.Discard(1);
    it.keeper.Drop(2);
    it.keeper.Prepare(3);
    fiber.SleepFor(Seconds(1));
    EXPECT_TRUE(it.keeper.IsPrepared(3));
    EXPECT_EQ(it.keeper.recycled(), 1u);
  });
  it.disk.LosePower();
  const std::string found = it.disk.Contents()[PathOfSegment(3)];
  ASSERT_EQ(found.size(), kKeptSegmentBytes);
  EXPECT_EQ(found.front(), '\0');
  EXPECT_EQ(found.back(), 'y');
}

TEST(SegmentKeeper, AFileWhoseDataSyncFailedIsNotWrittenToAnyMore) {
  Keeping it;
  int failures = 1;
  it.disk.hook = [&](const std::string& operation, const std::string&) {
    return operation == "sync" && failures-- > 0 ? absl::ResourceExhaustedError("full")
                                                 : absl::OkStatus();
  };
  it.Beside([&](Fiber& fiber) {
    it.keeper.Prepare(5);
    fiber.SleepFor(Seconds(2));
    it.keeper.Prepare(5);  // as the log does with each batch
    fiber.SleepFor(Seconds(2));
    ASSERT_TRUE(it.keeper.IsPrepared(5));
    const absl::StatusOr<SegmentFile> taken = it.keeper.Take(fiber, 5);
    ASSERT_TRUE(taken.ok()) << taken.status();
    ASSERT_TRUE(taken->file->WriteAndSync(fiber, 0, "kept").ok());
  });
  it.disk.LosePower();
  EXPECT_EQ(it.disk.Contents()[PathOfSegment(5)].substr(0, 4), "kept");
}

TEST(SegmentKeeper, WhileNothingCanBePreparedTakeDoesWithout) {
  Keeping it;
  it.disk.hook = [](const std::string&, const std::string& path) {
    return absl::StrContains(path, kSpareName) ? absl::UnavailableError("I/O") : absl::OkStatus();
  };
  it.Beside([&](Fiber& fiber) {
    it.keeper.Prepare(5);
    fiber.SleepFor(Seconds(2));
    const absl::StatusOr<SegmentFile> taken = it.keeper.Take(fiber, 5);
    ASSERT_TRUE(taken.ok()) << taken.status();
    EXPECT_TRUE(taken->grows);
    it.disk.hook = nullptr;
    it.keeper.Prepare(6);
    fiber.SleepFor(Seconds(2));
    EXPECT_TRUE(it.keeper.IsPrepared(6));
  });
}

TEST(SegmentKeeper, TakeReturnsTheErrorOfWhicheverStepFails) {
  for (const bool is_left_over : {false, true}) {
    for (size_t failing = 1;; ++failing) {
      Keeping it;
      if (is_left_over) it.disk.SetContents({{PathOfSegment(5), "left over"}});
      it.disk.hook = [&](const std::string&, const std::string&) {
        return it.disk.operations.size() == failing ? absl::ResourceExhaustedError("full")
                                                    : absl::OkStatus();
      };
      absl::Status taken;
      RunInFiber([&](Fiber& fiber) { taken = it.keeper.Take(fiber, 5).status(); });
      if (failing > it.disk.operations.size()) break;
      EXPECT_TRUE(absl::IsResourceExhausted(taken)) << "the log waits only for this error";
      EXPECT_EQ(it.disk.operations.size(), failing);
    }
  }
}

TEST(SegmentKeeper, PreparesAndRecyclesAgainWhicheverStepsFail) {
  const std::string spare = PathIn("wal", kSpareName);
  for (const size_t in_a_row : {1U, 2U}) {
    bool has_failed = true;
    for (size_t failing = 1; has_failed; ++failing) {
      SCOPED_TRACE(absl::StrCat(in_a_row, " from step ", failing));
      Keeping it;
      it.disk.SetContents(
          {{PathOfSegment(1), "a"}, {PathOfSegment(2), std::string(kKeptSegmentBytes, 'b')}});
      it.disk.hook = [&](const std::string&, const std::string&) {
        const size_t step = it.disk.operations.size();
        return step >= failing && step < failing + in_a_row ? absl::UnavailableError("I/O")
                                                            : absl::OkStatus();
      };
      it.Beside([&](Fiber& fiber) {
        it.keeper.Drop(1);
        it.keeper.Prepare(5);
        fiber.SleepFor(Seconds(5));
        has_failed = failing <= it.disk.operations.size();
        it.disk.hook = nullptr;
        // A spare that could not be removed costs the next recycled file one more attempt.
        if (in_a_row == 2 && failing == 1) {
          it.keeper.Prepare(5);
          fiber.SleepFor(Seconds(5));
        }
        EXPECT_EQ(it.PrepareAndTake(fiber, 5).size(), kKeptSegmentBytes);
        it.keeper.Drop(2);
        EXPECT_TRUE(it.PrepareAndTake(fiber, 6).ends_with('b'));
        EXPECT_FALSE(it.disk.names.contains(spare));
      });
    }
  }
}

TEST(SegmentKeeper, OnAFullDiskItGivesItsRoomBackAndWaitsToBeAskedAgain) {
  Keeping it;
  it.disk.hook = [failures = 1](const std::string& operation, const std::string&) mutable {
    return operation == "sync" && failures-- > 0 ? absl::ResourceExhaustedError("full")
                                                 : absl::OkStatus();
  };
  it.Beside([&](Fiber& fiber) { EXPECT_TRUE(it.PrepareAndTake(fiber, 5).empty()); });
  EXPECT_TRUE(it.disk.names.empty());
}

TEST(SegmentKeeper, PausesLongerForABrokenDiskThanForAFullOne) {
  for (const bool is_full : {true, false}) {
    Keeping it;
    std::vector<MonoTime> attempts;
    it.Beside([&](Fiber& fiber) {
      it.disk.hook = [&](const std::string& operation, const std::string&) {
        if (operation != "create") return absl::OkStatus();
        attempts.push_back(fiber.now());
        return is_full ? absl::ResourceExhaustedError("full") : absl::UnavailableError("I/O");
      };
      while (attempts.size() < 2) {
        it.keeper.Prepare(5);
        fiber.SleepFor(Milliseconds(30));
      }
    });
    EXPECT_EQ(attempts[1] - attempts[0], is_full ? it.bench.options.no_space_pause : Seconds(1));
  }
}

TEST(SegmentKeeper, SyncsTheZerosOfALargeSegmentInSteps) {
  constexpr size_t kStep = size_t{1} << 20;
  LogOptions options;
  options.segment_bytes = 3 * kStep;
  Keeping it{.bench = LogBench(options)};
  std::vector<size_t> synced;
  it.disk.hook = [&](const std::string& operation, const std::string& path) {
    if (operation == "sync") synced.push_back(it.disk.Contents()[path].size());
    return absl::OkStatus();
  };
  it.Beside([&](Fiber& fiber) { it.PrepareAndTake(fiber, 5); });
  EXPECT_EQ(synced, (std::vector<size_t>{kStep, 2 * kStep, 3 * kStep}));
}

TEST(SegmentKeeper, WritesOneChunkForEachPauseAndPreparesAFileOnce) {
  Keeping it;
  const LogOptions& options = it.bench.options;
  it.Beside([&](Fiber& fiber) {
    const MonoTime start = fiber.now();
    it.keeper.Prepare(5);
    fiber.SleepFor(Nanoseconds(1));
    for (size_t chunks = 1; !it.keeper.IsPrepared(5); ++chunks) {
      ASSERT_EQ(it.disk.Contents()[PathIn("wal", kSpareName)].size(),
                chunks * options.prewrite_chunk_bytes);
      fiber.SleepFor(options.prewrite_pause);
    }
    EXPECT_GE(fiber.now() - start, 8 * options.prewrite_pause);
    it.disk.operations.clear();
    EXPECT_EQ(it.PrepareAndTake(fiber, 5).size(), kKeptSegmentBytes);
    EXPECT_TRUE(it.disk.operations.empty());
  });
}

TEST(SegmentKeeper, FinishesTheSpareOfAnEarlierProcess) {
  Keeping it;
  it.disk.SetContents({{PathIn("wal", kSpareName), std::string(1024, '\0')}});
  it.Beside(
      [&](Fiber& fiber) { EXPECT_EQ(it.PrepareAndTake(fiber, 5).size(), kKeptSegmentBytes); });
}

TEST(SegmentKeeper, RecyclesOnlyTheFirstDroppedFileThatExists) {
  Keeping it;
  it.disk.SetContents({{PathOfSegment(2), std::string(kKeptSegmentBytes, 'b')},
                       {PathOfSegment(3), std::string(kKeptSegmentBytes, 'c')}});
  it.Beside([&](Fiber& fiber) {
    for (const uint64_t sequence : {1U, 2U, 3U}) it.keeper.Drop(sequence);
    EXPECT_TRUE(it.PrepareAndTake(fiber, 5).ends_with('b'));
  });
  EXPECT_EQ(it.keeper.recycled(), 1U);
}

}  // namespace
}  // namespace lockstep::replica
