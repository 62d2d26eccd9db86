// Each read of a request fails in turn. The machine reports it, and never answers with a part.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "kv/state/mvcc/key_codec.h"
#include "kv/state/watch/change_query.h"
#include "tests/kv/state/auth_testing.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::kv {
namespace {

class FailingReadTest : public AuthLeasesTest {
 protected:
  using Work = std::function<absl::Status(Fiber&, KvMachine&, CountingStore&)>;

  // Revision 7 has the keys a, b, d, e, f and x. Then d is deleted and e is replaced many times.
  void SetUp() override {
    AuthLeasesTest::SetUp();
    for (const char* key : {"d", "e", "f"}) ASSERT_EQ(Put(As("root"), key), "");
    ASSERT_EQ(Txn(As("root"), MakeTxn({DeleteOp("d")})), "");
    for (int i = 0; i < 10; ++i) ASSERT_EQ(Put(As("root"), "e"), "");
  }
  void FailEachRead(const Work& work) {
    kv_.machine.InFiber([&](Fiber& fiber) {
      for (int failing = 1;; ++failing) {
        MapStore rows = kv_.machine.store();
        KvMachine machine;
        CHECK_OK(machine.Load(fiber, rows));
        CountingStore store(rows, failing);
        const absl::Status status = work(fiber, machine, store);
        if (store.reads() < failing) {
          EXPECT_TRUE(status.ok());
          EXPECT_GT(store.reads(), 0);
          return;
        }
        EXPECT_TRUE(absl::IsUnavailable(status)) << "read " << failing;
      }
    });
  }
  void FailQuery(std::string_view user, const std::string& query) {
    SCOPED_TRACE(kv_.machine.machine().DescribeCommand(query));
    FailEachRead([&](Fiber& fiber, KvMachine& machine, CountingStore& store) {
      return machine.Query(fiber, PutActor(As(user), query), store).status();
    });
  }
  void FailCommand(std::string_view user, const std::string& command) {
    SCOPED_TRACE(kv_.machine.machine().DescribeCommand(command));
    FailEachRead([&](Fiber& fiber, KvMachine& machine, CountingStore& store) {
      MachineOnMap::Context context(store);
      return machine.Apply(fiber, PutActor(As(user), command), context).status();
    });
  }
  static etcdserverpb::RangeRequest ThreeKeysAt(int64_t revision) {
    etcdserverpb::RangeRequest range = RangeOp("a", revision).request_range();
    range.set_range_end("z");
    range.set_limit(3);
    return range;
  }
};

TEST_F(FailingReadTest, FailsAWalkOverThePastThatStopsAtItsLimit) {
  FailQuery("root", EncodeCommand(CommandKind::kRangePart, ThreeKeysAt(7)));
  internal::HashPartRequest part;
  part.set_revision(7);
  part.set_keys_max(3);
  FailQuery("root", EncodeCommand(CommandKind::kHashPart, part));
}

TEST_F(FailingReadTest, FailsAQuery) {
  FailQuery("root", EncodeCommand(CommandKind::kRange, ThreeKeysAt(0)));
  FailQuery("root", EncodeCommand(CommandKind::kRange, ThreeKeysAt(7)));
  FailQuery("root", EncodeCommand(CommandKind::kHashKv, ""));
  FailQuery("root", EncodeChangeQuery({.from = 2, .bytes_max = 10'000, .wants_previous = true}));
  FailQuery("ann", EncodeCommand(CommandKind::kLeases, ""));
  FailQuery("ann", EncodeCommand(CommandKind::kUserSpace,
                                 EncodeCommand(CommandKind::kTxn,
                                               MakeTxn({PutOp("a"), DeleteOp("b", "c")}))));
}

TEST_F(FailingReadTest, FailsACommand) {
  FailCommand("ann",
              EncodeCommand(CommandKind::kTxn, MakeTxn({LeasedOp("a", 8), DeleteOp("b", "c")})));
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(8);
  FailCommand("ann", EncodeCommand(CommandKind::kLeaseRevoke, revoke));
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(12);
  FailCommand("root", EncodeCommand(CommandKind::kCompact, compaction));
}

TEST_F(FailingReadTest, FailsALoadAndACheck) {
  FailEachRead([](Fiber& fiber, KvMachine& machine, CountingStore& store) {
    return machine.Load(fiber, store);
  });
  FailEachRead([](Fiber& fiber, KvMachine& machine, CountingStore& store) {
    return machine.CheckInvariants(fiber, store);
  });
}

TEST_F(FailingReadTest, ASumThatFailedCountsNoChangeTwice) {
  const MapStore before = kv_.machine.store();
  const Head old_head = kv_.machine.machine().head();
  ASSERT_EQ(Txn(As("root"), MakeTxn({PutOp("a", "four"), PutOp("n"), DeleteOp("x")})), "");
  KeySet keys;
  keys.Add("a", kNoEnd);
  keys.Merge();
  kv_.machine.InFiber([&](Fiber& fiber) {
    const Head head = kv_.machine.machine().head();
    for (int failing = 1; failing <= 6; ++failing) {
      KeySizes sizes;
      EXPECT_EQ(sizes.Sum(fiber, before, old_head, keys).value(), 10);
      const CountingStore store(kv_.machine.store(), failing);
      EXPECT_FALSE(sizes.Sum(fiber, store, head, keys).ok());
      EXPECT_EQ(sizes.Sum(fiber, store, head, keys).value(), 13);
      // A late reader with the old view must not make it follow the changes again.
      EXPECT_TRUE(sizes.Sum(fiber, before, old_head, keys).ok());
      EXPECT_EQ(sizes.Sum(fiber, store, head, keys).value(), 13);
    }
  });
}

}  // namespace
}  // namespace lockstep::kv
