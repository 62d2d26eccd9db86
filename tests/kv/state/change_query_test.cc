#include "kv/state/watch/change_query.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class ChangeQueryTest : public testing::Test {
 protected:
  // "2 put a=1, 3 delete a (was 1)"; the bounds of the page are left in page_.
  std::string Ask(const ChangeQuery& query) {
    bytes_ = kv_.machine.Query(EncodeChangeQuery(query));
    const auto outcome = DecodeOutcome(bytes_);
    CHECK(outcome.ok() && outcome->ok());
    page_ = *DecodeChangePage(outcome->body);
    std::string out;
    for (const FoundChange& found : page_.changes) {
      const Change change = *DecodeChange(found.row, found.revision);
      absl::StrAppend(&out, out.empty() ? "" : ", ", found.revision.main,
                      change.is_tombstone ? " delete " : " put ", std::string(change.key));
      if (!change.is_tombstone) absl::StrAppend(&out, "=", std::string(change.record.value));
      if (found.previous.empty()) continue;
      const Change previous = *DecodeChange(found.previous, *change.previous);
      absl::StrAppend(&out, " (was ", std::string(previous.record.value), ")");
    }
    return out;
  }
  static ChangeQuery From(int64_t revision, uint64_t bytes_max = 10'000) {
    ChangeQuery query;
    query.from = revision;
    query.bytes_max = bytes_max;
    return query;
  }

  TestKv kv_;
  std::string bytes_;
  ChangePage page_;
};

TEST_F(ChangeQueryTest, TellsEveryChangeInItsOrder) {
  kv_.Put("a", "1");
  kv_.Put("b", "2");
  kv_.Txn(MakeTxn({PutOp("a", "3"), DeleteOp("b")}));
  EXPECT_EQ(Ask(From(1)), "2 put a=1, 3 put b=2, 4 put a=3, 4 delete b");
  EXPECT_EQ(page_.head, 4);
  EXPECT_EQ(page_.done, 4);
  EXPECT_EQ(page_.compacted, kNeverCompacted);
  EXPECT_EQ(Ask(From(4)), "4 put a=3, 4 delete b");
}

TEST_F(ChangeQueryTest, TellsWhatWasThereBefore) {
  kv_.Put("a", "1");
  kv_.Put("a", "2");
  kv_.Delete("a");
  kv_.Put("a", "3");
  ChangeQuery query = From(2);
  query.wants_previous = true;
  EXPECT_EQ(Ask(query), "2 put a=1, 3 put a=2 (was 1), 4 delete a (was 2), 5 put a=3");
}

TEST_F(ChangeQueryTest, SaysHowFarItLookedThoughThereWasNothing) {
  kv_.Put("a", "1");
  EXPECT_EQ(Ask(From(3)), "");
  EXPECT_EQ(page_.head, 2);
  EXPECT_EQ(page_.done, 2);
  EXPECT_EQ(Ask(From(1'000'000)), "");
  EXPECT_EQ(page_.done, 2);
  ChangeQuery query = From(1);
  query.key = "b";
  query.range_end = "";
  EXPECT_EQ(Ask(query), "");
  EXPECT_EQ(page_.done, 2);
}

TEST_F(ChangeQueryTest, NeverSplitsARevision) {
  kv_.Txn(MakeTxn({PutOp("a"), PutOp("b"), PutOp("c")}));
  kv_.Put("d", "v");
  EXPECT_EQ(Ask(From(2, 1)), "2 put a=v, 2 put b=v, 2 put c=v");
  EXPECT_EQ(page_.done, 2);
  EXPECT_EQ(page_.head, 3);
  EXPECT_EQ(Ask(From(3, 1)), "3 put d=v");
  EXPECT_EQ(page_.done, 3);
}

TEST_F(ChangeQueryTest, ReadsTheWantedKeysAlone) {
  for (const char* key : {"a", "b", "c", "d"}) kv_.Put(key, "v");
  ChangeQuery query = From(1);
  query.key = "b";
  query.range_end = "d";
  EXPECT_EQ(Ask(query), "3 put b=v, 4 put c=v");
  query.range_end = "";
  EXPECT_EQ(Ask(query), "3 put b=v");
}

TEST_F(ChangeQueryTest, ACompactedRevisionStillHasItsChangesAndNothingBeforeIt) {
  kv_.Put("a", "1");
  kv_.Put("a", "2");
  kv_.Delete("a");
  kv_.Put("b", "1");
  kv_.Compact(4);
  EXPECT_EQ(Ask(From(3)), "");
  EXPECT_TRUE(page_.is_compacted);
  EXPECT_EQ(page_.compacted, 4);
  ChangeQuery query = From(4);
  query.wants_previous = true;
  EXPECT_EQ(Ask(query), "4 delete a (was 2), 5 put b=1");
}

