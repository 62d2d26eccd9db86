#include "kv/api/watch/watcher_index.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "kv/api/watch/watch_stream.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {
namespace {

const std::string kNoEnd(1, '\0');

class WatcherIndexTest : public testing::Test {
 protected:
  Watcher& Add(const std::string& key, const std::string& end = "") {
    WatchWish wish;
    wish.key = key;
    wish.range_end = end;
    watchers_.push_back(
        std::make_unique<Watcher>(stream_, static_cast<int64_t>(watchers_.size()), wish));
    index_.Add(*watchers_.back());
    return *watchers_.back();
  }
  void Remove(size_t at) {
    index_.Remove(*watchers_[at]);
    watchers_.erase(watchers_.begin() + static_cast<int64_t>(at));
  }
  std::vector<int64_t> Who(const std::string& key) const {
    std::vector<int64_t> ids;
    index_.Visit(key, [&](const Watcher& watcher) { ids.push_back(watcher.id); });
    std::sort(ids.begin(), ids.end());
    return ids;
  }
  // The same, one by one.
  std::vector<int64_t> Expected(const std::string& key) const {
    std::vector<int64_t> ids;
    for (const auto& watcher : watchers_) {
      const KeyRange range(watcher->wish.key, watcher->wish.range_end);
      if (key >= range.begin() && range.EndsAfter(key)) ids.push_back(watcher->id);
    }
    std::sort(ids.begin(), ids.end());
    return ids;
  }
  ~WatcherIndexTest() override {
    while (!watchers_.empty()) Remove(watchers_.size() - 1);
  }

  using Ids = std::vector<int64_t>;
  WatchAllowance allowance_{{}};
  WatchStream stream_{{}, allowance_};
  WatcherIndex index_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
};

TEST_F(WatcherIndexTest, FindsPointsRangesAndOpenEnds) {
  Add("b");
  Add("b", "d");
  Add("c", kNoEnd);
  Add(kNoEnd, kNoEnd);
  Add("b");
  EXPECT_EQ(Who("a"), Ids({3}));
  EXPECT_EQ(Who("b"), Ids({0, 1, 3, 4}));
  EXPECT_EQ(Who("c"), Ids({1, 2, 3}));
  EXPECT_EQ(Who("d"), Ids({2, 3}));
  EXPECT_EQ(Who("ba"), Ids({1, 3}));
}

TEST_F(WatcherIndexTest, ForgetsWhoIsRemoved) {
  Add("b", "d");
  Add("b", "d");
  Add("b");
  Remove(0);
  EXPECT_EQ(Who("b"), Ids({1, 2}));
  EXPECT_EQ(index_.size(), 2u);
  Remove(0);
  Remove(0);
  EXPECT_EQ(Who("b"), Ids());
  EXPECT_TRUE(index_.empty());
}

TEST_F(WatcherIndexTest, AgreesWithAWalkOverAllWatchers) {
  base::SequentialRandom random(7);
  const auto key = [&] {
    return std::string(1 + random.Below(2), static_cast<char>('a' + random.Below(12)));
  };
  for (int step = 0; step < 3000; ++step) {
    if (watchers_.size() > 60 || (!watchers_.empty() && random.Below(3) == 0)) {
      Remove(random.Below(watchers_.size()));
    } else {
      const uint64_t kind = random.Below(4);
      Add(key(), kind == 0 ? "" : kind == 1 ? kNoEnd : key());
    }
    const std::string asked = key();
    ASSERT_EQ(Who(asked), Expected(asked)) << "step " << step << ", key " << asked;
  }
}

}  // namespace
}  // namespace lockstep::kv
