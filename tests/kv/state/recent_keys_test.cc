#include "kv/state/recent_keys.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace lockstep::kv {
namespace {

void PutRecent(RecentKeys& keys, int64_t count, int64_t version) {
  for (int64_t i = 0; i < count; ++i) {
    const std::string older = absl::StrCat("older", i);
    Newest newest;
    newest.record.create = i;
    newest.record.version = version;
    newest.older = older;
    keys.Put(absl::StrCat("key", i), newest);
  }
}

// Each key that is known must be right.
int64_t CountRecent(RecentKeys& keys, int64_t count, int64_t version) {
  int64_t known = 0;
  for (int64_t i = 0; i < count; ++i) {
    const Newest* const newest = keys.Find(absl::StrCat("key", i));
    if (newest == nullptr) continue;
    ++known;
    EXPECT_EQ(newest->record.create, i);
    EXPECT_EQ(newest->record.version, version);
    EXPECT_EQ(newest->older, absl::StrCat("older", i));
  }
  return known;
}

TEST(RecentKeys, GrowsToKeepMostOfFiftyThousandKeys) {
  RecentKeys keys;
  for (int64_t version = 1; version <= 2; ++version) {
    PutRecent(keys, 50'000, version);
    EXPECT_GT(CountRecent(keys, 50'000, version), 45'000);
  }
}

TEST(RecentKeys, KeepsAllFieldsOfShortAndLongKeys) {
  RecentKeys keys;
  for (const size_t key_bytes : {1U, 60U, 256U}) {
    const std::string key(key_bytes, 'k');
    for (const std::string& older : {std::string(40, 'o'), std::string(), std::string("ab")}) {
      keys.Put(key, {{{9, 1}, 2, 3, 4, "value"}, older.size() / 2, older});
      ASSERT_NE(keys.Find(key), nullptr);
      EXPECT_EQ(EncodeNewest(*keys.Find(key)),
                EncodeNewest({{{9, 1}, 2, 3, 4, ""}, older.size() / 2, older}));
    }
  }
}

TEST(RecentKeys, StopsGrowing) {
  RecentKeys keys;
  PutRecent(keys, 200'000, 1);
  EXPECT_LE(CountRecent(keys, 200'000, 1), 65'536);
}

TEST(RecentKeys, AnErasedKeyDoesNotComeBackWhenItGrows) {
  RecentKeys keys;
  keys.Put("erased", Newest());
  keys.Erase("erased");
  PutRecent(keys, 30'000, 1);
  EXPECT_EQ(keys.Find("erased"), nullptr);
  keys.Clear();
  EXPECT_EQ(CountRecent(keys, 30'000, 1), 0);
}

TEST(RecentKeys, DoesNotKeepVeryLongKeys) {
  RecentKeys keys;
  const std::string key(257, 'k');
  keys.Put(key, Newest());
  EXPECT_EQ(keys.Find(key), nullptr);
}

}  // namespace
}  // namespace lockstep::kv
