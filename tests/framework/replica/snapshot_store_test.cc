#include "framework/replica/snapshot_store.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

constexpr GroupId kSnapshotGroup(4);

wire::SnapshotBegin BeginOf(GroupId group, uint64_t index) {
  wire::SnapshotBegin begin;
  begin.group = group;
  begin.meta = Meta(index, 1);
  begin.term = raft::Term(1);
  begin.from = NodeId(1);
  return begin;
}

class SnapshotStoreTest : public testing::Test {
 protected:
  // Two chunks of a row each.
  absl::Status Stage(Fiber& fiber, GroupId group, uint64_t index) {
    ASSIGN_OR_RETURN(auto writer, store_.Begin(fiber, group, raft::Index(index)));
    RETURN_IF_ERROR(writer->Append(fiber, BeginOf(group, index)));
    RETURN_IF_ERROR(writer->Append(fiber, wire::SnapshotChunk{0, {{1, "key", "one"}}}));
    RETURN_IF_ERROR(writer->Append(fiber, wire::SnapshotChunk{1, {{1, "other", "two"}}}));
    RETURN_IF_ERROR(writer->Append(fiber, wire::SnapshotEnd{2, 0}));
    return writer->Commit(fiber);
  }

  // Its values, or what is wrong.
  absl::StatusOr<std::string> ReadAll(Fiber& fiber, GroupId group, uint64_t index) {
    ASSIGN_OR_RETURN(auto reader, store_.Read(fiber, group, raft::Index(index)));
    ASSIGN_OR_RETURN(const wire::SnapshotBegin begin, reader->ReadBegin(fiber));
    CHECK_EQ(begin.meta.index, raft::Index(index));
    std::string values;
    for (;;) {
      ASSIGN_OR_RETURN(const auto chunk, reader->ReadChunk(fiber));
      if (!chunk) return values;
      for (const wire::SnapshotRow& row : chunk->rows) values += row.value;
    }
  }

  MemoryDisk disk_;
  SnapshotStore store_{disk_, "snapshots"};
};

TEST_F(SnapshotStoreTest, ACommittedSnapshotSurvivesPowerLoss) {
  RunInFiber([this](Fiber& fiber) {
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    disk_.LosePower();
    ASSERT_TRUE(store_.Open(fiber).ok());
    EXPECT_EQ(*ReadAll(fiber, kSnapshotGroup, 9), "onetwo");
  });
}

TEST_F(SnapshotStoreTest, ThereIsNoSnapshotAtAnotherIndex) {
  RunInFiber([this](Fiber& fiber) {
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    EXPECT_TRUE(absl::IsNotFound(ReadAll(fiber, kSnapshotGroup, 8).status()));
    EXPECT_TRUE(absl::IsNotFound(ReadAll(fiber, GroupId(5), 9).status()));
  });
}

TEST_F(SnapshotStoreTest, PowerLossAtAnyStepLeavesAWholeSnapshotOrNone) {
  RunInFiber([this](Fiber& fiber) {
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    const size_t steps = disk_.operations.size();
    ASSERT_GE(steps, 5u);
    for (size_t last = 0; last < steps; ++last) {
      disk_.SetContents({});
      disk_.operations.clear();
      disk_.hook = [&](const std::string&, const std::string&) {
        return disk_.operations.size() > last ? absl::UnavailableError("no power")
                                              : absl::OkStatus();
      };
      EXPECT_FALSE(Stage(fiber, kSnapshotGroup, 9).ok());
      disk_.LosePower();
      disk_.hook = nullptr;
      ASSERT_TRUE(store_.Open(fiber).ok());
      const absl::StatusOr<std::string> values = ReadAll(fiber, kSnapshotGroup, 9);
      EXPECT_TRUE(absl::IsNotFound(values.status()) || (values.ok() && *values == "onetwo"))
          << "step " << last << ": " << values.status();
    }
  });
}

TEST_F(SnapshotStoreTest, WhatWasNotCommittedStaysForItsSenderAndForNobodyElse) {
  RunInFiber([this](Fiber& fiber) {
    wire::SnapshotBegin begin = BeginOf(kSnapshotGroup, 9);
    begin.transfer = 77;
    const wire::SnapshotRow row{1, "key", "one"};
    {
      auto partial = store_.Resume(fiber, begin);
      ASSERT_TRUE(partial.ok());
      EXPECT_EQ(partial->chunks, 0u);
      ASSERT_TRUE(partial->writer->Append(fiber, wire::SnapshotChunk{0, {row}}).ok());
    }
    ASSERT_TRUE(store_.Open(fiber).ok());
    SnapshotSums sums;
    sums.Add(row);
    const auto partial = store_.Resume(fiber, begin);
    ASSERT_TRUE(partial.ok());
    EXPECT_EQ(partial->chunks, 1u);
    EXPECT_EQ(partial->sums.end().checksum, sums.end().checksum);
    begin.transfer = 78;
    EXPECT_EQ(store_.Resume(fiber, begin)->chunks, 0u);
    EXPECT_EQ(disk_.names.size(), 1u) << "the other one is gone";
  });
}

