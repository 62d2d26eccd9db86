#include "kv/state/response_meter.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "kv/state/capped_write.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

// A replica with 40 values of 1000 bytes under one lease, whose sessions keep 2000 bytes.
class MeteredReplica final : public machine::ApplyContext {
 public:
  MeteredReplica(size_t bytes_max, bool answers) : answers_(answers) {
    kv.machine.Load({.bytes_max = bytes_max});
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(7);
    grant.set_ttl(100);
    kv.machine.Apply(EncodeCommand(CommandKind::kLeaseGrant, grant));
    for (int i = 10; i < 50; ++i) {
      auto put = PutOp(absl::StrCat("k", i), std::string(1000, 'v')).request_put();
      put.set_lease(7);
      kv.Put(put);
    }
  }

  std::string Apply(const OpList& ops, const std::string& cap = "") {
    std::string result;
    kv.machine.InFiber([&](Fiber& fiber) {
      result = kv.machine.machine()
                   .Apply(fiber, EncodeCommand(CommandKind::kTxn, MakeTxn(ops)) + cap, *this)
                   .value();
    });
    return result;
  }

  TestKv kv;
  std::string answer;
  uint32_t protocol = kCappedWritesVersion;

 private:
  machine::StoreTransaction& store() override { return kv.machine.store(); }
  uint64_t index() const override { return 1; }
  uint64_t term() const override { return 1; }
  WallTime time() const override { return {}; }
  void Publish(std::string) override {}
  size_t result_bytes_max() const override { return 2000; }
  uint32_t protocol_version() const override { return protocol; }
  bool is_awaited() const override { return answers_; }
  void Answer(std::string bytes) override { answer = std::move(bytes); }

  const bool answers_;
};

etcdserverpb::RequestOp AllMeteredKeys() {
  etcdserverpb::RequestOp all = RangeOp("k");
  all.mutable_request_range()->set_range_end("l");
  return all;
}

