// A transaction gets credit once for each version that it removes.
#include "kv/state/mvcc/put_growth.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

// The store has the key "a", of ten bytes with its value.
int64_t GrowthOverTenBytes(const OpList& ops) {
  TestKv kv;
  kv.Put("a", "123456789");
  int64_t growth = 0;
  kv.machine.InFiber(
      [&](Fiber& fiber) { growth = GrowthBy(fiber, kv.machine.store(), MakeTxn(ops)).value(); });
  return growth;
}

TEST(PutGrowth, NestedTransactionsDoNotFreeAKeyTwice) {
  const auto deletion = DeleteOp("a");
  const auto large = PutOp("b", std::string(29, 'v'));
  EXPECT_EQ(GrowthOverTenBytes({deletion, TxnOp({deletion}, {deletion}), large}), 20);
  EXPECT_EQ(GrowthOverTenBytes({TxnOp({deletion, large}), deletion}), 20);
  EXPECT_EQ(GrowthOverTenBytes({TxnOp({}, {deletion, large}), deletion}), 20);
  EXPECT_EQ(
      GrowthOverTenBytes({DeleteOp("a", std::string(1, '\0')), PutOp("a", std::string(29, 'v'))}),
      20);
}

TEST(PutGrowth, APutThatKeepsTheValueFreesNothing) {
  auto put = PutOp("a", "");
  put.mutable_request_put()->set_ignore_value(true);
  EXPECT_EQ(GrowthOverTenBytes({put, PutOp("b")}), 2);
}

}  // namespace
}  // namespace lockstep::kv
