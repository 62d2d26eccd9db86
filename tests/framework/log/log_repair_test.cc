// A log that rotted in its middle, mended: it goes back, its votes do not.
#include "framework/log/log_repair.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "framework/base/mutant_on.h"
#include "framework/base/random.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/log/mutants.h"
#include "framework/wire/codec.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

using Files = std::map<std::string, std::string>;

constexpr GroupId kGroup(1);
const LogIdentity kIdentity{ClusterId(7), NodeId(3), ShardId(0)};

std::string EntriesOf(const RecoveredGroup& group) {
  std::string text = absl::StrCat(group.snapshot.index.value(), ":");
  for (const raft::Entry& entry : group.entries) absl::StrAppend(&text, " ", *entry.payload);
  return text;
}

struct Past final {
  Files files;
  std::vector<std::string> entries;  // after each batch
  raft::HardState hard_state;        // in the end
};

// Six batches; the third replaces an entry. With small segments each has a file of its own.
Past MakePast(uint64_t segment_bytes) {
  LogOptions options;
  options.segment_bytes = segment_bytes;
  LogBench bench(options);
  CHECK_OK(bench.Start());
  Past past;
  past.entries.push_back("0:");
  const std::vector<raft::Persist> writes = {Entries(1, 1, 1, 2), Entries(2, 1, 3, 3),
                                             Entries(3, 2, 3, 4), Entries(4, 5, 5, 5),
                                             Entries(5, 5, 6, 6), Entries(6, 6, 7, 7)};
  for (const raft::Persist& write : writes) {
    bench.Append(kGroup, write);
    bench.Pump();
    LogBench copy(options);
    copy.disk.SetContents(bench.disk.Contents());
    CHECK_OK(copy.Open());
    past.entries.push_back(EntriesOf(copy.recovered[kGroup]));
    past.hard_state = copy.recovered[kGroup].hard_state;
  }
  bench.LosePower();
  past.files = bench.disk.Contents();
  return past;
}

absl::Status Repair(LogBench& bench) {
  absl::Status status = absl::UnknownError("not done");
  RunInFiber([&](Fiber& fiber) {
    status = RepairLog(fiber, bench.disk, bench.options.directory, kIdentity).status();
  });
  return status;
}

class LogRepairAnywhere : public testing::TestWithParam<uint64_t> {};
INSTANTIATE_TEST_SUITE_P(SegmentBytes, LogRepairAnywhere, testing::Values(1 << 20, 720));

TEST_P(LogRepairAnywhere, DamagedAnywhereItGoesBackToWhatItWasAndKeepsItsVote) {
  const Past past = MakePast(GetParam());
  size_t mended = 0;
  for (const auto& [name, bytes] : past.files) {
    for (size_t i = 0; i < bytes.size(); i += 3) {
      Files files = past.files;
      files[name][i] = static_cast<char>(bytes[i] ^ (1 << (i % 8)));
      LogBench bench;
      bench.disk.SetContents(files);
      if (bench.Open().ok()) continue;  // harmless, or the very last batch
      ASSERT_TRUE(Repair(bench).ok()) << name << " " << i;
      ASSERT_TRUE(bench.Start().ok()) << name << " " << i;
      const RecoveredGroup& group = bench.recovered[kGroup];
      EXPECT_NE(std::find(past.entries.begin(), past.entries.end(), EntriesOf(group)),
                past.entries.end())
          << name << " " << i << ": " << EntriesOf(group);
      EXPECT_TRUE(group.hard_state.abstains);
      EXPECT_EQ(group.hard_state.term, past.hard_state.term);
      EXPECT_EQ(group.hard_state.vote, past.hard_state.vote);
      EXPECT_LE(group.hard_state.commit, group.snapshot.index + group.entries.size());
      ++mended;
      // It goes on as any other log.
      const uint64_t next = (group.snapshot.index + group.entries.size()).value() + 1;
      bench.Append(kGroup, Entries(7, 6, next, next));
      bench.Pump();
      bench.LosePower();
      ASSERT_TRUE(bench.Open().ok()) << name << " " << i;
    }
  }
  EXPECT_GT(mended, 300u);
}

TEST_P(LogRepairAnywhere, ADeathAtAnyStepLeavesALogThatIsMendedByTheNext) {
  const Past past = MakePast(GetParam());
  Files damaged = past.files;
  std::string& first = damaged.begin()->second;
  first[200] = static_cast<char>(first[200] ^ 1);
  for (int steps = 0;; ++steps) {
    LogBench bench;
    bench.disk.SetContents(damaged);
    int left = steps;
    bench.disk.hook = [&](const std::string&, const std::string&) {
      return left-- > 0 ? absl::OkStatus() : absl::AbortedError("died");
    };
    const bool done = Repair(bench).ok();
    bench.disk.hook = nullptr;
    bench.disk.LosePower();
    absl::Status opened = bench.Open();
    if (!opened.ok()) {
      ASSERT_TRUE(absl::IsDataLoss(opened)) << steps << ": " << opened;
      ASSERT_TRUE(Repair(bench).ok()) << steps;
      opened = bench.Open();
    }
    ASSERT_TRUE(opened.ok()) << steps << ": " << opened;
    EXPECT_TRUE(bench.recovered[kGroup].hard_state.abstains) << steps;
    EXPECT_EQ(bench.recovered[kGroup].hard_state.term, past.hard_state.term) << steps;
    if (done) break;
    ASSERT_LT(steps, 500);
  }
}