TEST(ResponseMeter, ReplicasStoreTheSameWhicheverAnswersAndWhateverItsLimit) {
  etcdserverpb::RequestOp deletion = DeleteOp("k", "l");
  deletion.mutable_request_delete_range()->set_prev_kv(true);
  OpList puts;
  for (int i = 10; i < 50; ++i) {
    puts.emplace_back(PutOp(absl::StrCat("k", i))).mutable_request_put()->set_prev_kv(true);
  }
  for (const auto& large : {AllMeteredKeys(), TxnOp({AllMeteredKeys()}), deletion, TxnOp(puts)}) {
    const OpList ops = {large, PutOp("last")};
    MeteredReplica unlimited(kResponseBytesCeiling, false);
    const std::string whole =
        unlimited.kv.machine.Apply(EncodeCommand(CommandKind::kTxn, MakeTxn(ops)));
    const std::string hash = EncodeCommand(CommandKind::kHashKv, "");
    MeteredReplica roomy(100'000, true);
    MeteredReplica tight(10'000, true);
    MeteredReplica silent(100'000, false);
    for (MeteredReplica* replica : {&roomy, &tight, &silent}) {
      EXPECT_EQ(replica->Apply(ops), EncodeRefusal(kResponseNotKept));
      EXPECT_EQ(replica->kv.machine.Query(hash), unlimited.kv.machine.Query(hash));
    }
    EXPECT_EQ(roomy.answer, whole);
    EXPECT_EQ(tight.answer, EncodeRefusal(kResponseOverLimit));
    EXPECT_EQ(silent.answer, "");
  }
}

TEST(CappedWrite, HasNoEffectUntilItsResponseFits) {
  const OpList ops = {PutOp("first"), AllMeteredKeys()};
  const std::string hash = EncodeCommand(CommandKind::kHashKv, "");
  const std::string refusal = EncodeRefusal(kWriteNeedsRoom);
  MeteredReplica answering(100'000, true);
  MeteredReplica silent(1, false);
  const std::string before = silent.kv.machine.Query(hash);
  for (MeteredReplica* replica : {&answering, &silent}) {
    EXPECT_EQ(replica->Apply(ops, EncodeWriteCap(40'000)), refusal);
    EXPECT_EQ(replica->kv.machine.Query(hash), before);
  }
  const NeededRoom needed = NeededRoom::Decode(answering.answer.substr(refusal.size())).value();
  for (MeteredReplica* replica : {&answering, &silent}) {
    EXPECT_EQ(replica->Apply(ops, EncodeWriteCap(needed.cap)), EncodeRefusal(kResponseNotKept));
    EXPECT_NE(replica->kv.machine.Query(hash), before);
  }
  EXPECT_GT(answering.answer.size(), 40'000u);
  EXPECT_LE(answering.answer.size(), needed.bytes);
}

TEST(CappedWrite, CountsOnlyWhatItsRangesCanReturn) {
  const auto fits = [](const OpList& ops) {
    return MeteredReplica(100'000, true).Apply(ops, EncodeWriteCap(3000)) !=
           EncodeRefusal(kWriteNeedsRoom);
  };
  const etcdserverpb::RequestOp large = PutOp("a", std::string(5000, 'v'));
  etcdserverpb::RequestOp changed = AllMeteredKeys();
  changed.mutable_request_range()->set_min_mod_revision(42);
  EXPECT_TRUE(fits({large, RangeOp("k10"), changed}));
  EXPECT_FALSE(fits({large, RangeOp("a")}));
  EXPECT_FALSE(fits({PutOp("k5", std::string(5000, 'v')), changed}));
  etcdserverpb::RequestOp touch = PutOp("k10", "");
  touch.mutable_request_put()->set_ignore_value(true);
  EXPECT_FALSE(fits({touch, changed, changed, changed}));

  const etcdserverpb::RequestOp all = AllMeteredKeys();
  EXPECT_TRUE(fits({DeleteOp("k20"), DeleteOp("k", "l"), DeleteOp("k30"), all}));
  EXPECT_TRUE(fits({DeleteOp("k2", "l"), DeleteOp("k", "k3"), all}));
  EXPECT_FALSE(fits({DeleteOp("k", "k3"), all}));
  EXPECT_FALSE(fits({all, DeleteOp("k", "l")}));
  etcdserverpb::RequestOp earlier = all;
  earlier.mutable_request_range()->set_revision(41);
  EXPECT_FALSE(fits({DeleteOp("k", "l"), earlier}));
}

TEST(CappedWrite, IsAppliedAsByOlderMembersUntilTheVersionIsAgreed) {
  MeteredReplica replica(100'000, true);
  replica.protocol = kCappedWritesVersion - 1;
  EXPECT_TRUE(DecodeOutcome(replica.Apply({PutOp("a"), RangeOp("k10")}, EncodeWriteCap(0)))->ok());
}

TEST(ResponseMeter, ASmallResultIsStoredEvenBeyondAMembersLimit) {
  const OpList ops = {RangeOp("k10"), PutOp("last")};
  const std::string result = MeteredReplica(1, true).Apply(ops);
  EXPECT_TRUE(DecodeOutcome(result)->ok());
  EXPECT_EQ(result, MeteredReplica(100'000, false).Apply(ops));
}

TEST(ResponseMeter, EveryKindOfReadIsLimited) {
  MeteredReplica replica(1100, true);
  const auto is_refused = [&](CommandKind kind, const auto& request) {
    return replica.kv.machine.Query(EncodeCommand(kind, request)) ==
           EncodeRefusal(kResponseOverLimit);
  };
  auto range = AllMeteredKeys().request_range();
  EXPECT_TRUE(is_refused(CommandKind::kRange, range));
  EXPECT_TRUE(is_refused(CommandKind::kTxn, MakeTxn({AllMeteredKeys()})));
  range.set_limit(40);
  const auto part =
      replica.kv.Call<etcdserverpb::RangeResponse>(CommandKind::kRangePart, range, true).response;
  EXPECT_EQ(part.kvs_size(), 1);
  EXPECT_TRUE(part.more());
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  EXPECT_TRUE(is_refused(CommandKind::kRange, range));
  etcdserverpb::LeaseTimeToLiveRequest lease;
  lease.set_id(7);
  lease.set_keys(true);
  EXPECT_TRUE(is_refused(CommandKind::kLeaseTimeToLive, lease));
}

TEST(ResponseMeter, ASortedRangeWithALimitHoldsFewKeys) {
  auto range = AllMeteredKeys().request_range();
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  range.set_limit(2);
  range.set_keys_only(true);
  const auto response = MeteredReplica(1100, true).kv.Range(range).response;
  EXPECT_EQ(Show(response), "k49= k48=");
  EXPECT_EQ(response.count(), 40);
  EXPECT_TRUE(response.more());
}

TEST(ResponseMeter, LargeReadsWaitForTheOldestWhenTheyFillTheBudget) {
  constexpr size_t kStepBytes = size_t{2} << 20;
  constexpr size_t kSteps = 50;
  constexpr size_t kReads = 8;
  fiber::Scheduler scheduler;
  ResponseBudget budget;
  size_t finished = 0;
  fiber::Scope reads(scheduler);
  for (size_t i = 0; i < kReads; ++i) {
    reads.Spawn("read", [&](Fiber& fiber) {
      ResponseMeter meter(kSteps * kStepBytes, &budget);
      for (size_t step = 0; step < kSteps; ++step, fiber.Yield()) {
        EXPECT_TRUE(meter.Add(fiber, kStepBytes));
        EXPECT_LE(budget.held_bytes, (2 * kSteps + kReads) * kStepBytes);
      }
      ++finished;
    });
  }
  scheduler.RunReady();
  EXPECT_EQ(finished, kReads);
  EXPECT_EQ(budget.held_bytes, 0u);
}

}  // namespace
}  // namespace lockstep::kv
