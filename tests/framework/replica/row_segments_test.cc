#include "framework/replica/row_segments.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "framework/members/keys.h"
#include "framework/store/memory_store.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

TEST(RowSegmentBytes, OnlyAWholeTableOfThisVersionIsRead) {
  RowSegmentTable table{7, {{"from", GroupId(8)}}, {GroupId(5), GroupId(6)}};
  const std::string bytes = EncodeSegments(table);
  EXPECT_EQ(DecodeSegments(bytes).value(), table);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_TRUE(absl::IsDataLoss(DecodeSegments(bytes.substr(0, size)).status())) << size;
  }
  EXPECT_FALSE(DecodeSegments(bytes + "x").ok());
  EXPECT_FALSE(DecodeSegments("\x02" + bytes.substr(1)).ok());
  table.segments.push_back({"more", GroupId(9)});
  EXPECT_FALSE(DecodeSegments(EncodeSegments(table)).ok());
}

// One store through several processes, each of which dies after `commits_left` commits.
struct SegmentedRows final {
  static constexpr GroupId kId{4};

  absl::Status Start(Fiber& fiber) {
    rows = store.Group(kId);
    segments =
        std::make_unique<RowSegments>(kId, store, *rows,
                                      [this](Fiber& writing, machine::GroupStore& to,
                                             std::unique_ptr<machine::StoreTransaction> change) {
                                        if (commits_left-- == 0) return absl::AbortedError("died");
                                        return to.Commit(writing, std::move(change));
                                      });
    return segments->Open(fiber);
  }
  // The snapshot has a row `key` in each column.
  absl::Status Install(Fiber& fiber, uint64_t index, const std::string& key) {
    const auto writer = snapshots.Begin(fiber, kId, raft::Index(index)).value();
    CHECK_OK(writer->Append(
        fiber,
        wire::SnapshotChunk{
            0, {{0, std::string(kSegmentsKey), "the sender's"}, {0, key, ""}, {1, key, ""}}}));
    CHECK_OK(writer->Append(fiber, wire::SnapshotChunk{1, {{2, key, ""}, {3, key, ""}}}));
    CHECK_OK(writer->Append(fiber, wire::SnapshotEnd{}));
    CHECK_OK(writer->Commit(fiber));
    const auto reader = snapshots.Read(fiber, kId, raft::Index(index)).value();
    return segments->Replace(fiber, reader.get(), Meta(index, 1));
  }
  // The applied index and all keys but the table's.
  static std::string Show(Fiber& fiber, machine::GroupStore& group) {
    const auto view = group.Snapshot();
    std::string index;
    std::string keys;
    for (size_t column = 0; column < machine::kColumnCount; ++column) {
      const auto found = view->ReadRows(fiber, static_cast<machine::Column>(column), "", 1 << 20);
      for (const machine::Row& row : found.value()) {
        if (row.key == kAppliedKey) {
          index = std::to_string(wire::DecodeSnapshotMeta(row.value).value().index.value());
        } else if (row.key != kSegmentsKey) {
          keys += " " + row.key;
        }
      }
    }
    return index + keys;
  }
  void ExpectOnly(Fiber& fiber, const std::string& state) {
    EXPECT_EQ(Show(fiber, *rows), state);
    EXPECT_EQ(Show(fiber, *OpenGroupRows(fiber, store, kId).value()), state);
    EXPECT_EQ(rows->DiskBytes(), store.DiskBytes()) << "rows are left under another prefix";
    const auto table = rows->Snapshot()->Get(fiber, machine::Column::kSystem, kSegmentsKey);
    EXPECT_TRUE(DecodeSegments(table.value().value()).value().dead.empty());
  }

  int commits_left = -1;  // negative: it never dies
  MemoryDisk disk;
  SnapshotStore snapshots{disk, "snapshots"};
  store::MemoryStore store;
  std::unique_ptr<machine::GroupStore> rows;
  std::unique_ptr<RowSegments> segments;
};

TEST(RowSegmentsTest, ACrashAtAnyCommitLeavesTheOldStateOrTheNewOneAndNoOtherRows) {
  RunInFiber([](Fiber& fiber) {
    // The dead prefix, two chunks, the change, and the table without dead prefixes.
    for (int commits = 0; commits <= 5; ++commits) {
      SCOPED_TRACE(commits);
      SegmentedRows node;
      CHECK_OK(node.Start(fiber));
      node.ExpectOnly(fiber, "");
      CHECK_OK(node.Install(fiber, 10, "old"));
      node.commits_left = commits;
      EXPECT_EQ(node.Install(fiber, 20, "new").ok(), commits == 5);
      CHECK_OK(node.Start(fiber));
      node.ExpectOnly(fiber, commits < 4 ? "10 old old old old" : "20 new new new new");
      node.commits_left = -1;
      CHECK_OK(node.Install(fiber, 30, "last"));
      node.ExpectOnly(fiber, "30 last last last last");
      CHECK_OK(node.segments->Replace(fiber, nullptr, {}));
      node.ExpectOnly(fiber, "");
    }
  });
}

}  // namespace
}  // namespace lockstep::replica
