// Every byte of a small log, cut and flipped.
#include <gtest/gtest.h>

#include "framework/log/log_format.h"
#include "framework/log/log_scan.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

using Files = std::map<std::string, std::string>;

// A log, and what it held after each of its acknowledged batches.
struct History final {
  Files files;
  std::vector<std::string> states;  // states[0]: nothing acknowledged
  // The newest file that was begun, and where the batches are in it.
  std::vector<ScannedBatch> newest_batches;
  std::string newest_bytes;
  std::string newest;

  size_t batches() const { return states.size() - 1; }
  // The batches that are left if the newest file ends at `bytes`.
  size_t BatchesWithin(size_t bytes) const {
    size_t lost = 0;
    for (const ScannedBatch& b : newest_batches) {
      if (b.offset + sizeof(BatchHeader) + b.body.size() > bytes) ++lost;
    }
    return batches() - lost;
  }
};

// Recovers from `files` alone.
absl::StatusOr<std::string> StateOf(const Files& files) {
  LogBench bench;
  bench.disk.SetContents(files);
  const absl::Status status = bench.Open();
  if (!status.ok()) return status;
  return TextOf(bench.recovered);
}

History Record(LogBench& bench, const std::vector<std::function<void()>>& steps) {
  History history;
  CHECK_OK(bench.Start());
  history.states.push_back(TextOf(bench.recovered));
  for (const auto& step : steps) {
    step();
    bench.Pump();
    const absl::StatusOr<std::string> state = StateOf(bench.disk.Contents());
    CHECK_OK(state.status());
    history.states.push_back(*state);
  }
  bench.LosePower();
  history.files = bench.disk.Contents();
  const LogIdentity identity{ClusterId(7), NodeId(3), ShardId(0)};
  uint64_t sequence = 0;
  for (const auto& [name, bytes] : Files(history.files)) {
    const auto scan = ScanSegment(identity, ++sequence, 0, bytes);
    CHECK_OK(scan.status());
    if (!scan->begun) {
      // Prepared for later, which is done after the one before it was begun: as it were when that
      // one could be torn anywhere.
      history.files.erase(name);
      break;
    }
    history.newest = name;
    history.newest_bytes = bytes;
    history.newest_batches = scan->batches;
  }
  return history;
}

// Two groups; one segment, or several with `segment_bytes`.
History SmallHistory(uint64_t segment_bytes) {
  LogOptions options;
  options.segment_bytes = segment_bytes;
  LogBench bench(options);
  const GroupId a(1);
  const GroupId b(2);
  return Record(bench, {[&] { bench.Append(a, Entries(1, 1, 1, 2)); },
                        [&] {
                          bench.Append(a, Entries(2, 1, 3, 3));
                          bench.Append(b, Entries(1, 4, 1, 1));
                        },
                        [&] { bench.Append(a, Entries(3, 2, 3, 3)); },
                        [&] {
                          bench.log->Compact(a, Meta(1, 1));
                          bench.Append(b, Entries(2, 5, 2, 3));
                        }});
}

class LogDamageAnywhere : public testing::TestWithParam<uint64_t> {};
INSTANTIATE_TEST_SUITE_P(SegmentBytes, LogDamageAnywhere, testing::Values(1 << 20, 720));

TEST_P(LogDamageAnywhere, CutAnywhereItKeepsEveryWholeBatchBeforeTheCut) {
  const History history = SmallHistory(GetParam());
  for (size_t n = 0; n <= history.newest_bytes.size(); ++n) {
    Files files = history.files;
    files[history.newest].resize(n);
    const auto state = StateOf(files);
    ASSERT_TRUE(state.ok()) << n << " " << state.status();
    ASSERT_EQ(*state, history.states[history.BatchesWithin(n)]) << n;
  }
}

TEST_P(LogDamageAnywhere, GarbledAnywhereItIsRefusedOrLosesNoMoreThanTheVeryLastBatch) {
  const History history = SmallHistory(GetParam());
  size_t refused = 0;
  size_t cut = 0;
  for (const auto& [name, bytes] : history.files) {
    for (size_t i = 0; i < bytes.size(); ++i) {
      Files files = history.files;
      files[name][i] = static_cast<char>(bytes[i] ^ (3 << (i % 7)));
      const auto state = StateOf(files);
      if (!state.ok()) {
        ASSERT_TRUE(absl::IsDataLoss(state.status())) << name << " " << i << state.status();
        ++refused;
        continue;
      }
      const bool all = *state == history.states.back();
      ASSERT_TRUE(all || *state == history.states[history.batches() - 1]) << name << " " << i;
      const bool in_last = name == history.newest && (i >= history.newest_batches.back().offset ||
                                                      history.newest_batches.size() == 1);
      ASSERT_TRUE(all || in_last) << name << " " << i;
      if (!all) ++cut;
    }
  }
  EXPECT_GT(refused, 500u);
  EXPECT_GT(cut, 100u);
}