// Seed 6000378 of the profile beyond: what two repairs had begun looked like a damaged segment.
TEST_P(LogRepairAnywhere, RepairsThatWereCutShortLeaveNoTraceInTheLog) {
  const Past past = MakePast(GetParam());
  Files damaged = past.files;
  damaged.begin()->second[200] ^= 1;
  LogBench bench;
  bench.disk.SetContents(damaged);
  bench.disk.hook = [&](const std::string& operation, const std::string&) {
    return operation == "write and sync" ? absl::AbortedError("died") : absl::OkStatus();
  };
  for (int death = 0; death < 2; ++death) {
    ASSERT_FALSE(Repair(bench).ok());
    // What was being written is torn.
    for (auto& [name, inode] : bench.disk.names) {
      if (!damaged.contains(name)) inode->bytes.assign(100, 'x');
    }
  }
  bench.disk.hook = nullptr;
  // The medium gives back again what it had.
  Files healed = bench.disk.Contents();
  healed[past.files.begin()->first] = past.files.begin()->second;
  bench.disk.SetContents(healed);
  const absl::Status opened = bench.Open();
  EXPECT_TRUE(opened.ok()) << opened;
}

// The only segment of a log as programs wrote it that told each ballot once.
Files LogOfOld(const std::vector<raft::Persist>& writes, GroupId first_group, GroupId group) {
  const SegmentHeader segment = MakeSegmentHeader(kIdentity, 1, 1, 0);
  std::string bytes(reinterpret_cast<const char*>(&segment), sizeof(segment));
  for (size_t i = 0; i < writes.size(); ++i) {
    const size_t start = bytes.size();
    bytes.resize(start + sizeof(BatchHeader));
    wire::GroupRecord record;
    record.group = i == 0 ? first_group : group;
    record.entries = writes[i].entries;
    record.hard_state = writes[i].hard_state;
    wire::EncodeLogBatch({&record, 1}, /*ballots_from=*/0, &bytes);
    const BatchHeader batch =
        MakeBatchHeader(PlaceSeed(kIdentity, 1, start), i + 1,
                        std::string_view(bytes).substr(start + sizeof(BatchHeader)));
    std::memcpy(bytes.data() + start, &batch, sizeof(batch));
  }
  return {{"wal/0000000000000001.log", bytes}};
}

void Spoil(const std::string& word, Files& files) {
  for (auto& [name, bytes] : files) {
    const size_t at = bytes.find(word);
    if (at == std::string::npos) continue;
    bytes[at] = 'x';
    return;
  }
  FAIL() << word << " is nowhere";
}

TEST(LogRepair, AVoteThatMayBeLostIsNotGuessed) {
  raft::Persist silent = Entries(3, 4, 3, 3);
  silent.hard_state.reset();
  Files files = LogOfOld({Entries(1, 1, 1, 1), Entries(2, 4, 2, 2), silent}, kGroup, kGroup);
  LogBench bench;
  bench.disk.SetContents(files);
  ASSERT_TRUE(bench.Open().ok()) << "old logs are read";
  EXPECT_EQ(EntriesOf(bench.recovered[kGroup]), "0: e1t1 e2t4 e3t4");
  Spoil("e2t4", files);
  bench.disk.SetContents(files);
  EXPECT_TRUE(absl::IsDataLoss(Repair(bench)));
  EXPECT_EQ(bench.disk.Contents(), files) << "nothing was changed";
}

// The first group wrote once, and that is lost: it may have voted, and nothing tells for whom.
TEST(LogRepair, AGroupOfWhichNothingIsLeftIsNotForgotten) {
  const GroupId other(2);
  Files files =
      LogOfOld({Entries(1, 1, 1, 1), Entries(1, 4, 1, 1), Entries(2, 4, 2, 2)}, kGroup, other);
  Spoil("e1t1", files);
  LogBench bench;
  bench.disk.SetContents(files);
  ASSERT_TRUE(absl::IsDataLoss(bench.Open()));
  RunInFiber([&](Fiber& fiber) {
    const std::string& directory = bench.options.directory;
    const auto refused = RepairLog(fiber, bench.disk, directory, kIdentity, {kGroup, other});
    EXPECT_TRUE(absl::IsDataLoss(refused.status())) << refused.status();
    EXPECT_NE(refused.status().message().find("nothing behind it tells of group 1"),
              absl::string_view::npos)
        << refused.status();
    EXPECT_EQ(bench.disk.Contents(), files) << "nothing was changed";
    // Who does not know of the first group would mend a log without it.
    EXPECT_TRUE(RepairLog(fiber, bench.disk, directory, kIdentity, {other}).ok());
  });
}

struct ManyGroups final {
  Files files;
  std::map<GroupId, raft::HardState> ballots;
  std::string newest;          // segment
  uint64_t last_batch_at = 0;  // in it
};

