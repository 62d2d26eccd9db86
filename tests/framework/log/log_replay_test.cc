#include "framework/log/log_replay.h"

#include <gtest/gtest.h>

#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

class LogReplay : public testing::Test {
 protected:
  void Apply(wire::GroupRecord record) { CHECK_OK(replay_.Apply(std::move(record))); }
  void Write(uint64_t first, uint64_t last) {
    Apply({kA, {}, {}, Entries(1, 1, first, last).entries, {}});
  }
  void Compact(uint64_t index) { Apply({kA, {}, Meta(index, 1), {}, {}}); }
  void Install(uint64_t index) { Apply({kA, Meta(index, 2), {}, {}, {}}); }
  // "2: 3 4" for the entries 3 and 4.
  std::string Held() {
    std::string text = absl::StrCat(groups_[kA].snapshot.index.value(), ":");
    for (const raft::Entry& entry : groups_[kA].entries) {
      absl::StrAppend(&text, " ", entry.index.value());
    }
    return text;
  }

  std::map<GroupId, RecoveredGroup> groups_;
  Replay replay_{groups_};
};

TEST_F(LogReplay, ASnapshotDropsTheEntriesBehindItToo) {
  Write(1, 5);
  Install(3);
  EXPECT_EQ(Held(), "3:");
}

TEST_F(LogReplay, AnOlderCompactionTakesNoSnapshotBack) {
  Install(3);
  Write(4, 4);
  Compact(2);
  EXPECT_EQ(Held(), "3: 4");
}

// A batch has its compactions before its writes.
TEST_F(LogReplay, EntriesThatACompactionOvertookStayCompacted) {
  Compact(3);
  Write(1, 2);
  EXPECT_EQ(Held(), "3:");
  Write(3, 5);
  EXPECT_EQ(Held(), "3: 4 5");
  EXPECT_TRUE(replay_.Finish().ok());
}

}  // namespace
}  // namespace lockstep::replica