TEST_F(SnapshotStoreTest, APartialSnapshotThatIsCutOrDamagedAnywhereGoesOnBehindItsLastWholeChunk) {
  RunInFiber([this](Fiber& fiber) {
    wire::SnapshotBegin begin = BeginOf(kSnapshotGroup, 9);
    begin.transfer = 77;
    {
      auto partial = store_.Resume(fiber, begin);
      ASSERT_TRUE(partial->writer->Append(fiber, wire::SnapshotChunk{0, {{1, "key", "one"}}}).ok());
      ASSERT_TRUE(
          partial->writer->Append(fiber, wire::SnapshotChunk{1, {{1, "more", "two"}}}).ok());
    }
    const auto [path, whole] = *disk_.Contents().begin();
    uint64_t chunks_seen = 0;
    for (size_t at = 0; at < whole.size(); ++at) {
      std::string damaged = whole;
      damaged[at] = static_cast<char>(damaged[at] ^ 0x10);
      for (const std::string& bytes : {whole.substr(0, at), damaged}) {
        disk_.SetContents({{path, bytes}});
        auto partial = store_.Resume(fiber, begin);
        ASSERT_TRUE(partial.ok()) << at;
        ASSERT_LE(partial->chunks, 1u) << at;
        chunks_seen = std::max(chunks_seen, partial->chunks);
        // And takes the rest.
        for (uint64_t n = partial->chunks; n < 2; ++n) {
          const wire::SnapshotChunk chunk{n,
                                          {{1, n == 0 ? "key" : "more", n == 0 ? "one" : "two"}}};
          ASSERT_TRUE(partial->writer->Append(fiber, chunk).ok());
        }
        ASSERT_TRUE(partial->writer->Append(fiber, wire::SnapshotEnd{2, 0}).ok());
        ASSERT_TRUE(partial->writer->Commit(fiber).ok());
        EXPECT_EQ(ReadAll(fiber, kSnapshotGroup, 9).value_or("damaged"), "onetwo") << at;
      }
    }
    EXPECT_EQ(chunks_seen, 1u);
  });
}

TEST_F(SnapshotStoreTest, ASecondAttemptReplacesTheFirst) {
  RunInFiber([this](Fiber& fiber) {
    auto writer = store_.Begin(fiber, kSnapshotGroup, raft::Index(9));
    ASSERT_TRUE((*writer)->Append(fiber, BeginOf(kSnapshotGroup, 9)).ok());
    writer->reset();
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    EXPECT_EQ(*ReadAll(fiber, kSnapshotGroup, 9), "onetwo");
  });
}

TEST_F(SnapshotStoreTest, ASnapshotThatIsCutShortAnywhereIsDataLoss) {
  RunInFiber([this](Fiber& fiber) {
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    const auto [path, whole] = *disk_.Contents().begin();
    for (size_t bytes = 0; bytes < whole.size(); ++bytes) {
      disk_.SetContents({{path, whole.substr(0, bytes)}});
      EXPECT_TRUE(absl::IsDataLoss(ReadAll(fiber, kSnapshotGroup, 9).status()))
          << bytes << " bytes";
    }
  });
}

TEST_F(SnapshotStoreTest, EveryDamagedByteIsNoticed) {
  RunInFiber([this](Fiber& fiber) {
    ASSERT_TRUE(Stage(fiber, kSnapshotGroup, 9).ok());
    const auto [path, whole] = *disk_.Contents().begin();
    for (size_t at = 0; at < whole.size(); ++at) {
      std::string damaged = whole;
      damaged[at] = static_cast<char>(damaged[at] ^ 0x10);
      disk_.SetContents({{path, damaged}});
      EXPECT_FALSE(ReadAll(fiber, kSnapshotGroup, 9).ok()) << "byte " << at;
    }
  });
}

TEST_F(SnapshotStoreTest, FlushedSnapshotsOfThatGroupAreRemovedAndNoOthers) {
  RunInFiber([this](Fiber& fiber) {
    for (const uint64_t index : {9, 10, 11}) ASSERT_TRUE(Stage(fiber, kSnapshotGroup, index).ok());
    ASSERT_TRUE(Stage(fiber, GroupId(40), 9).ok());
    ASSERT_TRUE(store_.RemoveUpTo(fiber, kSnapshotGroup, raft::Index(10)).ok());
    EXPECT_TRUE(absl::IsNotFound(ReadAll(fiber, kSnapshotGroup, 9).status()));
    EXPECT_TRUE(absl::IsNotFound(ReadAll(fiber, kSnapshotGroup, 10).status()));
    EXPECT_TRUE(ReadAll(fiber, kSnapshotGroup, 11).ok());
    EXPECT_TRUE(ReadAll(fiber, GroupId(40), 9).ok());
  });
}

