// What requests cost, in reads of the store and in turns that they give to other fibers.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/state/auth/auth_checks.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/put_growth.h"
#include "kv/state/mvcc/range_writer.h"
#include "kv/state/paced_response.h"
#include "tests/kv/state/lessor_testing.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::kv {
namespace {

class RequestCostTest : public LessorTest {
 protected:
  struct Cost final {
    int reads = 0;
    int yields = 0;
  };

  static std::string Key(const char* prefix, int number) {
    return prefix + std::to_string(10'000 + number);
  }
  // One revision and seven bytes for each key.
  void Fill(const char* prefix, int count, int64_t lease = 0) {
    for (int i = 0; i < count; ++i) PutWith(Key(prefix, i), lease);
  }
  void Overwrite(int times) {
    for (int i = 0; i < times; ++i) kv_.Put("z", "v");
  }
  const Head& head() { return kv_.machine.machine().head(); }

  Cost CostOf(const std::function<void(Fiber&, CountingStore&)>& work) {
    CountingStore store(kv_.machine.store());
    fiber::Scheduler& scheduler = kv_.machine.scheduler();
    fiber::Scope scope(scheduler);
    scope.Spawn("work", [&](Fiber& fiber) { work(fiber, store); });
    int turns = 0;
    for (; scheduler.ready_count() > 0; ++turns) scheduler.RunOne();
    return {store.reads(), turns - 1};
  }
  Cost Apply(const std::string& command) {
    return CostOf([&](Fiber& fiber, CountingStore& store) {
      MachineOnMap::Context context(store);
      EXPECT_EQ(kv_.machine.machine().Apply(fiber, command, context).value().at(0), 0);
    });
  }
  Cost Count(std::string_view end, int64_t expected, int64_t revision = 0) {
    return CostOf([&](Fiber& fiber, CountingStore& store) {
      EXPECT_EQ(counts_
                    .Count(fiber, store, head(), KeyRange("a", end),
                           revision > 0 ? revision : head().revision)
                    .value(),
                expected);
    });
  }
  Cost Sum(std::string_view begin, std::string_view end, int64_t expected) {
    KeySet keys;
    keys.Add(begin, end);
    keys.Merge();
    return CostOf([&](Fiber& fiber, CountingStore& store) {
      EXPECT_EQ(sizes_.Sum(fiber, store, head(), keys).value(), expected);
    });
  }

  KeyCounts counts_{2};
  KeySizes sizes_{5};
};

TEST_F(RequestCostTest, AGuardedPutOfARecentKeyReadsNothing) {
  Overwrite(1);
  const int64_t revision = head().revision;
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key("z");
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(revision);
  txn.add_success()->mutable_request_put()->set_key("z");
  // The second time, the compare fails.
  for (int time = 0; time < 2; ++time) {
    EXPECT_EQ(Apply(EncodeCommand(CommandKind::kTxn, txn.SerializeAsString())).reads, 0);
    EXPECT_EQ(head().revision, revision + 1);
  }
}

TEST_F(RequestCostTest, ACountReadsTheChangesSinceTheLastAndTwoBlocks) {
  Fill("a", 1024);  // The blocks fill two parts exactly.
  Count("b", 1024);
  for (int i = 500; i < 530; ++i) EXPECT_LE(Count(Key("a", i), i).reads, 4);
  kv_.Compact(kv_.Delete(Key("a", 512)).revision());
  EXPECT_LE(Count(Key("a", 513), 512).reads, 8);
  // The last block grows, and is divided.
  Fill("b", 100);
  EXPECT_LE(Count("c", 1123).reads, 220);
  EXPECT_LE(Count(Key("b", 91), 1114).reads, 4);
}

TEST_F(RequestCostTest, AnEvictedCountIsDerivedFromALaterOne) {
  Fill("a", 1000);
  for (int revision = 901; revision < 965; ++revision) Count("b", revision - 1, revision);
  EXPECT_EQ(Count(kNoEnd, 900, 901).reads, 2) << "64 revisions are cached";
  Count("b", 964, 965);
  const int reads = Count(kNoEnd, 901, 902).reads;
  EXPECT_GT(reads, 2);
  EXPECT_LT(reads, 10);
  EXPECT_LT(Count(kNoEnd, 895, 896).reads, 15);
}

TEST_F(RequestCostTest, AFirstCountReadsOnlyItsPrefix) {
  Fill("a", 100);
  Fill("b", 1000);
  EXPECT_LT(Count("a2", 100).reads, 150);
}

TEST_F(RequestCostTest, APageCostsItsLimitWithFiltersAndInTransactions) {
  Fill("a", 9000);
  etcdserverpb::RequestOp op = RangeOp("a");
  etcdserverpb::RangeRequest& range = *op.mutable_request_range();
  range.set_range_end("b");
  for (const int limit : {10, 4000, 5000}) {
    range.set_limit(limit);
    range.set_min_mod_revision(limit == 10 ? 5 : 0);
    EXPECT_EQ(kv_.Range(range).response.count(), 9000);
    for (const std::string& query : {EncodeCommand(CommandKind::kRange, range),
                                     EncodeCommand(CommandKind::kTxn, MakeTxn({op}))}) {
      const Cost cost = CostOf([&](Fiber& fiber, CountingStore& store) {
        EXPECT_EQ(kv_.machine.machine().Query(fiber, query, store).value().at(0), 0);
      });
      EXPECT_LT(cost.reads, limit + 400);
    }
  }
}

TEST_F(RequestCostTest, HashingAndEncodingLetOthersRun) {
  for (int i = 0; i < 30; ++i) kv_.Put(Key("a", i), std::string(100'000, 'v'));
  const Cost hashed = CostOf([&](Fiber& fiber, CountingStore& store) {
    EXPECT_TRUE(
        kv_.machine.machine().Query(fiber, EncodeCommand(CommandKind::kHashKv, ""), store).ok());
  });
  EXPECT_GT(hashed.yields, 0);
  etcdserverpb::RequestOp deletion = DeleteOp("a", "b");
  deletion.mutable_request_delete_range()->set_prev_kv(true);
  auto response = kv_.Txn(MakeTxn({PutOp("z"), TxnOp({RangeOp("z")}), deletion})).response;
  const std::string expected = EncodeResponse(response);
  const Cost encoded = CostOf(
      [&](Fiber& fiber, CountingStore&) { EXPECT_TRUE(EncodePaced(fiber, response) == expected); });
  EXPECT_GT(encoded.yields, 0);
}

TEST_F(RequestCostTest, FewKeysAreReadAgainRatherThanManyChanges) {
  Fill("a", 10);
  Count("b", 10);
  Sum("a", "b", 70);
  Overwrite(1100);
  EXPECT_LT(Count("b", 10).reads, 30);
  EXPECT_LT(Sum("a", "b", 70).reads, 30);
  EXPECT_EQ(Sum("a", "b", 70).reads, 0);
}

TEST_F(RequestCostTest, ASumReadsTheChangesSinceTheLast) {
  Fill("a", 1200);
  Sum("a", "b", 8400);
  Overwrite(1100);
  const Cost followed = Sum("a", "b", 8400);
  EXPECT_EQ(followed.reads, 1101);
  EXPECT_EQ(followed.yields, 5);
  EXPECT_EQ(Sum("a", "b", 8400).reads, 0);
  kv_.Compact(kv_.Delete(Key("a", 0)).revision());
  EXPECT_LE(Sum("a", "b", 8393).reads, 3);
}

TEST_F(RequestCostTest, SumsKeepALimitedNumberOfBorders) {
  Fill("a", 1);
  Sum("a", "f", 7);
  kv_.Delete("a", "f");
  Sum("a", "f", 0);
  EXPECT_EQ(Sum("b", "c", 0).reads, 0) << "a part of nothing is nothing";
  EXPECT_EQ(Sum("c", "d", 0).reads, 0);
  EXPECT_GT(Sum("c", "d", 0).reads, 0);
}

TEST_F(RequestCostTest, OneKeyCostsOneReadAndARecentOneNone) {
  const std::string put = EncodeCommand(CommandKind::kPut, PutOp("a").request_put());
  EXPECT_EQ(Apply(put).reads, 1);
  EXPECT_EQ(Apply(put).reads, 0);
  const std::string get = EncodeCommand(CommandKind::kRange, RangeOp("a").request_range());
  const Cost cost = CostOf([&](Fiber& fiber, CountingStore& store) {
    EXPECT_TRUE(kv_.machine.machine().Query(fiber, get, store).ok());
  });
  EXPECT_EQ(cost.reads, 2) << "the head and the key";
  EXPECT_EQ(cost.yields, 0);
}

TEST_F(RequestCostTest, LongWorkOnLeasesLetsOthersRun) {
  Grant(7, 10);
  Fill("a", 512, 7);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  EXPECT_EQ(Apply(EncodeCommand(CommandKind::kLeaseRevoke, revoke)).yields, 2);

  MapStore leases;
  for (int lease = 1; lease <= 2500; ++lease) AttachKey(lease, "a", leases);
  Rights rights;
  rights.Add({Permission::Type::kRead, "a", ""});
  rights.Merge();
  AttachedKeys keys(leases);
  const Cost cost = CostOf([&](Fiber& fiber, CountingStore&) {
    EXPECT_EQ(MayReadLeases(fiber, rights, keys).value(), nullptr);
  });
  EXPECT_EQ(cost.yields, 2);
}

TEST_F(RequestCostTest, ALargeAnswerOfTheUsualSizeIsNotCopied) {
  const std::string value(10'000, 'v');
  size_t usual_bytes = 0;
  size_t capacity = 0;
  const auto write = [&](int keys) {
    return CostOf([&](Fiber& fiber, CountingStore&) {
      RangeWriter writer(fiber, 2, usual_bytes);
      for (int i = 0; i < keys; ++i) writer.Add("k", {{2, 0}, 2, 1, 0, value}, true);
      capacity = std::move(writer).Finish(false, keys).capacity();
    });
  };
  // Writing yields every 256 KiB, and joining once for each piece.
  EXPECT_GT(write(100).yields, 3);
  EXPECT_EQ(write(100).yields, 3);
  write(1);
  EXPECT_LT(capacity, 2 * value.size());
  EXPECT_EQ(write(100).yields, 3);
}

TEST_F(RequestCostTest, ASumWaitsFiveSecondsForItsTurn) {
  Overwrite(300);
  fiber::Scheduler& scheduler = kv_.machine.scheduler();
  absl::Status second;
  const auto sum = [&](Fiber& fiber) {
    return sizes_.Sum(fiber, kv_.machine.store(), head(), KeySet()).status();
  };
  fiber::Scope scope(scheduler);
  scope.Spawn("first", [&](Fiber& fiber) { EXPECT_TRUE(sum(fiber).ok()); });
  scope.Spawn("second", [&](Fiber& fiber) { second = sum(fiber); });
  // The first has yielded within its turn, and does not run until the second has given up.
  scheduler.RunOne();
  scheduler.RunOne();
  scheduler.AdvanceTo(scheduler.now() + Seconds(5));
  scheduler.RunOne(1);
  EXPECT_TRUE(absl::IsDeadlineExceeded(second));
  scheduler.RunReady();
}

TEST_F(RequestCostTest, WeighingDeletionsLetsOthersRun) {
  const auto txn = MakeTxn({DeleteOp("a", "b"), DeleteOp("b", "c")});
  const Cost cost = CostOf([&](Fiber& fiber, CountingStore& store) {
    EXPECT_EQ(GrowthBy(fiber, store, txn).value(), 0);
  });
  EXPECT_EQ(cost.yields, 2);
}

}  // namespace
}  // namespace lockstep::kv
