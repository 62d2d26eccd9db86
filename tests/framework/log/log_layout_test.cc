// What the writer puts into which file, on both sides of each limit.
#include <gtest/gtest.h>

#include "framework/log/log_names.h"
#include "framework/log/log_scan.h"
#include "framework/wire/codec.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

class LogLayout : public testing::Test {
 protected:
  static constexpr uint64_t kFull = 32'768;
  static constexpr uint64_t kHalf = kFull / 2;

  LogLayout() { bench_.options.segment_bytes = kFull; }

  void StartEmpty() {
    bench_.Kill();
    bench_.disk.SetContents({});
    written_ = 0;
    CHECK_OK(bench_.Start());
  }
  // Writes a batch of one entry and no ballot. It takes exactly `bytes` in the first segment, whose
  // header counts with the first batch. Later segments add their head and repeat its ballots.
  void Write(uint64_t bytes) {
    if (++written_ == 1) bytes -= sizeof(SegmentHeader);
    std::vector<wire::GroupRecord> records(1);
    records[0].group = kA;
    records[0].entries = {Command(written_, 1, std::string(bytes, 'x'))};
    std::string body;
    wire::EncodeLogBatch(records, 1, &body);
    const uint64_t overhead = sizeof(BatchHeader) + body.size() - bytes;
    raft::Persist write;
    write.id = raft::WriteId(written_);
    write.entries = {Command(written_, 1, std::string(bytes - overhead, 'x'))};
    bench_.Append(kA, std::move(write));
    bench_.Pump();
  }
  SegmentExtent Newest() const { return bench_.log->segments().back(); }
  bool Exists(uint64_t sequence) const {
    return bench_.disk.names.contains(PathIn("wal", SegmentName(sequence)));
  }
  std::string& File(uint64_t sequence) {
    return bench_.disk.names.at(PathIn("wal", SegmentName(sequence)))->bytes;
  }
  uint64_t Zeros() { return File(1).size() - Newest().used_bytes; }
  // Its ballots_from, then each record's group and fields: compacted, entries, hard state.
  std::string LastBatch() {
    const LogIdentity identity{bench_.options.cluster, bench_.environment.node, ShardId(0)};
    const uint64_t sequence = Newest().sequence;
    const ScannedSegment segment = ScanSegment(identity, sequence, 0, File(sequence)).value();
    const wire::LogBatch batch = wire::DecodeLogBatch(segment.batches.back().body).value();
    std::string text = absl::StrCat("from ", batch.ballots_from, ":");
    for (const wire::GroupRecord& record : batch.records) {
      absl::StrAppend(&text, record.group == kA ? " A" : " B", record.compacted ? "c" : "",
                      record.entries.empty() ? "" : "e", record.hard_state ? "h" : "");
    }
    return text;
  }

  LogBench bench_;
  uint64_t written_ = 0;
};

TEST_F(LogLayout, ASegmentIsFilledToItsLastByte) {
  for (const uint64_t excess : {0U, 8U}) {
    StartEmpty();
    Write(kFull - 512);
    ASSERT_EQ(Newest().used_bytes, kFull - 512);
    Write(512 + excess);
    EXPECT_EQ(Newest().sequence, excess == 0 ? 1U : 2U);
  }
}

TEST_F(LogLayout, ASegmentTakesBatchesUntilItIsOlderThanTheLimit) {
  StartEmpty();
  Write(512);
  bench_.Sleep(bench_.options.kept_for_max);
  Write(512);
  EXPECT_EQ(Newest().sequence, 1U);
  bench_.Sleep(Nanoseconds(1));
  Write(512);
  EXPECT_EQ(Newest().sequence, 2U);
}

TEST_F(LogLayout, AGrowingFileIsLeftBetweenItsLimitAndHalfASegment) {
  bench_.options.growing_bytes_max = 1024;
  for (const uint64_t used : {uint64_t{1016}, uint64_t{1024}, kHalf - 8, kHalf}) {
    StartEmpty();
    Write(used);
    EXPECT_EQ(Exists(2), used >= 1024) << used;
    Write(512);
    EXPECT_EQ(Newest().sequence, used >= 1024 && used < kHalf ? 2U : 1U) << used;
  }
}

