#include "kv/partitions/partition_map.h"

#include <gtest/gtest.h>

#include <vector>

namespace lockstep::ranges {
namespace {

PartitionMap MapFromBToX() {
  return PartitionMap({{GroupId(3), {"b", "g"}}, {GroupId(4), {"g", "x"}}});
}

TEST(PartitionMap, ABoundBelongsToThePartitionThatItBegins) {
  const PartitionMap map = MapFromBToX();
  EXPECT_EQ(map.Find("f\xff").value()->group, GroupId(3));
  EXPECT_EQ(map.Find("g").value()->group, GroupId(4));
  EXPECT_TRUE(absl::IsInvalidArgument(map.Find("a").status()));
  EXPECT_TRUE(absl::IsInvalidArgument(map.Find("x").status()));
}

TEST(PartitionMap, ASpanIsCutToThePartitions) {
  const PartitionMap map = MapFromBToX();
  const auto cut = [&](const Span& span) {
    std::vector<Span> pieces;
    for (const auto& [partition, piece] : map.Cut(span)) pieces.push_back(piece);
    return pieces;
  };
  EXPECT_EQ(cut({"", ""}), (std::vector<Span>{{"b", "g"}, {"g", "x"}}));
  EXPECT_EQ(cut({"c", "g"}), (std::vector<Span>{{"c", "g"}}));
  EXPECT_TRUE(cut({"x", ""}).empty());
  EXPECT_TRUE(cut({"d", "d"}).empty());
}

}  // namespace
}  // namespace lockstep::ranges
