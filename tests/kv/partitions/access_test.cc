#include "kv/partitions/access.h"

#include <gtest/gtest.h>

#include <string>

#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/ranges.pb.h"

namespace lockstep::ranges {
namespace {

class ShopReader final : public Grants {
 public:
  bool MayRead(const Span& span) const override { return Span{"shop/", "shop0"}.Covers(span); }
  bool MayWrite(const Span&) const override { return true; }
};

TEST(Access, OnlyAnUnconfinedUserSeesTheBoundsOfAPartition) {
  const PartitionMap map({{GroupId(3), {"", "clinic/ann"}}, {GroupId(34), {"clinic/ann", ""}}});
  const absl::Status error = absl::UnavailableError(map.partitions()[1].Name() + " has no leader");
  const ShopReader shop;
  EXPECT_EQ(WithBounds(&shop, &map, error).message(), "partition 34 has no leader");
  EXPECT_EQ(WithBounds(nullptr, &map, error).message(),
            R"(partition 34 ("clinic/ann" to the end) has no leader)");
}

TEST(Access, ABlindRangeDeletionLearnsNoKey) {
  v1::CommitRequest commit;
  v1::Write& write = *commit.add_writes();
  write.set_op(v1::Write::DELETE_RANGE);
  write.set_key("shop/");
  write.set_value("shop0");
  const ShopReader shop;
  EXPECT_FALSE(DeletesUnreadableKeys(&shop, commit));
  write.set_key("clinic/");
  EXPECT_TRUE(DeletesUnreadableKeys(&shop, commit));
  const absl::Status error =
      WithoutForeignId(WithoutKeys(LockConflict(MakeId(1, 1), "clinic/\"ann")));
  EXPECT_EQ(error.message(),
            "conflict: another transaction has locked the key (hidden): try again");
  EXPECT_TRUE(IsLockConflict(error));
}

}  // namespace
}  // namespace lockstep::ranges
