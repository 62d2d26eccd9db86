#include "framework/members/member_book.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "framework/members/keys.h"
#include "framework/members/member_change.h"
#include "framework/store/memory_store.h"
#include "tests/framework/fiber/run_in_fiber.h"

namespace lockstep::replica {
namespace {

class MemberBookTest : public testing::Test {
 protected:
  static Member Named(const std::string& name) { return {NodeId(1), name, {"h:1"}, {}, false, {}}; }
  void Publish(const std::string& name) {
    book_.Apply(EncodeMemberChange({{{MemberStep::Kind::kPublish, Named(name)}}}), {});
  }
  // Whether a batch on an empty store writes the list.
  bool Writes(Fiber& fiber) {
    const auto batch = group_->Begin();
    book_.FinishBatch(*batch);
    return batch->Get(fiber, machine::Column::kSystem, kMembersKey)->has_value();
  }

  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));
  MemberBook book_{InitialList({Named("first")})};
};

TEST_F(MemberBookTest, TheListIsWrittenOnceAndAfterEachChange) {
  RunInFiber([this](Fiber& fiber) {
    EXPECT_TRUE(Writes(fiber));
    Publish("first");
    EXPECT_FALSE(Writes(fiber));
    Publish("second");
    EXPECT_TRUE(Writes(fiber));
  });
}

TEST_F(MemberBookTest, AStateWithoutTheListBeginsWithTheInitialOneAgain) {
  RunInFiber([this](Fiber& fiber) {
    Publish("second");
    ASSERT_TRUE(Writes(fiber));
    ASSERT_TRUE(book_.Load(fiber, *group_->Snapshot()).ok());
    EXPECT_EQ(book_.list()->members[0].name, "first");
    EXPECT_TRUE(Writes(fiber));
  });
}

TEST_F(MemberBookTest, AMalformedListIsDataLoss) {
  RunInFiber([this](Fiber& fiber) {
    const auto damaged = group_->Begin();
    damaged->Put(machine::Column::kSystem, kMembersKey, "x");
    EXPECT_TRUE(absl::IsDataLoss(book_.Load(fiber, *damaged)));
  });
}

}  // namespace
}  // namespace lockstep::replica
