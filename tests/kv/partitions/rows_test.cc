#include "kv/partitions/state/rows.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace lockstep::ranges {
namespace {

// All keys of up to three bytes from those that the escaping treats specially, in order.
std::vector<std::string> TrickyKeys() {
  std::vector<std::string> keys = {""};
  for (size_t i = 0; keys[i].size() < 3; ++i) {
    for (const char c : {'\0', '\1', '\2', '\xff'}) keys.push_back(keys[i] + c);
  }
  std::ranges::sort(keys);
  return keys;
}

// A split relies on it.
TEST(PartitionRows, TheRowsOfAKeyLieBeforeThoseOfTheNext) {
  const std::vector<std::string> keys = TrickyKeys();
  for (size_t i = 0; i + 1 < keys.size(); ++i) {
    const std::vector<std::string> rows = {RowsOf(keys[i]), VersionKey(keys[i], kNewest),
                                           VersionKey(keys[i], 1), RowsBehind(keys[i]),
                                           RowsOf(keys[i + 1])};
    EXPECT_TRUE(std::ranges::is_sorted(rows)) << Shown(keys[i]);
    const std::string vote = TaggedKey(keys[i], kVoteTag, MakeId(0, 0));
    EXPECT_LT(vote, RowsBehind(keys[i]));
    EXPECT_EQ(SplitRowKey(vote).value().key, keys[i]);
  }
}

TEST(PartitionRows, AVersionHasTheStatedBytes) {
  const std::string id = MakeId(0x0102, 3);
  EXPECT_EQ(id, std::string("\0\0\0\0\0\0\1\2\0\0\0\0\0\0\0\3", kIdBytes));
  EXPECT_EQ(VersionKey(std::string("a\0", 2), 1),
            std::string("a\0\xff\0\1\xff\xff\xff\xff\xff\xff\xff\xfe", 13));
  EXPECT_EQ(EncodeVersion({1, false, id, "v"}), "\1" + id + "v");
  EXPECT_EQ(EncodeVersion({1, true, id, ""}), "\2" + id);
}

}  // namespace
}  // namespace lockstep::ranges