TEST_F(LogLayout, APreparedFileGetsNoZerosAheadAndNoSuccessorBeforeItIsHalfFull) {
  bench_.options.zeros_ahead_bytes_max = 8192;
  bench_.options.growing_bytes_max = 1024;
  StartEmpty();
  Write(1024);
  File(2).assign(kFull, 'y');
  while (Newest().used_bytes < kHalf) {
    EXPECT_FALSE(Exists(3));
    Write(1024);
    ASSERT_EQ(Newest().sequence, 2U);
    EXPECT_EQ(File(2)[Newest().used_bytes], 'y');
  }
  EXPECT_TRUE(Exists(3));
}

TEST_F(LogLayout, ZerosFollowASmallBatchThatMakesAFileOfAPageGrow) {
  bench_.options.zeros_ahead_bytes_max = 2048;
  const std::vector<std::pair<std::vector<uint64_t>, uint64_t>> cases = {
      {{4088, 512}, 0},
      {{4096, 512}, 2048},
      {{4096, 520}, 0},
      {{4096, 512, 1536, 512}, 0},
      {{4096, 512, 1544, 512}, 2048},
      {{kFull - 520, 512}, 8},
  };
  for (const auto& [batches, zeros] : cases) {
    StartEmpty();
    for (const uint64_t bytes : batches) Write(bytes);
    EXPECT_EQ(Zeros(), zeros) << Newest().used_bytes;
  }
}

TEST_F(LogLayout, ZerosThatFoundNoSpaceFollowTheNextBatch) {
  bench_.options.zeros_ahead_bytes_max = 2048;
  StartEmpty();
  Write(4096);
  bench_.disk.hook = [failures = 1](const std::string&, const std::string&) mutable {
    return failures-- > 0 ? absl::ResourceExhaustedError("full") : absl::OkStatus();
  };
  Write(512);
  EXPECT_EQ(Zeros(), 0U);
  Write(512);
  EXPECT_EQ(Zeros(), 2048U);
}

TEST_F(LogLayout, ABallotIsRepeatedForAPageAndOnceAtTheHeadOfASegment) {
  StartEmpty();
  Write(512);
  bench_.Append(kB, Entries(1, 1, 1, 1));
  bench_.Pump();
  EXPECT_EQ(LastBatch(), "from 1: Beh");
  for (const char* expected : {"from 1: Ae Bh", "from 1: Ae Bh", "from 3: Ae"}) {
    Write(4096);
    EXPECT_EQ(LastBatch(), expected);
  }
  bench_.Append(kB, Entries(2, 2, 2, 2));
  bench_.Pump();
  Write(kFull);
  EXPECT_EQ(LastBatch(), "from 1: Ach Bch Ae");
}

TEST_F(LogLayout, ALogThatIsWrittenAnewTakesNothingFromOlderFilesThatRemain) {
  bench_.Listen(kA);
  StartEmpty();
  Write(512);
  Write(512);
  File(1)[200] ^= 1;
  bench_.disk.hook = [](const std::string& operation, const std::string&) {
    return operation == "remove" ? absl::UnavailableError("I/O") : absl::OkStatus();
  };
  bench_.whole = [](GroupId) { return Entries(0, 1, 1, 0); };
  bench_.log->Compact(kA, Meta(1, 1));
  bench_.log->WriteAnew();
  bench_.Pump();
  bench_.log->RecordCompactions();
  bench_.Pump();
  EXPECT_EQ(LastBatch(), "from 1: Ah");
  EXPECT_EQ(bench_.log->stats().segments, 1U);
  ASSERT_TRUE(Exists(1));
  ASSERT_TRUE(bench_.Open().ok());
  EXPECT_TRUE(bench_.recovered[kA].entries.empty());
}

}  // namespace
}  // namespace lockstep::replica
