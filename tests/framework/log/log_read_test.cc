#include "framework/log/log_read.h"

#include <gtest/gtest.h>

#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/memory_disk.h"

namespace lockstep::replica {
namespace {

absl::StatusOr<SegmentBytes> ReadWholeFile(MemoryDisk& disk) {
  absl::StatusOr<SegmentBytes> read;
  RunInFiber([&](Fiber& fiber) { read = ReadSegmentFile(fiber, disk, "file"); });
  return read;
}

TEST(LogRead, GivesAsManyBytesAsTheFileHasAndNoMore) {
  for (const size_t size : {0U, 1U, 63U, 64U, 65U}) {
    const std::string bytes(size, 'x');
    MemoryDisk disk;
    disk.SetContents({{"file", bytes}});
    EXPECT_EQ(ReadWholeFile(disk).value().bytes, bytes);
    RunInFiber([&](Fiber& fiber) {
      EXPECT_TRUE(ReadSegmentStart(fiber, disk, "file", size).value() == bytes);
      EXPECT_FALSE(ReadSegmentStart(fiber, disk, "file", size + 1).value().has_value());
    });
  }
}

TEST(LogRead, LosesOnlyTheSectorThatCannotBeRead) {
  for (const uint64_t sector : {0U, 65'024U, 65'536U, 131'072U}) {
    std::string bytes(131'584, 'x');
    MemoryDisk disk;
    disk.SetContents({{"file", bytes}});
    disk.unreadable = {"file", sector};
    const SegmentBytes read = ReadWholeFile(disk).value();
    bytes.replace(sector, kUnreadableBytes, kUnreadableBytes, '\0');
    EXPECT_TRUE(read == (SegmentBytes{bytes, {sector}})) << sector;
    EXPECT_FALSE(read.UnreadableWithin(0, sector));
    EXPECT_TRUE(read.UnreadableWithin(0, sector + 1));
    EXPECT_TRUE(read.UnreadableWithin(sector + kUnreadableBytes - 1, bytes.size()));
    EXPECT_FALSE(read.UnreadableWithin(sector + kUnreadableBytes, bytes.size()));
  }
}

TEST(LogRead, ZerosStandForSectorsThatAreReadInPartOrNotAtAll) {
  for (const absl::Status& fate : {absl::OkStatus(), absl::DataLossError("EIO")}) {
    MemoryDisk disk;
    disk.SetContents({{"file", std::string(1024, 'x')}});
    disk.hook = [&](const std::string& operation, const std::string& path) {
      if (operation != "read") return absl::OkStatus();
      disk.names[path]->bytes.resize(100);
      return fate;
    };
    EXPECT_TRUE(ReadWholeFile(disk).value() == (SegmentBytes{std::string(1024, '\0'), {0, 512}}));
  }
}

TEST(LogRead, GivesUpOnAMediumThatNeverReturnsTheSameBytes) {
  MemoryDisk disk;
  disk.SetContents({{"file", "a"}});
  disk.hook = [&](const std::string&, const std::string& path) {
    ++disk.names[path]->bytes[0];
    return absl::OkStatus();
  };
  EXPECT_TRUE(absl::IsUnavailable(ReadWholeFile(disk).status()));
}

}  // namespace
}  // namespace lockstep::replica
