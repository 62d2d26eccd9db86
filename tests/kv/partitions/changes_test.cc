// The changes of one partition in the cases that simulations rarely reach.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tests/kv/partitions/partition_rig.h"

namespace lockstep::ranges {
namespace {

struct FeedRig final {
  void Write(v1::Write::Op op, const std::vector<std::string>& keys, const std::string& value) {
    internal::Command command;
    command.mutable_part()->set_id(MakeId(rig.now(), 0));
    command.mutable_part()->set_allows_large_ranges(true);
    for (const std::string& key : keys) {
      v1::Write& write = *command.mutable_part()->add_writes();
      write.set_op(op);
      write.set_key(key);
      write.set_value(value);
    }
    EXPECT_EQ(rig.Apply(command.SerializeAsString()).code(), internal::Result::DONE);
  }

  // Those of the keys from "x" on.
  std::string ChangesAfter(Stamp after, uint64_t page_bytes = kPageBytesMax) {
    internal::Query query;
    internal::Query::Read& read = *query.mutable_read();
    read.mutable_range()->mutable_range()->set_begin("x");
    read.set_changes_after(after);
    read.set_stamp(rig.now());
    read.set_bytes_max(page_bytes);
    for (std::string text;;) {
      const internal::Answer answer = rig.Ask(query.SerializeAsString());
      if (answer.result().code() != internal::Result::DONE)
        return internal::Result::Code_Name(answer.result().code());
      for (const v1::Change& one : answer.changes())
        absl::StrAppend(&text, one.key(), one.deleted() ? "-" : "+", one.stamp(), " ");
      if (!answer.has_rest()) return text;
      *read.mutable_range()->mutable_range() = answer.rest();
      read.set_seen(answer.seen());
    }
  }

  PartitionRig rig;
};

void WithFeedRig(void (*test)(FeedRig&)) {
  fiber::Scheduler scheduler;
  fiber::Scope scope(scheduler);
  scope.Spawn("test", [&](Fiber& fiber) {
    FeedRig feed{PartitionRig(fiber, {})};
    test(feed);
  });
  scheduler.RunReady();
  EXPECT_EQ(scope.size(), 0U);
}

TEST(PartitionChanges, ExpandingTombstonesDoesNotAlterThem) {
  WithFeedRig([](FeedRig& feed) {
    std::vector<std::string> keys = {"x", "y", "z"};
    for (int i = 0; i < 1000; ++i) keys.push_back(absl::StrCat("k", i));
    feed.Write(v1::Write::PUT, keys, "");
    EXPECT_EQ(feed.ChangesAfter(1001), "");  // starts the journal
    feed.Write(v1::Write::DELETE_RANGE, {"k"}, "");
    feed.Write(v1::Write::PUT, {"x"}, "");
    feed.Write(v1::Write::DELETE, {"y"}, "");
    feed.Write(v1::Write::DELETE_RANGE, {"k"}, "");
    EXPECT_EQ(feed.rig.CountRows(kOpenRows), 2U);
    internal::Command expand;
    expand.set_expand(true);
    for (int i = 0; i < 3; ++i) {
      for (const uint64_t page_bytes : {size_t{1}, kPageBytesMax})
        EXPECT_EQ(feed.ChangesAfter(1001, page_bytes), "x-1002 x+1003 x-1005 y-1002 z-1002 ");
      EXPECT_EQ(feed.ChangesAfter(1002), "x+1003 x-1005 ");
      feed.rig.Apply(expand.SerializeAsString());
    }
    EXPECT_EQ(feed.rig.CountRows(kOpenRows), 0U);
  });
}

TEST(PartitionChanges, BeforeTheHorizonOnlyAQuietPartitionAnswers) {
  WithFeedRig([](FeedRig& feed) {
    feed.Write(v1::Write::PUT, {"x"}, "");
    feed.Write(v1::Write::DELETE, {"x"}, "");
    feed.rig.Pass(kDefaultHistory);
    internal::Command command;
    command.mutable_sweep()->set_horizon(2000);
    command.mutable_sweep()->add_keys("x");
    feed.rig.Apply(command.SerializeAsString());
    EXPECT_EQ(feed.ChangesAfter(1001), "TOO_OLD");
    EXPECT_EQ(feed.ChangesAfter(1002), "");
  });
}

}  // namespace
}  // namespace lockstep::ranges
