// Requests that no service makes are refused alike by every replica, and change nothing.
#include <gtest/gtest.h>

#include <string>

#include "tests/kv/state/auth_testing.h"

namespace lockstep::kv {
namespace {

class MalformedRequestTest : public AuthLeasesTest {
 protected:
  using enum CommandKind;

  void SetUp() override {
    AuthLeasesTest::SetUp();
    before_ = kv_.machine.store();
  }
  void TearDown() override { EXPECT_TRUE(kv_.machine.store() == before_); }

  const std::string unknown_{kUnknownCommand.text};
  // The fields before the bad byte name lease 7, which ann may not use, and a limit of one key.
  const std::string garbage_ = "\x08\x07\x10\x01\x20\x01\xFF";
  MapStore before_;
};

TEST_F(MalformedRequestTest, BytesThatDoNotParseAreRefusedBeforeRightsCount) {
  for (const Actor& actor : {As("root"), As("ann")}) {
    for (const auto kind : {kPut, kDeleteRange, kTxn, kLeaseGrant, kLeaseRevoke}) {
      EXPECT_EQ(Apply(actor, kind, garbage_), unknown_) << NameOf(kind);
    }
    for (const auto kind : {kRange, kRangePart, kTxn, kAlarms, kLeaseTimeToLive, kMayRenew}) {
      EXPECT_EQ(Query(actor, kind, garbage_), unknown_) << NameOf(kind);
    }
    for (const AuthOp op : {AuthOp::kUserGet, AuthOp::kRoleGet}) {
      EXPECT_EQ(Query(actor, kAuthFacts, EncodeAuthRequest(op, garbage_)), unknown_);
    }
    EXPECT_EQ(Query(actor, kAuthFacts, ""), unknown_);
    EXPECT_EQ(TextOf(kv_.machine.Apply(PutActor(actor, ""))), unknown_);
  }
  for (const auto kind : {kCompact, kAlarm, kHashReport, kLeaseTick}) {
    EXPECT_EQ(Apply(Actor::Node(), kind, garbage_), unknown_) << NameOf(kind);
  }
  for (const auto kind : {kHashKv, kHashPart, kLeaseTimeToLive}) {
    EXPECT_EQ(Query(Actor::Node(), kind, garbage_), unknown_) << NameOf(kind);
  }
  EXPECT_EQ(Query(As("ann"), kUserSpace, ""), unknown_);
  EXPECT_EQ(Query(As("ann"), kUserSpace, EncodeCommand(kPut, garbage_)), unknown_);
}

TEST_F(MalformedRequestTest, AnEnvelopeOfAnUnknownKindIsRefused) {
  for (const Actor& actor : {Actor::Node(), As("root")}) {
    std::string query = EncodeCommandFor(actor, kState, "");
    query[1] = 3;
    EXPECT_EQ(TextOf(kv_.machine.Query(query)), unknown_);
    EXPECT_EQ(kv_.machine.machine().DescribeCommand(query), "nothing");
  }
}

TEST_F(MalformedRequestTest, APartOfARangeHasALimitAndTheOrderOfKeys) {
  using Range = etcdserverpb::RangeRequest;
  const auto ask = [&](void (*edit)(Range&)) {
    Range range = RangeOp("a").request_range();
    range.set_limit(1);
    edit(range);
    return Query(As("root"), kRangePart, range.SerializeAsString());
  };
  EXPECT_EQ(ask([](Range& range) { range.set_sort_order(Range::ASCEND); }), "");
  EXPECT_EQ(ask([](Range& range) { range.set_limit(0); }), unknown_);
  EXPECT_EQ(ask([](Range& range) { range.set_sort_target(Range::MOD); }), unknown_);
  EXPECT_EQ(ask([](Range& range) { range.set_max_mod_revision(1); }), unknown_);
  EXPECT_EQ(ask([](Range& range) { range.set_min_create_revision(1); }), unknown_);
  EXPECT_EQ(ask([](Range& range) { range.set_max_create_revision(1); }), unknown_);
  EXPECT_EQ(ask([](Range& range) { range.clear_key(); }), kEmptyKey.text);
}

TEST_F(MalformedRequestTest, ImpossibleFieldsHaveNoEffect) {
  EXPECT_EQ(Query(As("root"), kTxn, MakeTxn({RangeOp("")}).SerializeAsString()), kEmptyKey.text);
  internal::LeaseTick tick;
  tick.set_to(10);
  tick.set_until(9);
  EXPECT_EQ(Apply(Actor::Node(), kLeaseTick, tick.SerializeAsString()), unknown_);
  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_alarm(static_cast<etcdserverpb::AlarmType>(99));
  EXPECT_EQ(Apply(Actor::Node(), kAlarm, alarm.SerializeAsString()), "");
}

}  // namespace
}  // namespace lockstep::kv