TEST_F(ChangeQueryTest, WhoFollowsMissesNothingToACompaction) {
  kv_.Put("a", "1");
  ChangeQuery query = From(3);
  query.follows = true;
  query.wants_previous = true;
  EXPECT_EQ(Ask(query), "");
  kv_.Put("a", "2");
  kv_.Put("a", "3");
  kv_.Delete("a");
  kv_.Put("b", "1");
  kv_.Compact(6);
  EXPECT_EQ(Ask(query), "3 put a=2 (was 1), 4 put a=3 (was 2), 5 delete a (was 3), 6 put b=1");
  EXPECT_FALSE(page_.is_compacted);
  // Others are refused.
  query.follows = false;
  EXPECT_EQ(Ask(query), "");
  EXPECT_TRUE(page_.is_compacted);
}

TEST_F(ChangeQueryTest, WhoFollowsIsToldWhatWasThereBeforeSeveralCompactions) {
  kv_.Put("a", "1");
  ChangeQuery query = From(3);
  query.follows = true;
  query.wants_previous = true;
  Ask(query);
  kv_.Put("a", "2");
  kv_.Put("b", "1");
  kv_.Put("b", "2");
  kv_.Compact(4);
  kv_.Compact(5);
  EXPECT_EQ(Ask(query), "3 put a=2 (was 1), 4 put b=1, 5 put b=2 (was 1)");
}

TEST_F(ChangeQueryTest, WhoFollowsMayAskForWhatWasThereBeforeAfterACompaction) {
  kv_.Put("a", "1");
  ChangeQuery query = From(3);
  query.follows = true;
  Ask(query);
  kv_.Put("a", "2");
  kv_.Put("b", "1");
  kv_.Compact(4);
  query.wants_previous = true;
  EXPECT_EQ(Ask(query), "3 put a=2 (was 1), 4 put b=1");
}

// While much is deleted others run, and may begin to follow in the middle of the revision.
TEST_F(ChangeQueryTest, WhoBeginsToFollowWhileMuchIsDeletedIsToldOfAllOfIt) {
  constexpr int kKeys = 9000;  // their deletion is more than is remembered
  const std::string long_name(1000, 'k');
  for (int i = 0; i < kKeys; ++i) kv_.Put(absl::StrCat(long_name, i), "");
  ChangeQuery query = From(kKeys + 2);
  query.follows = true;
  Ask(query);
  kv_.Put("a", "1");
  query.from = kKeys + 3;
  const MapStore before = kv_.machine.store();
  const auto keys_left = [&] { return kv_.machine.store().rows(machine::Column::kPrimary).size(); };
  bool is_deleted = false;
  fiber::Scope scope(kv_.machine.scheduler());
  scope.Spawn("follower", [&](Fiber& fiber) {
    while (keys_left() > kKeys / 20) fiber.Yield();
    EXPECT_FALSE(is_deleted);
    CHECK_OK(kv_.machine.machine().Query(fiber, EncodeChangeQuery(query), before).status());
  });
  scope.Spawn("deletion", [&](Fiber& fiber) {
    MachineOnMap::Context context(kv_.machine.store());
    const auto command =
        EncodeCommand(CommandKind::kDeleteRange, DeleteOp("k", "l").request_delete_range());
    CHECK_OK(kv_.machine.machine().Apply(fiber, command, context).status());
    is_deleted = true;
  });
  kv_.machine.scheduler().RunReady();
  ASSERT_TRUE(is_deleted);
  query.bytes_max = 1'000'000'000;
  Ask(query);
  EXPECT_EQ(page_.changes.size(), size_t{kKeys});
}

TEST_F(ChangeQueryTest, WhoFollowsIsServedPageByPage) {
  ChangeQuery query = From(2, 1);
  query.follows = true;
  Ask(query);
  kv_.Txn(MakeTxn({PutOp("a"), PutOp("b")}));
  kv_.Put("c", "1");
  EXPECT_EQ(Ask(query), "2 put a=v, 2 put b=v");
  EXPECT_EQ(page_.done, 2);
  query.from = 3;
  EXPECT_EQ(Ask(query), "3 put c=1");
  EXPECT_EQ(page_.done, 3);
}

TEST_F(ChangeQueryTest, WhoStoppedFollowingIsForgotten) {
  ChangeQuery query = From(2);
  query.follows = true;
  Ask(query);
  const std::string large(1'000'000, 'x');
  for (int i = 0; i < 20; ++i) kv_.Put("a", large);
  kv_.Compact(20);
  Ask(query);
  EXPECT_TRUE(page_.is_compacted);
}

TEST_F(ChangeQueryTest, RefusesWhatIsNoQuery) {
  for (const std::string body : {"", "\x01", "\x01\x02", "\x01\x02\x01\x05k"}) {
    const std::string answer =
        kv_.machine.Query(std::string(1, static_cast<char>(CommandKind::kChanges)) + body);
    EXPECT_EQ(answer, EncodeRefusal(kUnknownCommand));
  }
  EXPECT_EQ(kv_.machine.Query(EncodeChangeQuery(From(-1))), EncodeRefusal(kUnknownCommand));
  EXPECT_FALSE(DecodeChangePage("\x05").ok());
  EXPECT_FALSE(DecodeChangePage(std::string("\x05\x01\0\x05\x03\x01\x09z", 7)).ok());
}

}  // namespace
}  // namespace lockstep::kv
