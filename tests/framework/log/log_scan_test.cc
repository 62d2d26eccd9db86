#include "framework/log/log_scan.h"

#include <gtest/gtest.h>

#include <string>

namespace lockstep::replica {
namespace {

// Each scan gets a view of a longer string, so one that reads past its end finds intact bytes and
// reports too much.
class LogScan : public testing::Test {
 protected:
  static constexpr LogIdentity kOwner{ClusterId(7), NodeId(3), ShardId(0)};
  static constexpr uint64_t kSequence = 5;
  static constexpr size_t kBatchBegins = sizeof(SegmentHeader);
  static constexpr size_t kBodyBegins = kBatchBegins + sizeof(BatchHeader);

  // A segment with batch 9, whose checksums are right.
  static std::string WithBatch(std::string_view body = "12345678", uint32_t magic = kBatchMagic) {
    const SegmentHeader header = MakeSegmentHeader(kOwner, kSequence, 9, 0);
    const uint64_t seed = PlaceSeed(kOwner, kSequence, kBatchBegins);
    BatchHeader batch = MakeBatchHeader(seed, 9, body);
    batch.magic = magic;
    batch.checksum = HeaderChecksum(batch, seed);
    std::string bytes(reinterpret_cast<const char*>(&header), sizeof(header));
    return bytes.append(reinterpret_cast<const char*>(&batch), sizeof(batch)).append(body);
  }
};

TEST_F(LogScan, APartCountsFromItsLastByteOn) {
  const std::string bytes = WithBatch();
  for (size_t size = 0; size <= bytes.size(); ++size) {
    const SegmentParts parts = ScanParts(kOwner, kSequence, {bytes.data(), size}).value();
    EXPECT_EQ(parts.header.has_value(), size >= kBatchBegins) << size;
    EXPECT_EQ(!parts.damaged.empty(), size >= kBodyBegins && size < bytes.size()) << size;
    const ScannedSegment segment = ScanSegment(kOwner, kSequence, 9, {bytes.data(), size}).value();
    EXPECT_EQ(!segment.batches.empty(), size == bytes.size()) << size;
  }
}

TEST_F(LogScan, AnEmptyBatchNeedsItsWholeHeader) {
  const std::string bytes = WithBatch("");
  for (const size_t size : {kBodyBegins - 1, kBodyBegins}) {
    const ScannedSegment segment = ScanSegment(kOwner, kSequence, 9, {bytes.data(), size}).value();
    EXPECT_EQ(!segment.batches.empty(), size == kBodyBegins);
  }
}

TEST_F(LogScan, TheHeaderOfABatchIsEvidenceBehindAGarbledStart) {
  std::string bytes = WithBatch();
  bytes[20] ^= 1;
  for (size_t size = 0; size <= bytes.size(); ++size) {
    const ScannedSegment segment = ScanSegment(kOwner, kSequence, 8, {bytes.data(), size}).value();
    EXPECT_EQ(segment.garbled, size >= kBatchBegins) << size;
    EXPECT_EQ(segment.holds_batches, size >= kBodyBegins) << size;
    EXPECT_EQ(segment.later.has_value(), size >= kBodyBegins) << size;
  }
}

TEST_F(LogScan, TheFileOfAnotherSegmentHoldsNothing) {
  const std::string bytes = WithBatch();
  const ScannedSegment recycled = ScanSegment(kOwner, kSequence + 1, 1, bytes).value();
  EXPECT_FALSE(recycled.begun || recycled.garbled || recycled.holds_batches);
  const SegmentParts misplaced = ScanParts(kOwner, kSequence - 1, bytes).value();
  EXPECT_FALSE(misplaced.header.has_value());
  EXPECT_TRUE(misplaced.batches.empty());
}

TEST_F(LogScan, ChecksumsDoNotExcuseAWrongMagicOrAlignment) {
  for (const std::string& bytes : {WithBatch("1234567"), WithBatch("12345678", kBatchMagic + 1)}) {
    EXPECT_TRUE(ScanSegment(kOwner, kSequence, 9, bytes).value().batches.empty());
  }
}

}  // namespace
}  // namespace lockstep::replica
