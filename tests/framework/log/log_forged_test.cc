// Recovery and repair of segments that are put together by hand, so that each rule meets its case.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <set>

#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_repair.h"
#include "framework/wire/codec.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;

constexpr GroupId kBusy(1);
constexpr GroupId kIdle(2);
constexpr LogIdentity kForger{ClusterId(7), NodeId(3), ShardId(0)};

enum class Fate { kIntact, kBadBody, kGone, kNonsense, kSealed };

struct ForgedBatch final {
  uint64_t number = 0;
  Fate fate = Fate::kIntact;
  uint64_t ballots_from = 1;
  bool tells_idle = false;
  // Of the busy group's one entry; 0: the batch's number.
  uint64_t index = 0;
  uint64_t term = 1;
};

struct ForgedSegment final {
  uint64_t sequence = 1;
  uint64_t first_batch = 1;
  std::vector<ForgedBatch> batches{};
  uint64_t flags = 0;
  bool has_header = true;
};

std::string BodyOf(const ForgedBatch& batch, bool begins_log) {
  if (batch.fate == Fate::kNonsense) return std::string(16, '\xff');
  const uint64_t index = batch.index == 0 ? batch.number : batch.index;
  std::vector<wire::GroupRecord> records(1);
  records[0].group = kBusy;
  if (begins_log && index > 1) records[0].compacted = Meta(index - 1, 1);
  records[0].entries = {Command(index, batch.term, "x")};
  records[0].hard_state = raft::HardState{raft::Term(batch.term), NodeId(3), {}};
  if (batch.tells_idle) {
    records.emplace_back().group = kIdle;
    records.back().hard_state = records[0].hard_state;
  }
  std::string body;
  wire::EncodeLogBatch(records, batch.ballots_from, &body);
  return body;
}

std::string BytesOfForged(const ForgedSegment& segment, bool begins_log) {
  const SegmentHeader header =
      MakeSegmentHeader(kForger, segment.sequence, segment.first_batch, segment.flags);
  std::string bytes(reinterpret_cast<const char*>(&header), sizeof(header));
  if (!segment.has_header) bytes[20] ^= 1;
  for (const ForgedBatch& batch : segment.batches) {
    std::string body = BodyOf(batch, begins_log && batch.number == segment.first_batch);
    BatchHeader head = MakeBatchHeader(PlaceSeed(kForger, segment.sequence, bytes.size()),
                                       batch.number, body, batch.fate == Fate::kSealed);
    if (batch.fate == Fate::kBadBody) body[0] ^= 1;
    if (batch.fate == Fate::kGone) head.checksum ^= 1;
    bytes.append(reinterpret_cast<const char*>(&head), sizeof(head)).append(body);
  }
  return bytes;
}

std::string ForgedPath(uint64_t sequence) { return PathIn("wal", SegmentName(sequence)); }

class Forged final {
 public:
  explicit Forged(const std::vector<ForgedSegment>& segments) {
    std::map<std::string, std::string> files;
    for (const ForgedSegment& segment : segments) {
      const bool begins_log = files.empty() || segment.flags == kBeginsAnew;
      files[ForgedPath(segment.sequence)] = BytesOfForged(segment, begins_log);
    }
    bench.disk.SetContents(files);
  }

  // What Log::Open objects to; empty if nothing.
  std::string Objection() { return std::string(bench.Open().message()); }
  absl::StatusOr<LogRepair> Repair(const std::vector<GroupId>& groups = {},
                                   const LogIdentity& identity = kForger) {
    absl::StatusOr<LogRepair> repair;
    bench.InFiber(
        [&](Fiber& fiber) { repair = RepairLog(fiber, bench.disk, "wal", identity, groups); });
    return repair;
  }
  // Of the busy group, after Open: "2..4" for the entries 3 and 4.
  std::string Span() {
    if (std::string objection = Objection(); !objection.empty()) return objection;
    const RecoveredGroup& group = bench.recovered[kBusy];
    const uint64_t start = group.snapshot.index.value();
    return absl::StrCat(start, "..", start + group.entries.size());
  }
  std::string& File(uint64_t sequence) { return bench.disk.names.at(ForgedPath(sequence))->bytes; }

  LogBench bench;
};

