#include <gtest/gtest.h>

#include <string>

#include "tests/kv/api/watch_testing.h"

namespace lockstep::kv {
namespace {

// With their previous values, the deletions of these keys take three parts.
class LargeRevisionTest : public WatchTest {
 protected:
  static constexpr int kKeys = 20;
  static constexpr size_t kValueBytes = size_t{1} << 20;

  LargeRevisionTest() {
    for (int i = 0; i < kKeys; ++i)
      kv_.Put(absl::StrCat("k", 10 + i), std::string(kValueBytes, 'v'));
    all_.mutable_create_request()->set_prev_kv(true);
  }

  etcdserverpb::WatchRequest all_ = CreateOf("k", "l");
};

TEST_F(LargeRevisionTest, EachWatcherGetsItInOneResponseAndGoesOn) {
  // There is room for one of the two large responses at a time.
  Serve({.watch_limits = {.revision_bytes_max = 30 * kValueBytes}});
  WatchCall& whole = Open();
  Ask(whole, all_);
  Ask(whole, all_);
  WatchCall& others = Open();
  Ask(others, CreateOf("k29"));
  Ask(others, CreateOf("x"));
  // The two changes of k29 are in different parts.
  ASSERT_TRUE(
      Call(kTxn, MakeTxn({TxnOp({PutOp("k29", "new")}), TxnOp({DeleteOp("k", "l")})})).ok());
  Pass(Seconds(1));
  ASSERT_EQ(whole.responses.size(), 2u);
  for (const auto& response : whole.responses) {
    EXPECT_EQ(response.events_size(), 1 + kKeys);
    for (const auto& event : response.events())
      EXPECT_EQ(event.prev_kv().value().size(), kValueBytes);
  }
  EXPECT_EQ(Heard(others), Lines({"0 @22: put k29=new, delete k29"}));
  Put("x", "1");
  Put("k29", "2");
  EXPECT_EQ(Heard(others), Lines({"1 @23: put x=1", "0 @24: put k29=2"}));
  EXPECT_EQ(services_->unsynced_watches(), 0u);
}

TEST_F(LargeRevisionTest, OnlyTheWatcherThatExceedsTheLimitIsCancelled) {
  Serve({.watch_limits = {.revision_bytes_max = 10 * kValueBytes}});
  WatchCall& call = Open();
  Ask(call, all_);
  Ask(call, CreateOf("k29"));
  Delete("k", "l");
  Pass(Seconds(1));
  EXPECT_EQ(Heard(call), Lines({"0 canceled compacted 23", "1 @22: delete k29"}));
}

}  // namespace
}  // namespace lockstep::kv
