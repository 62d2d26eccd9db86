#include "kv/state/mvcc/key_counts.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "kv/state/mvcc/keyspace.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class KeyCountsTest : public testing::Test {
 protected:
  static std::string Key(uint64_t number) { return absl::StrCat("k", 1000 + number); }

  // What a walk over the range finds.
  int64_t Walk(const KeyRange& range, int64_t revision) {
    int64_t count = 0;
    kv_.machine.InFiber([&](Fiber& fiber) {
      CHECK_OK(VisitAt(fiber, kv_.machine.store(), range, revision,
                       [&](std::string_view, const Record&) -> absl::StatusOr<bool> {
                         ++count;
                         return true;
                       }));
    });
    return count;
  }
  int64_t Count(const KeyRange& range, int64_t revision) {
    int64_t count = -1;
    kv_.machine.InFiber([&](Fiber& fiber) {
      const auto head = ReadHead(fiber, kv_.machine.store());
      CHECK_OK(head.status());
      const auto counted = counts_.Count(fiber, kv_.machine.store(), *head, range, revision);
      CHECK_OK(counted.status());
      count = *counted;
    });
    return count;
  }

  TestKv kv_;
  KeyCounts counts_{4};
};

TEST_F(KeyCountsTest, AreThoseOfAWalkWhateverHappened) {
  base::SequentialRandom random(7);
  int64_t compacted = 1;
  int64_t revision = 1;
  for (int step = 0; step < 3000; ++step) {
    // The keys come, move upwards and go, so that blocks grow, shrink and are joined.
    const uint64_t base = static_cast<uint64_t>(step) / 10;
    const uint64_t dice = random.Below(100);
    if (dice < 60) {
      revision = kv_.Put(Key(base + random.Below(150)), "v").revision();
    } else if (dice < 75) {
      revision = kv_.Delete(Key(base + random.Below(150))).revision();
    } else if (dice < 78) {
      const uint64_t from = base + random.Below(150);
      revision = kv_.Delete(Key(from), Key(from + 20)).revision();
    } else if (dice < 79 && revision > compacted + 5) {
      compacted = revision - static_cast<int64_t>(random.Below(5));
      ASSERT_EQ(kv_.Compact(compacted).code, GrpcCode::kOk);
    } else {
      const std::string begin = Key(base + random.Below(160));
      const std::string end =
          random.Below(4) == 0 ? std::string(1, '\0') : Key(base + random.Below(200));
      const int64_t at = random.Below(2) == 0
                             ? revision
                             : compacted + static_cast<int64_t>(random.Below(
                                               static_cast<uint64_t>(revision - compacted + 1)));
      const KeyRange range(begin, end);
      ASSERT_EQ(Count(range, at), Walk(range, at)) << step << " " << begin << " " << end;
    }
  }
}

TEST_F(KeyCountsTest, ALimitedAnswerSaysHowManyKeysThereAre) {
  constexpr int kKeys = 9000;
  for (int i = 0; i < kKeys; ++i) kv_.Put(absl::StrCat("a", 10000 + i), "v");
  kv_.Put("b", "v");
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  request.set_range_end("b");
  request.set_limit(10);
  EXPECT_EQ(kv_.Range(request).response.count(), kKeys);
  EXPECT_EQ(kv_.Range(request).response.kvs_size(), 10);
  kv_.Delete("a10005");
  EXPECT_EQ(kv_.Range(request).response.count(), kKeys - 1);
  request.set_revision(kKeys + 1);
  EXPECT_EQ(kv_.Range(request).response.count(), kKeys);
  request.set_limit(0);
  request.set_count_only(true);
  EXPECT_EQ(kv_.Range(request).response.count(), kKeys);
  request.set_revision(100);
  EXPECT_EQ(kv_.Range(request).response.count(), 99);
}

}  // namespace
}  // namespace lockstep::kv