TEST_P(LogDamageAnywhere, OneFlippedBitInTheLastBatchIsCorrectedOnDisk) {
  const History history = SmallHistory(GetParam());
  const ScannedBatch& last = history.newest_batches.back();
  const size_t end = last.offset + sizeof(BatchHeader) + last.body.size();
  for (size_t i = last.offset; i < end; ++i) {
    Files files = history.files;
    files[history.newest][i] = static_cast<char>(history.newest_bytes[i] ^ (1 << (i % 8)));
    LogBench bench;
    bench.disk.SetContents(files);
    ASSERT_TRUE(bench.Open().ok()) << i;
    ASSERT_EQ(TextOf(bench.recovered), history.states.back()) << i;
    ASSERT_EQ(bench.disk.Contents()[history.newest], history.newest_bytes.substr(0, end)) << i;
  }
}

TEST_P(LogDamageAnywhere, EveryMissingOlderFileIsNoticed) {
  const History history = SmallHistory(GetParam());
  for (const auto& [name, bytes] : history.files) {
    if (name == history.newest) continue;
    Files files = history.files;
    files.erase(name);
    EXPECT_TRUE(absl::IsDataLoss(StateOf(files).status())) << name;
  }
}

TEST_P(LogDamageAnywhere, AReadThatWentToAWrongPlaceOnceLosesNothing) {
  const History history = SmallHistory(GetParam());
  for (uint64_t read = 1;; ++read) {
    LogBench bench;
    bench.disk.SetContents(history.files);
    bench.disk.reads_until_misread = read;
    ASSERT_TRUE(bench.Open().ok()) << read;
    if (bench.disk.reads_until_misread > 0) {
      EXPECT_GT(read, 2u) << "no read was misdirected";
      break;
    }
    EXPECT_EQ(TextOf(bench.recovered), history.states.back()) << read;
    ASSERT_TRUE(bench.Open().ok());
    EXPECT_EQ(TextOf(bench.recovered), history.states.back()) << "after a clean start, " << read;
  }
}

TEST_P(LogDamageAnywhere, WhatWasCutNeverComesBack) {
  const History history = SmallHistory(GetParam());
  for (size_t n = 0; n <= history.newest_bytes.size(); n += 5) {
    LogBench bench;
    Files files = history.files;
    // Torn: the first n bytes arrived, and the last sector, which may hold a whole later part.
    for (size_t i = n; i < std::min(files[history.newest].size(), n + 40); ++i) {
      files[history.newest][i] = 0;
    }
    bench.disk.SetContents(files);
    if (!bench.Start().ok()) continue;
    const std::string before = TextOf(bench.recovered);
    bench.Append(GroupId(9), Entries(1, 1, 1, 1));
    bench.Pump();
    bench.LosePower();
    ASSERT_TRUE(bench.Open().ok()) << n;
    bench.recovered.erase(GroupId(9));
    ASSERT_EQ(TextOf(bench.recovered), before) << n;
  }
}

TEST(LogDamageMessages, NameTheFileTheOffsetAndTheEvidence) {
  History history = SmallHistory(1 << 20);
  const uint64_t offset = history.newest_batches[1].offset;
  history.files[history.newest][offset + 50] ^= 1;
  const absl::Status status = StateOf(history.files).status();
  EXPECT_EQ(status.message(),
            absl::StrCat("wal/0000000000000001.log at offset ", offset,
                         ": damaged, although batch 3 at offset ", history.newest_batches[2].offset,
                         " was written after it"));
}

TEST(LogDamage, BytesInTheWrongPlaceDoNotPass) {
  History history = SmallHistory(1 << 20);
  // The newest batch again behind itself, as a misdirected or repeated write would leave it.
  std::string& bytes = history.files[history.newest];
  const ScannedBatch& last = history.newest_batches.back();
  bytes.append(history.newest_bytes, last.offset, std::string::npos);
  EXPECT_EQ(*StateOf(history.files), history.states.back());
  // A whole segment under the next one's name.
  history.files["wal/0000000000000002.log"] = history.newest_bytes;
  EXPECT_EQ(*StateOf(history.files), history.states.back());
}

