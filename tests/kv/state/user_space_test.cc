#include "kv/state/auth/user_space.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/put_growth.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class PutGrowthTest : public testing::Test {
 protected:
  template <typename Request>
  int64_t Growth(const Request& request) {
    int64_t growth = 0;
    kv_.machine.InFiber([&](Fiber& fiber) {
      const auto found = GrowthBy(fiber, kv_.machine.store(), request);
      CHECK_OK(found.status());
      growth = *found;
    });
    return growth;
  }
  int64_t Held() {
    int64_t bytes = 0;
    kv_.machine.InFiber([&](Fiber& fiber) {
      CHECK_OK(VisitNewest(fiber, kv_.machine.store(), KeyRange("a", kNoEnd),
                           [&](std::string_view key, const Record& one) -> absl::StatusOr<bool> {
                             bytes += SizeOf(key, one);
                             return true;
                           }));
    });
    return bytes;
  }
  OpList RandomOps(base::SequentialRandom& random, int depth) {
    OpList ops;
    const uint64_t count = random.Below(4);
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t from = random.Below(30);
      const std::string key = absl::StrCat("k", 10 + from);
      const uint64_t dice = random.Below(depth > 0 ? 4 : 3);
      if (dice < 2) ops.push_back(PutOp(key, std::string(random.Below(50), 'v')));
      if (dice == 2) ops.push_back(DeleteOp(key, absl::StrCat("k", 10 + from + random.Below(6))));
      if (dice == 3) {
        const OpList nested = RandomOps(random, depth - 1);
        ops.push_back(random.Below(2) == 0 ? TxnOp(nested, nested)
                                           : TxnOp(nested, RandomOps(random, depth - 1)));
      }
    }
    return ops;
  }

  TestKv kv_;
};

TEST_F(PutGrowthTest, IsWhatIsAddedToTheNewestVersions) {
  EXPECT_EQ(Growth(PutOp("a", "12345").request_put()), 6);
  kv_.Put("a", "12345");
  kv_.Put("b", "12345");
  EXPECT_EQ(Growth(PutOp("a", "1234567").request_put()), 2);
  EXPECT_EQ(Growth(PutOp("a", "12").request_put()), -3);
  etcdserverpb::PutRequest keeps = PutOp("a", "").request_put();
  keeps.set_ignore_value(true);
  EXPECT_EQ(Growth(keeps), 0);

  EXPECT_EQ(Growth(MakeTxn({PutOp("a", "123456")}, {PutOp("a", "1234567"), PutOp("c", "")})), 3);
  EXPECT_EQ(Growth(MakeTxn({TxnOp({}, {TxnOp({PutOp("c", "1")})})})), 2);
  EXPECT_EQ(Growth(MakeTxn({DeleteOp("a"), PutOp("c", "12345")})), 0) << "a key that moves";
  EXPECT_EQ(Growth(MakeTxn({DeleteOp("a"), DeleteOp("a"), DeleteOp("a", "b"),
                            PutOp("c", std::string(20, 'v'))})),
            15)
      << "what is deleted three times counts once";
  EXPECT_EQ(Growth(MakeTxn({TxnOp({DeleteOp("a")}, {DeleteOp("b")}), PutOp("c", "12345")})), 0);
}

TEST_F(PutGrowthTest, IsNeverLessThanWhatATransactionAdds) {
  base::SequentialRandom random(5);
  int grown = 0;
  for (int step = 0; step < 3000; ++step) {
    const OpList ops = RandomOps(random, 2);
    etcdserverpb::TxnRequest txn = MakeTxn(ops, RandomOps(random, 2));
    if (random.Below(2) == 0) {
      txn.add_compare()->set_key("nothing");  // at version 0, as it is
      if (random.Below(2) == 0) txn.mutable_compare(0)->set_version(1);
    }
    const int64_t before = Held();
    const int64_t growth = Growth(txn);
    if (kv_.Txn(txn).code != GrpcCode::kOk) continue;  // writes a key twice
    const int64_t added = Held() - before;
    ASSERT_LE(added, growth) << step << " " << txn.ShortDebugString();
    grown += added > 0 && added == growth;
  }
  EXPECT_GT(grown, 500) << "and hardly ever more";
}

}  // namespace
}  // namespace lockstep::kv
