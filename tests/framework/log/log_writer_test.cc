// What the writer keeps, repeats and counts, beyond what a recovery would show.
#include <gtest/gtest.h>

#include "framework/log/log_ballots.h"
#include "framework/log/log_entries.h"
#include "framework/log/log_names.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

constexpr GroupId kOne(1);
constexpr GroupId kTwo(2);

LogOptions WithSegmentsOf(uint64_t bytes) {
  LogOptions options;
  options.segment_bytes = bytes;
  return options;
}

void WriteNow(LogBench& bench, GroupId group, raft::Persist write) {
  bench.Append(group, std::move(write));
  bench.Pump();
}

absl::StatusOr<std::string> ReadBack(LogBench& bench, GroupId group, uint64_t first) {
  absl::StatusOr<std::vector<raft::Entry>> entries;
  bench.InFiber([&](Fiber& fiber) { entries = bench.log->Read(fiber, group, raft::Index(first)); });
  RETURN_IF_ERROR(entries.status());
  std::string text;
  for (const raft::Entry& entry : *entries) text += *entry.payload + " ";
  return text;
}

wire::GroupRecord BallotOf(GroupId group, uint64_t term, uint64_t vote) {
  wire::GroupRecord record;
  record.group = group;
  record.hard_state = raft::HardState{raft::Term(term), NodeId(vote), {}};
  return record;
}

TEST(RecentBallots, AChangeIsRepeatedUntilAPageLiesBetween) {
  const std::map<GroupId, GroupSummary> known = {
      {kOne, {*BallotOf(kOne, 1, 2).hard_state, {}, {}}}};
  for (const auto& [record, is_news] : {std::pair(BallotOf(kOne, 1, 2), false),
                                        {BallotOf(kOne, 2, 2), true},
                                        {BallotOf(kOne, 1, 3), true},
                                        {BallotOf(kTwo, 1, 2), true}}) {
    std::map<GroupId, GroupSummary> later = known;
    later[record.group].hard_state = *record.hard_state;
    RecentBallots ballots;
    ballots.Note(1, 0, 100, {}, known);
    ballots.Note(2, 100, 200, {record}, known);
    for (const uint64_t start : {200, 4295, 4296}) {
      ballots.Note(3, start, start + 8, {}, later);
      std::vector<wire::GroupRecord> next;
      const uint64_t told_from = ballots.Repeat(later, next);
      EXPECT_EQ(next.size(), is_news && start < 4296 ? 1U : 0U) << start;
      EXPECT_EQ(told_from, is_news && start == 4296 ? 3U : 1U) << start;
    }
  }
}

TEST(RecentBallots, ANewSegmentTellsThemAllAndIsRepeatedOnce) {
  const std::map<GroupId, GroupSummary> known = {
      {kOne, {*BallotOf(kOne, 1, 2).hard_state, {}, {}}}};
  RecentBallots ballots;
  std::vector<wire::GroupRecord> next;
  ballots.Note(1, 0, 100, {BallotOf(kOne, 1, 2)}, known);
  ballots.Note(2, 9000, 9100, {BallotOf(kTwo, 1, 2)}, known);
  EXPECT_EQ(ballots.Repeat({{kTwo, {}}}, next), 2U);
  ballots.Note(3, 0, 100, {BallotOf(kOne, 1, 2)}, known);
  next.assign(1, {});
  next[0].group = kOne;
  EXPECT_EQ(ballots.Repeat(known, next), 1U);
  ASSERT_EQ(next.size(), 2U);
  ballots.Repeat(known, next);
  EXPECT_EQ(next.size(), 2U);
}

TEST(LogWriter, ReadsBackTheEntriesOfOneGroupAndNoDamage) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  EXPECT_TRUE(absl::IsNotFound(ReadBack(bench, kOne, 1).status()));
  WriteNow(bench, kOne, Entries(1, 1, 1, 2));
  WriteNow(bench, kTwo, Entries(1, 5, 1, 3));
  bench.log->Compact(kOne, Meta(1, 1));
  WriteNow(bench, kOne, Entries(2, 1, 3, 3));
  EXPECT_EQ(ReadBack(bench, kOne, 1).value(), "e1t1 e2t1 e3t1 ");
  const std::string path = PathIn("wal", SegmentName(1));
  bench.disk.unreadable = {path, 0};
  EXPECT_TRUE(absl::IsDataLoss(ReadBack(bench, kOne, 1).status()));
  bench.disk.unreadable = {};
  bench.disk.names[path]->bytes.back() ^= 1;
  EXPECT_TRUE(absl::IsDataLoss(ReadBack(bench, kOne, 1).status()));
}