// A first write that was torn behind the segment's header. Once the older segments were dropped,
// the log would have begun with nothing. Found as seed 57 of the short "disk" profile.
TEST(LogDamage, AHeaderWithoutABatchIsNotKept) {
  const History history = SmallHistory(720);
  ASSERT_GT(history.files.size(), 1u);
  Files files = history.files;
  files[history.newest].resize(sizeof(SegmentHeader));
  LogBench bench;
  bench.disk.SetContents(files);
  ASSERT_TRUE(bench.Start().ok());
  bench.Append(GroupId(9), Entries(1, 1, 1, 1));
  bench.Pump();
  for (const auto& [name, bytes] : bench.disk.Contents()) {
    EXPECT_NE(bytes.size(), sizeof(SegmentHeader)) << name;
  }
  EXPECT_GT(bench.disk.Contents()[history.newest].size(), sizeof(SegmentHeader));
}

// A misdirected write over the segment's header, and the medium does not give the batches back.
// Found as seed 1300077 of the short default profile: recovery took the log for one not begun.
TEST(LogDamage, AGarbledHeaderBeforeUnreadableBatchesIsNoLogNotBegun) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  bench.Append(GroupId(1), Entries(1, 1, 1, 9));
  bench.Pump();
  bench.LosePower();
  Files files = bench.disk.Contents();
  auto& [name, bytes] = *files.begin();
  const std::string end = bytes.substr(512, 512);
  bytes.resize(1024);
  const std::string path = name;
  const auto open = [&] {
    LogBench damaged;
    damaged.disk.SetContents(files);
    damaged.disk.unreadable = {path, 512};
    return damaged.Open();
  };
  ASSERT_TRUE(absl::IsDataLoss(open())) << "begun, and its batch lost";
  bytes.replace(0, 512, end);
  EXPECT_TRUE(absl::IsDataLoss(open())) << "garbled";
  bytes.replace(0, 512, std::string(512, '\0'));
  EXPECT_TRUE(open().ok()) << "prepared, never begun";
}

// Found as seed 144 of the short default profile.
TEST(LogDamage, WhatIsWrittenAnewIsWhatMadeSense) {
  const History history = SmallHistory(1 << 20);
  LogBench bench;
  bench.disk.SetContents(history.files);
  // Another time the disk may return something else: once to read, once to see the same.
  size_t reads = 0;
  bench.disk.hook = [&](const std::string& operation, const std::string& path) {
    if (operation == "read" && path.ends_with(history.newest)) ++reads;
    return absl::OkStatus();
  };
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_LE(reads, 2u);
}

TEST(LogDamage, FormatOfTheFutureIsRefusedAsSuch) {
  History history = SmallHistory(1 << 20);
  std::string& bytes = history.files[history.newest];
  SegmentHeader header;
  std::memcpy(&header, bytes.data(), sizeof(header));
  header.version = kLogVersion + 1;
  header.checksum = HeaderChecksum(header, 0);
  std::memcpy(bytes.data(), &header, sizeof(header));
  EXPECT_TRUE(absl::IsFailedPrecondition(StateOf(history.files).status()));
}

// A power loss after every single operation of the disk, under rotation and recycling.
TEST(LogPowerLoss, AtEveryOperationLosesNothingAcknowledged) {
  LogOptions options;
  options.segment_bytes = 1024;
  options.prewrite_chunk_bytes = 512;
  for (int stop = 0;; ++stop) {
    LogBench bench(options);
    bench.Listen(GroupId(1));
    int left = stop;
    bool over = false;
    bench.disk.hook = [&](const std::string&, const std::string&) {
      over = over || left-- == 0;
      return over ? absl::UnavailableError("power lost") : absl::OkStatus();
    };
    uint64_t i = 0;
    for (const bool started = bench.Start().ok(); started && i < 30 && !over;) {
      ++i;
      bench.Append(GroupId(1), Entries(i, 1, i, i));
      if (i > 4) bench.log->Compact(GroupId(1), Meta(i - 4, 1));
      bench.Pump();
    }
    bench.LosePower();
    bench.disk.hook = nullptr;
    const absl::Status status = bench.Open();
    ASSERT_TRUE(status.ok()) << stop << " " << status;
    const RecoveredGroup& group = bench.recovered[GroupId(1)];
    const uint64_t last =
        group.entries.empty() ? group.snapshot.index.value() : group.entries.back().index.value();
    const uint64_t acked = bench.acks.empty() ? 0 : bench.acks.back().id.value();
    ASSERT_GE(last, acked) << stop;
    if (!over) break;
  }
}

}  // namespace
}  // namespace lockstep::replica
