#include "kv/state/mvcc/key_sizes.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "kv/state/mvcc/keyspace.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class KeySizesTest : public testing::Test {
 protected:
  static std::string Key(uint64_t number) { return absl::StrCat("k", 1000 + number); }
  static KeySet SetOf(const std::vector<std::pair<std::string, std::string>>& ranges) {
    KeySet keys;
    for (const auto& [begin, end] : ranges) keys.Add(begin, end);
    keys.Merge();
    return keys;
  }

  // What a walk over the ranges finds.
  int64_t Walk(const KeySet& keys, const MapStore& store) {
    int64_t bytes = 0;
    kv_.machine.InFiber([&](Fiber& fiber) {
      for (const KeyRange& range : keys.Ranges()) {
        CHECK_OK(VisitNewest(fiber, store, range,
                             [&](std::string_view key, const Record& one) -> absl::StatusOr<bool> {
                               bytes += static_cast<int64_t>(key.size() + one.value.size());
                               return true;
                             }));
      }
    });
    return bytes;
  }
  int64_t Sum(const KeySet& keys, const MapStore& store) {
    int64_t bytes = -1;
    kv_.machine.InFiber([&](Fiber& fiber) {
      const auto head = ReadHead(fiber, store);
      CHECK_OK(head.status());
      const auto sum = sizes_.Sum(fiber, store, *head, keys);
      CHECK_OK(sum.status());
      bytes = *sum;
    });
    return bytes;
  }
  void Sweep() {
    std::string answer;
    do {
      answer = kv_.machine.Apply(EncodeCommand(CommandKind::kSweep, ""));
    } while (answer.size() > 1);
  }

  TestKv kv_;
  KeySizes sizes_{12};
};

TEST_F(KeySizesTest, AreThoseOfAWalkWhateverHappened) {
  base::SequentialRandom random(11);
  const auto key = [&] { return Key(random.Below(60)); };
  const auto value = [&] { return std::string(random.Below(40), 'v'); };
  int64_t revision = 1;
  int64_t compacted = 1;
  std::vector<KeySet> sets;
  for (int step = 0; step < 6000; ++step) {
    const uint64_t dice = random.Below(100);
    if (dice < 45) {
      revision = kv_.Put(key(), value()).revision();
    } else if (dice < 55) {
      revision = kv_.Delete(key()).revision();
    } else if (dice < 57) {
      const uint64_t from = random.Below(60);
      revision = kv_.Delete(Key(from), Key(from + 10)).revision();
    } else if (dice < 65) {
      const uint64_t from = random.Below(30);
      revision = kv_.Txn(MakeTxn({PutOp(Key(from), value()), PutOp(Key(from + 1), value()),
                                  DeleteOp(Key(from + 2), Key(from + 5))}))
                     .revision();
    } else if (dice < 66 && revision > compacted + 5) {
      compacted = revision - static_cast<int64_t>(random.Below(5));
      ASSERT_EQ(kv_.Compact(compacted).code, GrpcCode::kOk);
      if (random.Below(2) == 0) Sweep();
    } else if (dice < 70 || sets.empty()) {
      const std::string end = random.Below(5) == 0 ? std::string(1, '\0') : "";
      const uint64_t from = random.Below(60);
      sets.push_back(SetOf({{key(), end}, {Key(from), Key(from + random.Below(20) + 1)}}));
      if (sets.size() > 5) sets.erase(sets.begin());
    } else {
      const KeySet& keys = sets[random.Below(sets.size())];
      ASSERT_EQ(Sum(keys, kv_.machine.store()), Walk(keys, kv_.machine.store())) << step;
    }
  }
}

TEST_F(KeySizesTest, WhoSeesAnOlderStateIsToldOfThatAndConfusesNobody) {
  for (uint64_t i = 0; i < 20; ++i) kv_.Put(Key(i), "old");
  const MapStore older = kv_.machine.store();
  for (uint64_t i = 0; i < 20; i += 2) kv_.Put(Key(i), "newer");
  const KeySet one = SetOf({{Key(0), Key(5)}});
  const KeySet other = SetOf({{Key(7), Key(15)}});
  EXPECT_EQ(Sum(one, kv_.machine.store()), 5 * 5 + 3 * 5 + 2 * 3);
  EXPECT_EQ(Sum(other, older), 8 * 5 + 8 * 3);
  EXPECT_EQ(Sum(other, kv_.machine.store()), 8 * 5 + 4 * 5 + 4 * 3);
}

TEST_F(KeySizesTest, ManyChangesAreNotFollowedOneByOne) {
  const KeySet keys = SetOf({{Key(0), Key(10)}});
  kv_.Put(Key(1), "first");
  EXPECT_EQ(Sum(keys, kv_.machine.store()), 10);
  for (int i = 0; i < 1500; ++i) kv_.Put(Key(i % 3), std::string(static_cast<size_t>(i), 'v'));
  EXPECT_EQ(Sum(keys, kv_.machine.store()), Walk(keys, kv_.machine.store()));
}

}  // namespace
}  // namespace lockstep::kv