// The clock of a machine that has been up for long.
TEST(LogWriter, KeepsTheSegmentsOfAnEarlierProcessForFollowersForAWhile) {
  LogBench bench;
  bench.Sleep(3 * bench.options.kept_for_max);
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 2));
  ASSERT_TRUE(bench.Start().ok());
  bench.log->KeepFor(kOne, raft::Index(0));
  bench.log->Compact(kOne, Meta(2, 1));
  WriteNow(bench, kOne, Entries(1, 1, 3, 3));
  EXPECT_EQ(ReadBack(bench, kOne, 1).value(), "e1t1 e2t1 ");
  bench.Sleep(bench.options.kept_for_max + Seconds(1));
  WriteNow(bench, kOne, Entries(2, 1, 4, 4));
  EXPECT_TRUE(absl::IsNotFound(ReadBack(bench, kOne, 1).status()));
}

TEST(LogWriter, ASmallerCompactionTakesNoneBack) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 5));
  for (const uint64_t index : {3, 2}) bench.log->Compact(kOne, Meta(index, 1));
  bench.log->RecordCompactions();
  bench.Pump();
  for (const uint64_t index : {3, 2}) bench.log->Compact(kOne, Meta(index, 1));
  bench.log->RecordCompactions();
  bench.Pump();
  EXPECT_EQ(bench.log->stats().batches, 2U);
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_EQ(bench.recovered[kOne].snapshot.index, raft::Index(3));
}

TEST(LogWriter, WritingAnewLeavesOneSegmentWithWhatTheGroupsKnow) {
  LogBench bench(WithSegmentsOf(1 << 20));
  bench.Listen(kOne);
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 5));
  bench.whole = [](GroupId) {
    raft::Persist whole = Entries(0, 1, 4, 6);
    whole.snapshot = Meta(3, 1);
    return whole;
  };
  bench.log->Compact(kOne, Meta(3, 1));
  bench.log->RecordCompactions();
  bench.Append(kOne, Entries(2, 1, 6, 6));
  bench.log->WriteAnew();
  bench.Pump();
  EXPECT_EQ(bench.log->stats().batches, 2U);
  EXPECT_EQ(bench.acks.size(), 2U);
  ASSERT_EQ(bench.disk.names.size(), 1U) << "the old file is not even kept as a spare";
  EXPECT_EQ(bench.disk.names.begin()->first, PathIn("wal", SegmentName(2)));
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_EQ(bench.recovered[kOne].snapshot.index, raft::Index(3));
  EXPECT_EQ(bench.recovered[kOne].entries.size(), 3U);
}

TEST(LogWriter, IsNotWrittenAnewWithoutAGroupThatItHolds) {
  LogBench bench;
  bench.Listen(kOne);
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 1));
  bench.whole = [](GroupId) { return Entries(0, 1, 1, 1); };
  bench.log->Unregister(kOne);
  bench.log->WriteAnew();
  bench.Pump();
  EXPECT_TRUE(absl::IsDataLoss(bench.run_status));
}

TEST(LogWriter, TakesNothingAfterAFailure) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  bench.disk.hook = [&](const std::string& /*operation*/, const std::string& /*path*/) {
    bench.Append(kTwo, Entries(1, 1, 1, 1));
    return absl::DataLossError("gone");
  };
  WriteNow(bench, kOne, Entries(1, 1, 1, 1));
  bench.Append(kOne, Entries(2, 1, 2, 2));
  EXPECT_EQ(bench.log->queued_writes(), 1U) << "the one that failed";
}

TEST(LogWriter, CountsBytesAndSlowDataSyncs) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  EXPECT_EQ(bench.log->stats().bytes_retained, 0U);
  EXPECT_TRUE(bench.log->OldestNeededBy().empty());
  uint64_t id = 0;
  for (const Duration takes : {Milliseconds(999), Milliseconds(1000)}) {
    bench.disk.hook = [&](const std::string& /*operation*/, const std::string& /*path*/) {
      bench.Sleep(takes);
      return absl::OkStatus();
    };
    ++id;
    WriteNow(bench, kOne, Entries(id, 1, id, id));
  }
  const LogStats stats = bench.log->stats();
  EXPECT_EQ(stats.slow_syncs, 1U);
  EXPECT_EQ(stats.slow_sync_until, bench.environment.scheduler.now());
  EXPECT_EQ(stats.bytes_written, bench.disk.names.begin()->second->bytes.size());
  EXPECT_EQ(stats.bytes_retained, stats.bytes_written);
}

