#include "framework/service/row_cache.h"

#include <gtest/gtest.h>

#include <map>

#include "framework/base/checksum.h"

namespace lockstep::service {
namespace {

TEST(RowCache, NeverReturnsAnOutdatedRow) {
  RowCache cache;
  std::map<std::string, std::optional<std::string>> rows;
  int hits = 0;
  for (int step = 0; step < 100'000; ++step) {
    const uint64_t draw = base::Checksum64(std::to_string(step));
    // Keys are prefixes of each other, and some keys and rows are too large.
    const std::string key(draw % 270, 'k');
    if (const auto found = cache.Find(key)) {
      ASSERT_EQ(std::string(*found), rows[key]) << step;
      ++hits;
    }
    rows[key] = step % 7 == 0 ? std::nullopt : std::optional(std::string((draw >> 32) % 60, 'k'));
    cache.Set(key, rows[key]);
  }
  EXPECT_GT(hits, 50'000);
}

}  // namespace

}  // namespace lockstep::service