TEST(ForgedLog, RecoverySaysWhatIsMissing) {
  const std::vector<std::pair<std::vector<ForgedSegment>, std::string>> cases = {
      {{{1, 1, {{1}}}, {3, 2, {{2}}}}, "0002.log at offset 0: the file is missing"},
      {{{1, 1, {{1}}}, {2, 4, {{4}}}}, "batches 2 to 3 are damaged or missing"},
      {{{1, 3, {{3}}}}, "0001.log at offset 0: batches 1 to 2"},
      {{{5, 9, {}}}, "older segments are gone"},
      {{{5, 9, {}, 0, false}}, "the header of the segment is damaged"},
      {{{1, 1, {{1}}}, {2, 2, {}, 0, false}, {3, 2, {{2}}}}, "0002.log at offset 0: the header"},
      {{{1, 1, {{1}, {3}}}}, "although batch 3"},
      {{{1, 1, {{1}, {2, Fate::kNonsense}}}}, "0001.log at offset"},
      {{{1, 1, {{.number = 1, .term = 2}, {2}}}}, "the term of group 1 falls from 2"},
      {{{1, 1, {{1}, {.number = 2, .index = 5}}}}, "entries 1 to 4 are missing"},
  };
  for (const auto& [segments, objection] : cases) {
    EXPECT_THAT(Forged(segments).Objection(), HasSubstr(objection));
  }
}

TEST(ForgedLog, MissingBatchesAreLookedForAtTheEndOfTheSegmentBefore) {
  Forged log({{1, 1, {{1}}}, {2, 4, {{4}}}});
  EXPECT_THAT(log.Objection(), HasSubstr(absl::StrCat("0001.log at offset ", log.File(1).size())));
}

TEST(ForgedLog, ASegmentUnderAnEarlierNameIsRefusedAndARecycledOneIsEmpty) {
  Forged early({{1, 1, {{1}}}, {2, 2, {}}, {3, 2, {{2}}}});
  early.File(2) = early.File(3);
  EXPECT_THAT(early.Objection(), HasSubstr("holds segment 3"));
  Forged recycled({{1, 1, {{1}}}, {2, 2, {{2}}}, {3, 3, {}}, {4, 3, {}}});
  recycled.File(3) = recycled.File(1);
  EXPECT_THAT(recycled.Objection(), HasSubstr("0003.log at offset 0: the header"));
}

TEST(ForgedLog, RecoveryCutsWhatWasNeverAcknowledgedAndExaminingDoesNot) {
  const size_t whole = Forged({{1, 1, {{1}}}}).File(1).size();
  Forged log({{1, 1, {{1}, {2, Fate::kBadBody}}}, {2, 2, {}, 0, false}});
  const auto before = log.bench.disk.Contents();
  log.bench.InFiber([&](Fiber& fiber) {
    EXPECT_EQ(ExamineLog(fiber, log.bench.disk, "wal", kForger).value().last_batch, 1U);
    EXPECT_EQ(log.bench.disk.Contents(), before);
    EXPECT_EQ(RecoverLog(fiber, log.bench.disk, "wal", kForger).value().next_sequence, 2U);
  });
  log.bench.LosePower();
  EXPECT_EQ(log.File(1).size(), whole);
  EXPECT_EQ(log.File(2), "");
}

TEST(ForgedLog, WhatCannotBeReadIsNeverTakenForEmpty) {
  for (const bool is_begun : {true, false}) {
    Forged log({{1, 1, {{1}}}, {2, 2, {}}});
    log.File(2).resize(is_begun ? sizeof(SegmentHeader) : 0);
    log.File(2).resize(2048);
    log.bench.disk.unreadable = {ForgedPath(2), 1024};
    EXPECT_EQ(log.Span() == "0..1", !is_begun) << "only the zeros of a prepared file hide nothing";
  }
  Forged header({{1, 1, {{1}}}, {2, 2, {}}});
  header.bench.disk.unreadable = {ForgedPath(2), 0};
  EXPECT_THAT(header.Objection(), HasSubstr("does not give back all of it"));
  Forged tail({{1, 1, {{1}, {2, Fate::kBadBody}, {3}}}});
  Forged torn({{1, 1, {{1}}}});
  for (Forged* log : {&tail, &torn}) {
    log->File(1).resize(4096);
    log->bench.disk.unreadable = {ForgedPath(1), 2048};
  }
  EXPECT_THAT(torn.Objection(), HasSubstr("does not give back what may be there"));
  EXPECT_THAT(tail.Repair().status().message(), HasSubstr("its end cannot be read"));
}

TEST(ForgedLog, AnUnreadableEndOfAnOlderSegmentHidesNothing) {
  Forged log({{1, 1, {{1}, {2, Fate::kBadBody}}}, {2, 3, {{3}}}});
  log.File(1).resize(4096);
  log.bench.disk.unreadable = {ForgedPath(1), 2048};
  EXPECT_TRUE(log.Repair().ok());
}