// One group writes all the time, four vote now and then and are silent otherwise.
ManyGroups WriteManyGroups(uint64_t segment_bytes, uint64_t seed) {
  LogOptions options;
  options.segment_bytes = segment_bytes;
  LogBench bench(options);
  CHECK_OK(bench.Start());
  ManyGroups past;
  base::SequentialRandom random(seed);
  uint64_t next = 1;
  for (uint64_t i = 1; i <= 120; ++i) {
    const GroupId group(random.Below(6) == 0 ? 2 + random.Below(4) : 1);
    raft::Persist persist;
    persist.id = raft::WriteId(i);
    raft::HardState& ballot = past.ballots[group];
    if (group == GroupId(1)) {
      const uint64_t bytes = random.Below(8) == 0 ? random.Below(9'000) : random.Below(200);
      persist.entries = {Command(next++, 1, std::string(bytes, 'e'))};
      ballot.term = raft::Term(1);
    } else {
      ballot = {ballot.term + 1, NodeId(1 + random.Below(3)), raft::Index(0)};
    }
    persist.hard_state = ballot;
    const std::vector<SegmentExtent> before = bench.log->segments();
    bench.Append(group, std::move(persist));
    bench.Pump();
    const uint64_t newest = bench.log->segments().back().sequence;
    const bool is_same = !before.empty() && before.back().sequence == newest;
    past.last_batch_at = is_same ? before.back().used_bytes : 0;
    past.newest = absl::StrCat("wal/", SegmentName(newest));
  }
  bench.LosePower();
  past.files = bench.disk.Contents();
  return past;
}

// How often a log was not mended after the loss of a page, or not with the ballots that it told.
int FailuresOfLostPages(uint64_t segment_bytes, uint64_t page_bytes, size_t* damaged) {
  int failures = 0;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    const ManyGroups past = WriteManyGroups(segment_bytes, seed);
    for (const auto& [name, bytes] : past.files) {
      for (size_t page = 0; page < bytes.size(); page += page_bytes) {
        // What the last batch has a part in looks torn.
        if (name == past.newest && page + page_bytes > past.last_batch_at) break;
        LogBench bench;
        Files files = past.files;
        for (size_t i = page; i < std::min<size_t>(page + page_bytes, bytes.size()); ++i) {
          files[name][i] = static_cast<char>(0x5a);
        }
        bench.disk.SetContents(files);
        if (bench.Open().ok()) continue;  // nothing was there
        ++*damaged;
        bool is_mended = false;
        RunInFiber([&](Fiber& fiber) {
          is_mended = RepairLog(fiber, bench.disk, bench.options.directory, kIdentity,
                                {GroupId(1), GroupId(2), GroupId(3), GroupId(4), GroupId(5)})
                          .ok();
        });
        is_mended = is_mended && bench.Open().ok();
        for (const auto& [group, ballot] : past.ballots) {
          const raft::HardState& kept = bench.recovered[group].hard_state;
          is_mended = is_mended && kept.term == ballot.term && kept.vote == ballot.vote;
        }
        failures += is_mended ? 0 : 1;
      }
    }
  }
  return failures;
}

TEST(LogRepair, IdleGroupsKeepTheirVotesWhicheverPageIsLost) {
  for (const uint64_t segment_bytes : {16'384, 1 << 20}) {
    for (const uint64_t page_bytes : {512, 4'096}) {
      size_t damaged = 0;
      EXPECT_EQ(FailuresOfLostPages(segment_bytes, page_bytes, &damaged), 0)
          << segment_bytes << " " << page_bytes;
      EXPECT_GT(damaged, 20u);
    }
  }
}

TEST(LogRepair, ALogWithoutAnIntactBatchIsNotMended) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  bench.Append(kGroup, Entries(1, 1, 1, 1));
  bench.Pump();
  bench.LosePower();
  Files files = bench.disk.Contents();
  std::string& bytes = files.begin()->second;
  bytes[bytes.find("e1t1")] = 'x';
  bench.disk.SetContents(files);
  RunInFiber([&](Fiber& fiber) {
    const auto refused = RepairLog(fiber, bench.disk, bench.options.directory, kIdentity, {kGroup});
    EXPECT_TRUE(absl::IsDataLoss(refused.status())) << refused.status();
  });
  EXPECT_EQ(bench.disk.Contents(), files) << "nothing was changed";
}

TEST(LogRepair, ASectorThatCannotBeReadIsDamageAndNoTornTail) {
  LogBench bench;
  ASSERT_TRUE(bench.Start().ok());
  for (uint64_t i = 1; i <= 9; ++i) {
    bench.Append(kGroup, Entries(i, 1, i, i));
    bench.Pump();
  }
  bench.LosePower();
  bench.disk.unreadable = {"wal/0000000000000001.log", 512};
  const absl::Status opened = bench.Open();
  EXPECT_TRUE(absl::IsDataLoss(opened)) << opened;
  ASSERT_TRUE(Repair(bench).ok());
  EXPECT_TRUE(bench.Open().ok());
}

}  // namespace
}  // namespace lockstep::replica
