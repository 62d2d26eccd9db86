#include "framework/node/storage/scrubber.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/log/log_names.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

// Has the files "one" and "two", of 100 bytes each, and writes down when they are read.
class StoreOfTwoFiles final : public machine::OrderedStore {
 public:
  std::unique_ptr<machine::GroupStore> Group(GroupId) override { return nullptr; }
  absl::Status StartFlush() override { return health(); }
  absl::Status Flush(Fiber&) override { return health(); }
  absl::Status StartCompaction() override { return health(); }
  absl::Status ReadAgain(Fiber&) override { return health(); }
  uint64_t DiskBytes() const override { return 200; }
  absl::Status health() const override { return absl::OkStatus(); }
  absl::StatusOr<uint64_t> VerifyNextFile(Fiber& fiber, std::string* after) override {
    if (*after == "two") {
      after->clear();
      return uint64_t{0};
    }
    *after = after->empty() ? "one" : "two";
    reads.emplace_back(*after, fiber.now());
    if (*after == damaged) return absl::DataLossError("rot");
    return uint64_t{100};
  }

  std::string damaged;
  std::vector<std::pair<std::string, MonoTime>> reads;
};

// A log of several segments whose group knows what it wrote, a store, and a small file.
class ScrubberTest : public testing::Test {
 protected:
  static constexpr GroupId kWriter{1};
  static constexpr uint64_t kWrites = 20;

  ScrubberTest() {
    bench_.Listen(kWriter);
    CHECK_OK(bench_.Start());
    for (uint64_t i = 1; i <= kWrites; ++i) {
      bench_.Append(kWriter, Entries(i, 1, i, i));
      bench_.Pump();
    }
    bench_.whole = [](GroupId) { return Entries(kWrites, 1, 1, kWrites); };
    bench_.InFiber([this](Fiber& fiber) { CHECK_OK(file_.Write(fiber, "some words")); });
  }

  static LogOptions SmallOnes() {
    LogOptions options;
    options.segment_bytes = 1024;
    return options;
  }
  Scrubber Make(const ScrubOptions& options = {}) {
    return {bench_.environment, *bench_.log, "wal", {ClusterId(7), NodeId(3), ShardId(0)}, store_,
            {&file_},           options};
  }
  // How it ended; nothing: it goes on.
  std::optional<absl::Status> RunFor(Scrubber& scrubber, Duration length) {
    std::optional<absl::Status> ended;
    bench_.InFiber([&](Fiber& fiber) {
      fiber::Scope scope(fiber.scheduler());
      scope.Spawn("scrub", [&](Fiber& reading) { ended = scrubber.Run(reading); });
      fiber.SleepFor(length);
    });
    return ended;
  }
  uint64_t LogBytes() const {
    uint64_t sum = 0;
    for (const SegmentExtent& segment : bench_.log->segments()) sum += segment.used_bytes;
    return sum;
  }
  void Damage(const std::string& path, size_t offset) {
    MemoryInode& file = *bench_.disk.names.at(path);
    file.bytes.at(offset) = static_cast<char>(file.bytes.at(offset) ^ 4);
  }

  LogBench bench_{SmallOnes()};
  TwinFile file_{bench_.disk, "shard/NAME"};
  StoreOfTwoFiles store_;
};

TEST_F(ScrubberTest, ReadsEverythingOncePerIntervalAndNoFasterThanItMay) {
  const uint64_t log_bytes = LogBytes();
  const MonoTime start = bench_.environment.scheduler.now();
  Scrubber scrubber = Make({.bytes_per_second = 100, .interval = Seconds(600)});
  EXPECT_FALSE(RunFor(scrubber, Seconds(1'100)).has_value());
  EXPECT_EQ(scrubber.stats().passes, 2u);
  EXPECT_EQ(scrubber.stats().bytes, 2 * (log_bytes + 200));
  ASSERT_EQ(store_.reads.size(), 4u);
  EXPECT_EQ(store_.reads[1].first, "two");
  EXPECT_GE(store_.reads[1].second - start, Seconds(static_cast<int64_t>(log_bytes / 100)));
  EXPECT_EQ(store_.reads[2].second - store_.reads[0].second, Seconds(600))
      << "from beginning to beginning";
}

TEST_F(ScrubberTest, ADamagedLogIsWrittenAnewFromMemory) {
  ASSERT_GE(bench_.log->segments().size(), 3u);
  Damage(PathIn("wal", SegmentName(bench_.log->segments()[1].sequence)), 300);
  Scrubber scrubber = Make();
  EXPECT_FALSE(RunFor(scrubber, Seconds(700)).has_value());
  EXPECT_EQ(scrubber.stats().passes, 2u);
  EXPECT_EQ(scrubber.stats().log_damages, 1u) << "the second pass found none";
  EXPECT_EQ(bench_.log->stats().rewrites, 1u);
}

TEST_F(ScrubberTest, ALogThatTheDeviceDoesNotGiveJustNowIsNotDamaged) {
  bench_.disk.hook = [](const std::string& operation, const std::string& path) {
    return operation == "read" && path.starts_with("wal/") ? absl::UnavailableError("no answer")
                                                           : absl::OkStatus();
  };
  Scrubber scrubber = Make();
  EXPECT_FALSE(RunFor(scrubber, Seconds(10)).has_value());
  EXPECT_EQ(scrubber.stats().passes, 1u);
  EXPECT_EQ(scrubber.stats().log_damages, 0u);
  EXPECT_EQ(bench_.log->stats().rewrites, 0u);
}

TEST_F(ScrubberTest, ADamagedSmallFileIsWrittenAgain) {
  const auto whole = bench_.disk.Contents();
  Damage("shard/NAME", 3);
  Scrubber scrubber = Make();
  EXPECT_FALSE(RunFor(scrubber, Seconds(700)).has_value());
  EXPECT_EQ(scrubber.stats().file_damages, 1u);
  EXPECT_EQ(bench_.disk.Contents(), whole);
}

TEST_F(ScrubberTest, ADamagedStoreEndsItWithTheCause) {
  store_.damaged = "two";
  Scrubber scrubber = Make();
  const std::optional<absl::Status> ended = RunFor(scrubber, Seconds(10));
  ASSERT_TRUE(ended.has_value());
  EXPECT_EQ(*ended, absl::DataLossError("rot"));
  EXPECT_EQ(scrubber.stats().store_damages, 1u);
}

TEST_F(ScrubberTest, WhoMayReadNoBytesReadsNothingAndGoesOn) {
  const size_t before = bench_.disk.operations.size();
  Scrubber scrubber = Make({.bytes_per_second = 0});
  EXPECT_FALSE(RunFor(scrubber, Seconds(3'600)).has_value());
  EXPECT_EQ(bench_.disk.operations.size(), before);
  EXPECT_TRUE(store_.reads.empty());
}

}  // namespace
}  // namespace lockstep::replica