TEST(ForgedLog, ASegmentThatBeginsAnewVoidsTheOlderOnesUnlessItIsTorn) {
  Forged whole({{1, 1, {{1, Fate::kBadBody}, {2}}}, {2, 7, {{7}}, kBeginsAnew}});
  EXPECT_EQ(whole.Span(), "6..7");
  EXPECT_FALSE(whole.bench.disk.names.contains(ForgedPath(1)));
  EXPECT_EQ(Forged({{1, 1, {{1}}}, {2, 2, {{2, Fate::kBadBody}}, kBeginsAnew}}).Span(), "0..1");
}

TEST(ForgedLog, ARepairKeepsEverythingBeforeTheDamageAndSetsTheRestAside) {
  Forged log(
      {{4, 11, {{11}, {12}}}, {5, 13, {{13}, {14, Fate::kBadBody}, {15}, {16, Fate::kBadBody}}}});
  log.bench.disk.names[ForgedPath(2) + ".damaged"] = std::make_shared<MemoryInode>();
  log.bench.disk.names[ForgedPath(4) + ".damaged"] = std::make_shared<MemoryInode>();
  const LogRepair repair = log.Repair().value();
  EXPECT_EQ(repair.kept_batches, 3U);
  EXPECT_EQ(repair.lost_batches, 2U);
  std::vector<std::string> names;
  for (const auto& [path, inode] : log.bench.disk.durable_names) names.push_back(path.substr(4));
  EXPECT_THAT(repair.set_aside,
              testing::ElementsAre(SegmentName(4) + ".damaged", SegmentName(5) + ".damaged"));
  EXPECT_THAT(names,
              testing::ElementsAre(repair.set_aside[0], repair.set_aside[1], SegmentName(6)));
  EXPECT_EQ(log.Span(), "10..13");
  EXPECT_EQ(log.bench.log->last_batch(), 17U) << "no number is used twice";
}

TEST(ForgedLog, ARepairBeginsWhereTheLogWasBegunAnew) {
  Forged again({{1, 1, {{1}, {2}, {9}}}, {2, 3, {{3}, {4, Fate::kNonsense}, {5}}, kBeginsAnew}});
  EXPECT_EQ(again.Repair().value().lost_batches, 2U);
  EXPECT_EQ(again.Span(), "2..3");
  EXPECT_EQ(again.bench.log->last_batch(), 6U);
  // Without its first batch it voids nothing.
  Forged headless({{1, 1, {{1}}}, {2, 2, {{2, Fate::kBadBody}, {3}}, kBeginsAnew}});
  EXPECT_TRUE(headless.Repair().ok());
  EXPECT_EQ(headless.Span(), "0..1");
}

TEST(ForgedLog, WithoutAHeaderOnlyTheVeryFirstSegmentIsKnownToBeginTheLog) {
  Forged first({{1, 1, {{1}, {2}}, 0, false}});
  EXPECT_EQ(first.Repair().value().kept_batches, 2U);
  Forged later({{4, 11, {{11}, {12}}, 0, false}});
  const LogRepair repair = later.Repair().value();
  EXPECT_EQ(repair.kept_batches, 0U);
  EXPECT_EQ(repair.lost_batches, 2U);
}

TEST(ForgedLog, ARepairRefusesWhatItCannotJudge) {
  Forged last({{1, 1, {{1}, {2, Fate::kBadBody}, {3, Fate::kBadBody}}}});
  EXPECT_THAT(last.Repair().status().message(), HasSubstr("its last batches are damaged"));
  EXPECT_TRUE(absl::IsFailedPrecondition(Forged({{1, 1, {{1, Fate::kSealed}}}}).Repair().status()));
  const LogIdentity other{ClusterId(8), NodeId(3), ShardId(0)};
  EXPECT_TRUE(absl::IsFailedPrecondition(Forged({{1, 1, {{1}}}}).Repair({}, other).status()));
}

// Whether each ballot that a missing batch may have changed is told behind it. The first batch of
// a log stands for all before it.
bool AreBallotsKnown(const std::vector<ForgedBatch>& batches) {
  return std::all_of(batches.begin(), batches.end(), [&](const ForgedBatch& missing) {
    const uint64_t since = &missing == &batches.front() ? 1 : missing.number;
    return missing.fate == Fate::kIntact ||
           std::any_of(batches.begin(), batches.end(), [&](const ForgedBatch& later) {
             return later.fate == Fate::kIntact && later.number > missing.number &&
                    (later.tells_idle || (later.ballots_from != 0 && later.ballots_from <= since));
           });
  });
}

