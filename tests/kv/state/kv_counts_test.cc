// What the machine tells monitors and logs.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "kv/state/auth/auth_actor.h"
#include "tests/kv/state/lessor_testing.h"

namespace lockstep::kv {
namespace {

class KvCountsTest : public LessorTest {
 protected:
  const KvCounts& counts() { return kv_.machine.machine().counts(); }
  std::string Operations() {
    return absl::StrCat(counts().puts, " puts of ", counts().put_bytes, " bytes, ",
                        counts().deletes, " deletes, ", counts().ranges, " ranges, ", counts().txns,
                        " txns");
  }
};

TEST_F(KvCountsTest, OnlyOperationsThatRanAreCounted) {
  kv_.Put("key", "value");
  kv_.Get("key");
  kv_.Delete("key");
  EXPECT_EQ(Operations(), "1 puts of 8 bytes, 1 deletes, 1 ranges, 0 txns");
  auto txn = MakeTxn({PutOp("a"), DeleteOp("b"), TxnOp({RangeOp("a")})}, {RangeOp("a")});
  kv_.Txn(txn);
  EXPECT_EQ(Operations(), "2 puts of 10 bytes, 2 deletes, 2 ranges, 2 txns");
  txn.add_compare()->set_key("a");  // Its version is not 0.
  kv_.Txn(txn);
  EXPECT_EQ(Operations(), "2 puts of 10 bytes, 2 deletes, 3 ranges, 3 txns");
  for (const bool is_query : {false, true}) {
    for (const int64_t revision : {0, 99}) {
      kv_.Call<etcdserverpb::TxnResponse>(CommandKind::kTxn, MakeTxn({RangeOp("a", revision)}),
                                          is_query);
    }
  }
  EXPECT_EQ(Operations(), "2 puts of 10 bytes, 2 deletes, 5 ranges, 5 txns");
}

TEST_F(KvCountsTest, EndedLeasesAndSweptChangesAreCounted) {
  Grant(7, 10);
  PutWith("a", 7);
  PutWith("b", 7);
  kv_.Compact(Revoke(7).revision());
  EXPECT_EQ(counts().leases_ended, 1U);
  EXPECT_EQ(counts().deletes, 2U);
  EXPECT_EQ(counts().swept, 2U);
}

TEST_F(KvCountsTest, TimesAreKeptByKindAndOutcome) {
  KvMachine& machine = kv_.machine.machine();
  const std::string put = EncodeCommand(CommandKind::kPut, "abc");
  const std::string done = EncodeResponse(std::string_view());
  machine.NoteTime(put, done, Microseconds(1));
  machine.NoteTime(PutActor(Actor::Node(), put), done, Microseconds(2));
  machine.NoteTime(put, {}, Microseconds(4));
  machine.NoteTime({}, done, Microseconds(8));
  machine.NoteTime(EncodeCommand(CommandKind::kAsUser, "?" + put), done, Microseconds(16));
  for (char kind = 32; kind < 127; ++kind) machine.NoteTime({&kind, 1}, done, Microseconds(32));
  EXPECT_EQ(counts().TimesOf(CommandKind::kPut, false), nullptr);
  machine.NoteTime(put, EncodeRefusal(kNoSpace), Microseconds(64));
  EXPECT_EQ(counts().TimesOf(CommandKind::kPut, true)->sum(), 3);
  EXPECT_EQ(counts().TimesOf(CommandKind::kPut, false)->sum(), 64);
}

TEST_F(KvCountsTest, ACommandIsDescribedWithoutItsEnvelope) {
  const KvMachine& machine = kv_.machine.machine();
  EXPECT_EQ(machine.DescribeCommand(EncodeCommandFor(Actor::Node(), CommandKind::kPut, "abc")),
            "Put, 4 bytes");
  EXPECT_EQ(machine.DescribeCommand(""), "nothing");
}

}  // namespace
}  // namespace lockstep::kv