TEST(LogWriter, MakesTheNameOfItsDirectoryDurable) {
  for (const auto& [directory, parent] : {std::pair("wal", "."), {"data/0/wal", "data/0"}}) {
    LogBench bench;
    bench.options.directory = directory;
    ASSERT_TRUE(bench.Open().ok());
    EXPECT_EQ(bench.disk.operations.at(1), absl::StrCat("sync directory ", parent));
  }
}

TEST(LogWriter, FillsABatchUpToItsLimit) {
  constexpr size_t kRecordBytes = 64;
  for (const size_t lacking : {0U, 1U}) {
    LogBench bench;
    bench.options.batch_bytes_max =
        2 * (kRecordBytes + Entries(1, 1, 1, 1).entries[0].bytes()) - lacking;
    ASSERT_TRUE(bench.Start().ok());
    bench.Append(kOne, Entries(1, 1, 1, 1));
    WriteNow(bench, kTwo, Entries(1, 1, 1, 1));
    EXPECT_EQ(bench.log->stats().batches, 1 + lacking);
  }
}

TEST(LogWriter, PausesOnlyOnAFullDiskAndTimesOnlyTheDataSyncThatSucceeds) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  int failures = 2;
  bench.disk.hook = [&](const std::string& operation, const std::string& /*path*/) {
    if (operation != "write and sync") return absl::OkStatus();
    bench.Sleep(Milliseconds(7));
    return failures-- > 0 ? absl::ResourceExhaustedError("full") : absl::OkStatus();
  };
  const MonoTime start = bench.environment.scheduler.now();
  WriteNow(bench, kOne, Entries(1, 1, 1, 1));
  EXPECT_EQ(bench.environment.scheduler.now() - start,
            3 * Milliseconds(7) + 2 * bench.options.no_space_pause);
  EXPECT_EQ(bench.log->sync_times().sum(), 7000);
}

TEST(LogWriter, KeepsTheOnlyCopyOfAVoteUntilTheNextSegmentRepeatsIt) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 5, 1, 0));
  ASSERT_TRUE(bench.Start().ok());
  bench.disk.hook = [&](const std::string& operation, const std::string& /*path*/) {
    if (operation != "write and sync") return absl::OkStatus();
    bench.log->KeepFor(kOne, std::nullopt);
    return absl::DataLossError("EIO");
  };
  WriteNow(bench, kOne, Entries(1, 5, 1, 1));
  bench.disk.hook = nullptr;
  bench.LosePower();
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_EQ(bench.recovered[kOne].hard_state.term, raft::Term(5));
}

TEST(LogWriter, RecordsTheCompactionOfAGroupThatWroteNothing) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 3));
  bench.log->KeepFor(kOne, raft::Index(0));
  bench.log->Compact(kTwo, Meta(1, 1));
  WriteNow(bench, kOne, Entries(2, 1, 4, 4));
  ASSERT_TRUE(bench.Open().ok());
  EXPECT_EQ(bench.recovered[kTwo].snapshot.index, raft::Index(1));
}

TEST(LogWriter, ReadsNothingBackThatASnapshotReplaced) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 5));
  raft::Persist installed = Entries(2, 2, 4, 3);
  installed.snapshot = Meta(3, 2);
  WriteNow(bench, kOne, installed);
  EXPECT_EQ(ReadBack(bench, kOne, 2).status(),
            absl::NotFoundError("the log does not go back as far"));
  WriteNow(bench, kOne, Entries(3, 2, 4, 4));
  EXPECT_TRUE(absl::IsNotFound(ReadBack(bench, kOne, 2).status()));
  EXPECT_EQ(ReadBack(bench, kOne, 4).value(), "e4t2 ");
}

TEST(LogEntries, AreNotFoundInASegmentWithoutTheirGroup) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  WriteNow(bench, kOne, Entries(1, 1, 1, 1));
  const LogIdentity identity{bench.options.cluster, bench.environment.node, ShardId(0)};
  const EntryRange range{identity, kTwo, bench.log->segments()[0], raft::Index(1), raft::Index(1)};
  bench.InFiber([&](Fiber& fiber) {
    EXPECT_TRUE(absl::IsNotFound(ReadEntries(fiber, bench.disk, bench.options, range).status()));
  });
}

}  // namespace
}  // namespace lockstep::replica