TEST(SnapshotSums, DependOnEveryPartOfEveryRow) {
  const auto checksum = [](const wire::SnapshotRow& row) {
    SnapshotSums sums;
    sums.Add(row);
    sums.Add({1, "last", "row"});
    EXPECT_EQ(sums.end().rows, 2u);
    return sums.end().checksum;
  };
  const std::set<uint64_t> all = {checksum({1, "k", "v"}), checksum({2, "k", "v"}),
                                  checksum({1, "x", "v"}), checksum({1, "k", "x"})};
  EXPECT_EQ(all.size(), 4u);
}

TEST_F(SnapshotStoreTest, NothingIsResumedBehindAFailedSyncOrOfAnotherSnapshot) {
  RunInFiber([this](Fiber& fiber) {
    wire::SnapshotBegin begin = BeginOf(kSnapshotGroup, 9);
    const auto chunks_found_then_one_staged = [&](uint64_t sequence = 0) {
      auto partial = store_.Resume(fiber, begin);
      CHECK_OK(partial->writer->Append(fiber, wire::SnapshotChunk{sequence, {{1, "k", "v"}}}));
      if (disk_.hook) CHECK(!partial->writer->Commit(fiber).ok());
      return partial->chunks;
    };
    chunks_found_then_one_staged();
    EXPECT_EQ(chunks_found_then_one_staged(), 0u) << "a transfer without a name";
    begin.transfer = 5;
    chunks_found_then_one_staged();
    EXPECT_EQ(chunks_found_then_one_staged(/*sequence=*/7), 1u);
    EXPECT_EQ(chunks_found_then_one_staged(/*sequence=*/1), 1u) << "chunk 7 is out of order";
    ++begin.meta.term;
    disk_.hook = [](const std::string& operation, const std::string&) {
      return operation == "sync" ? absl::DataLossError("gone") : absl::OkStatus();
    };
    EXPECT_EQ(chunks_found_then_one_staged(), 0u) << "another snapshot at the same index";
    EXPECT_EQ(chunks_found_then_one_staged(), 0u) << "its sync has failed";
  });
}

TEST_F(SnapshotStoreTest, FilesOfOtherNamesStay) {
  const std::map<std::string, std::string> others = {
      {"snapshots/1.snap", ""}, {"snapshots/g4-1", ""}, {"snapshots/g4-x.snap", ""}};
  disk_.SetContents(others);
  RunInFiber(
      [this](Fiber& fiber) { CHECK_OK(store_.RemoveUpTo(fiber, kSnapshotGroup, raft::Index(9))); });
  EXPECT_EQ(disk_.Contents(), others);
}

TEST_F(SnapshotStoreTest, ATransferIsSyncedEveryFourMebibytesAndResumesThereAfterAPowerLoss) {
  RunInFiber([this](Fiber& fiber) {
    wire::SnapshotBegin begin = BeginOf(kSnapshotGroup, 9);
    begin.transfer = 5;
    auto writer = store_.Resume(fiber, begin).value().writer;
    for (uint64_t i = 0; i < 5; ++i) {
      CHECK_OK(
          writer->Append(fiber, wire::SnapshotChunk{i, {{1, "key", std::string(1 << 20, 'x')}}}));
    }
    writer.reset();
    disk_.LosePower();
    EXPECT_EQ(store_.Resume(fiber, begin).value().chunks, 4u);
  });
}

TEST_F(SnapshotStoreTest, AResumedFileEndsBehindItsLastChunk) {
  RunInFiber([this](Fiber& fiber) {
    wire::SnapshotBegin begin = BeginOf(kSnapshotGroup, 9);
    begin.transfer = 5;
    const auto writer = store_.Resume(fiber, begin).value().writer;
    const auto before = disk_.Contents();
    CHECK_OK(writer->Append(fiber, wire::SnapshotEnd{}));
    EXPECT_EQ(store_.Resume(fiber, begin).value().chunks, 0u);
    EXPECT_EQ(disk_.Contents(), before);
  });
}

TEST_F(SnapshotStoreTest, AReaderTakesNoChunkForABeginningAndTellsTheSendersSums) {
  RunInFiber([this](Fiber& fiber) {
    CHECK_OK(Stage(fiber, kSnapshotGroup, 9));
    const auto reader = store_.Read(fiber, kSnapshotGroup, raft::Index(9)).value();
    EXPECT_TRUE(reader->ReadBegin(fiber).ok());
    EXPECT_TRUE(absl::IsDataLoss(reader->ReadBegin(fiber).status()));
    EXPECT_TRUE(reader->ReadChunk(fiber).value().has_value());
    EXPECT_FALSE(reader->ReadChunk(fiber).value().has_value());
    EXPECT_EQ(reader->end().rows, 2u);
  });
}

}  // namespace
}  // namespace lockstep::replica