TEST(ForgedLog, ARepairIsRefusedIfAndOnlyIfAVoteMayBeLost) {
  constexpr std::array<uint64_t, 6> kFrom = {0, 1, 11, 12, 13, 14};
  for (uint64_t missing = 1; missing < 16; ++missing) {
    for (size_t choice = 0; choice < kFrom.size() * kFrom.size() * 2; ++choice) {
      std::vector<ForgedBatch> batches;
      batches.reserve(5);
      for (uint64_t i = 0; i < 5; ++i) {
        batches.push_back({11 + i, (missing >> i & 1) != 0 ? Fate::kGone : Fate::kIntact, 0});
      }
      batches[2].ballots_from = std::min<uint64_t>(kFrom[choice % kFrom.size()], 13);
      batches[4].ballots_from = kFrom[choice / kFrom.size() % kFrom.size()];
      batches[2].tells_idle = choice >= kFrom.size() * kFrom.size();
      const bool is_mended = Forged({{4, 11, batches}}).Repair({kIdle}).ok();
      // Two gaps may be taken for one, which refuses more.
      const uint64_t run = missing >> std::countr_zero(missing);
      if ((run & (run + 1)) != 0 && !is_mended) continue;
      ASSERT_EQ(is_mended, AreBallotsKnown(batches)) << missing << " " << choice;
    }
  }
}

TEST(ForgedLog, ASegmentWithoutABatchBetweenTwoOthersIsNoDamage) {
  EXPECT_EQ(Forged({{1, 1, {{1}}}, {2, 2, {}}, {3, 2, {{2}}}}).Span(), "0..2");
}

TEST(ForgedLog, ABatchBehindAZeroedHeaderShowsThatUnreadableSectorsMayHoldMore) {
  Forged log({{1, 1, {{1}}}, {2, 2, {{2}}}});
  log.File(2).replace(0, sizeof(SegmentHeader), sizeof(SegmentHeader), '\0').resize(2048);
  log.bench.disk.unreadable = {ForgedPath(2), 1024};
  EXPECT_THAT(log.Objection(), HasSubstr("does not give back all of it"));
}

TEST(ForgedLog, ARepairIgnoresANewBeginningThatIsTorn) {
  for (const bool has_header : {true, false}) {
    const Fate fate = has_header ? Fate::kBadBody : Fate::kIntact;
    Forged log(
        {{1, 1, {{1}, {2, Fate::kGone}, {3}}}, {2, 4, {{4, fate}}, kBeginsAnew, has_header}});
    EXPECT_TRUE(log.Repair().ok());
    EXPECT_EQ(log.Span(), "0..1");
  }
}

TEST(ForgedLog, ARefusedRepairNamesTheNewestBatchThatMayHideAVote) {
  Forged start({{4, 11, {{11, Fate::kGone}, {12, Fate::kIntact, 12}}, 0, false}});
  EXPECT_THAT(start.Repair({kIdle}).status().message(), HasSubstr("batch 11 is damaged"));
  Forged silent({{4, 11, {{11, Fate::kGone}, {12, Fate::kIntact, 0}}, 0, false}});
  EXPECT_THAT(silent.Repair({kIdle}).status().message(), HasSubstr("batch 11 is damaged"));
  Forged middle({{4, 11, {{11}, {12, Fate::kGone}, {13, Fate::kGone}, {14, Fate::kIntact, 13}}}});
  EXPECT_THAT(middle.Repair({kIdle}).status().message(), HasSubstr("batch 12 is damaged"));
}

TEST(ForgedLog, SettingSegmentsAsideGoesOnWhereItStopped) {
  Forged log({{1, 1, {{1}}}, {2, 2, {{2}}}});
  log.bench.InFiber([&](Fiber& fiber) {
    EXPECT_TRUE(SetSegmentsAside(fiber, log.bench.disk, "wal", {1}).ok());
    EXPECT_TRUE(SetSegmentsAside(fiber, log.bench.disk, "wal", {1, 2}).ok());
  });
  for (const uint64_t sequence : {1U, 2U}) {
    EXPECT_TRUE(log.bench.disk.durable_names.contains(ForgedPath(sequence) + ".damaged"));
  }
}

}  // namespace
}  // namespace lockstep::replica
