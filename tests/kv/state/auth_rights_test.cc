#include "kv/state/auth/auth_rights.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace lockstep::kv {
namespace {

const std::string kZero(1, '\0');

KeySet SetOf(const std::vector<std::pair<std::string, std::string>>& ranges) {
  KeySet set;
  for (const auto& [key, end] : ranges) set.Add(key, end);
  set.Merge();
  return set;
}

TEST(KeySet, OneKeyIsOneKey) {
  const KeySet set = SetOf({{"b", ""}});
  EXPECT_TRUE(set.Covers("b", ""));
  EXPECT_TRUE(set.Covers("b", "b" + kZero));
  EXPECT_FALSE(set.Covers("a", ""));
  EXPECT_FALSE(set.Covers("ba", ""));
  EXPECT_FALSE(set.Covers("b", "c"));
}

// Somebody who may watch one key once could watch everything behind it.
TEST(KeySet, RangeWithoutEndNeedsOneWithoutEnd) {
  EXPECT_FALSE(SetOf({{"b", ""}}).Covers("b", kZero));
  EXPECT_FALSE(SetOf({{"b", "z"}}).Covers("b", kZero));
  const KeySet open = SetOf({{"b", kZero}});
  EXPECT_TRUE(open.Covers("b", kZero));
  EXPECT_TRUE(open.Covers("x", "y"));
  EXPECT_TRUE(open.Covers("\xff\xff", ""));
  EXPECT_FALSE(open.Covers("a", kZero));
  EXPECT_TRUE(SetOf({{kZero, kZero}}).Covers(kZero, kZero));
}

TEST(KeySet, RangesThatTouchAreOne) {
  const KeySet set = SetOf({{"c", "e"}, {"a", "c"}, {"b", "d"}, {"g", "h"}, {"e", ""}});
  EXPECT_TRUE(set.Covers("a", "e"));
  EXPECT_TRUE(set.Covers("a", "e" + kZero));
  EXPECT_FALSE(set.Covers("a", "f"));
  EXPECT_FALSE(set.Covers("d", "h"));
  EXPECT_TRUE(set.Covers("g", "h"));
  EXPECT_TRUE(SetOf({{"a", "c"}, {"b", kZero}, {"x", "y"}}).Covers("a", kZero));
}

TEST(KeySet, RangeThatHoldsNothing) {
  EXPECT_FALSE(SetOf({{"m", "b"}}).Covers("m", ""));
  EXPECT_FALSE(SetOf({{"m", "m"}}).Covers("m", ""));
  const KeySet set = SetOf({{"a", "n"}});
  EXPECT_TRUE(set.Covers("m", "b"));
  EXPECT_FALSE(set.Covers("x", "b"));
  EXPECT_FALSE(KeySet().Covers("x", "b"));
}

TEST(KeySet, HowFarItGoesFromAKeyOn) {
  const KeySet set = SetOf({{"c", "e"}, {"a", "c"}, {"g", ""}, {"x", kZero}});
  EXPECT_EQ(set.EndAfter("a"), "e");
  EXPECT_EQ(set.EndAfter("dzz"), "e");
  EXPECT_EQ(set.EndAfter("e"), std::nullopt);
  EXPECT_EQ(set.EndAfter("g"), "g" + kZero);
  EXPECT_EQ(set.EndAfter("y"), "");
  EXPECT_EQ(KeySet().EndAfter("a"), std::nullopt);
}

TEST(Rights, EachTypeGivesWhatItSays) {
  Rights rights;
  rights.Add({Permission::Type::kRead, "r", ""});
  rights.Add({Permission::Type::kWrite, "w", ""});
  rights.Add({Permission::Type::kReadWrite, "b", ""});
  rights.Merge();
  EXPECT_TRUE(rights.MayRead("r") && !rights.MayWrite("r"));
  EXPECT_TRUE(!rights.MayRead("w") && rights.MayWrite("w"));
  EXPECT_TRUE(rights.MayRead("b") && rights.MayWrite("b"));
  rights.is_root = true;
  EXPECT_TRUE(rights.MayRead(kZero, kZero) && rights.MayWrite(kZero, kZero));
}

}  // namespace
}  // namespace lockstep::kv
