#include "kv/state/lease/lessor.h"

#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <vector>

#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "tests/kv/state/lessor_testing.h"

namespace lockstep::kv {
namespace {

TEST_F(LessorTest, GrantsWhatIsNotThereYet) {
  const auto granted = Grant(7, 100);
  EXPECT_EQ(granted.response.id(), 7);
  EXPECT_EQ(granted.response.ttl(), 100);
  EXPECT_EQ(granted.revision(), 1) << "a grant is no change of a key";
  EXPECT_TRUE(Grant(7, 100).Is(kLeaseExists));
  EXPECT_TRUE(Grant(-7, 100).text.empty());
  EXPECT_TRUE(Grant(8, kLeaseTtlMax).text.empty());
  EXPECT_TRUE(Grant(9, kLeaseTtlMax + 1).Is(kLeaseTtlTooLarge));
  EXPECT_EQ(List(), (std::vector<int64_t>{-7, 7, 8}));
}

TEST_F(LessorTest, EntriesThatNoServiceMakesChangeNothing) {
  EXPECT_TRUE(Grant(0, 100).Is(kUnknownCommand));
  EXPECT_TRUE(Grant(1, 0).Is(kUnknownCommand));
  EXPECT_TRUE(Grant(1, -1).Is(kUnknownCommand));
  EXPECT_TRUE(TickFrom(0, 0).Is(kUnknownCommand));
  EXPECT_TRUE(TickFrom(0, -1).Is(kUnknownCommand));
  for (const auto kind : {CommandKind::kLeaseGrant, CommandKind::kLeaseRevoke,
                          CommandKind::kLeaseRenew, CommandKind::kLeaseTick}) {
    const std::string bytes = kv_.machine.Apply(EncodeCommand(kind, "\xFF"));
    EXPECT_EQ(bytes, EncodeRefusal(kUnknownCommand));
  }
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, ALeaseEndsWhenItsTimeHasPassedSinceTheTickAfterItsGrant) {
  Grant(7, 10);
  PutWith("a", 7);
  TickTo(5000);  // nobody knows how long before that it was granted
  TickTo(14'999);
  EXPECT_TRUE(Exists("a"));
  TickTo(15'000);
  EXPECT_FALSE(Exists("a"));
  EXPECT_TRUE(List().empty());
  EXPECT_EQ(Renew({7}), std::vector<int64_t>{0});
}

TEST_F(LessorTest, ARenewalBeforeTheTickSavesALeaseThatIsDue) {
  Grant(7, 10);
  Grant(8, 10);
  TickTo(200);
  EXPECT_EQ(Renew({7, 99, 7}), (std::vector<int64_t>{10, 0, 10}));
  TickTo(10'200);
  EXPECT_EQ(List(), std::vector<int64_t>{7});
  TickTo(20'199);
  EXPECT_EQ(List(), std::vector<int64_t>{7});
  TickTo(20'200);
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, AnyNumberOfOutagesAddOneGracePeriod) {
  Grant(7, 10);
  TickTo(1000);
  for (int64_t time = 2000; time < 23'000; time += 1000) {
    TickTo(time, /*grace_margin=*/2000);
    kv_.machine.Load();
  }
  EXPECT_EQ(List(), std::vector<int64_t>{7});
  TickTo(23'000, /*grace_margin=*/2000);
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, NeitherARenewalNorASmallerMarginShortensTheGracePeriod) {
  Grant(7, 10);
  Grant(8, 10);
  TickTo(1000, /*grace_margin=*/5000);
  TickTo(1001, /*grace_margin=*/100);
  Renew({8});
  TickTo(2000);
  TickTo(16'000);
  EXPECT_EQ(List(), (std::vector<int64_t>{7, 8}));
  TickTo(16'001);
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, ALongLeaseGetsOnlyTheTimeToReconnect) {
  Grant(7, 3600);
  Grant(8, 7200);
  TickTo(1000);
  TickTo(3'600'000, /*grace_margin=*/2000);
  EXPECT_EQ(TimeToLive(7).response.ttl(), 152);
  EXPECT_EQ(TimeToLive(8).response.ttl(), 3601);
}

TEST_F(LessorTest, ATickThatIsLateOrComesTwiceDoesNothing) {
  Grant(7, 10);
  TickTo(200);
  TickTo(5000);
  EXPECT_TRUE(TickFrom(200, 60'000).text.empty());
  EXPECT_EQ(List(), std::vector<int64_t>{7});
}

TEST_F(LessorTest, TheKeysOfALeaseGoInOneRevisionInTheirOrder) {
  Grant(7, 10);
  for (const char* key : {"c", "a", "b"}) PutWith(key, 7);
  kv_.Put("d", "stays");
  const int64_t before = kv_.Get("d").revision();
  EXPECT_EQ(Revoke(7).revision(), before + 1);
  EXPECT_EQ(kv_.Get("a").response.count() + kv_.Get("b").response.count(), 0);
  EXPECT_TRUE(Exists("d"));
  EXPECT_TRUE(Revoke(7).Is(kLeaseNotFound));
  for (int64_t sub = 0; sub < 3; ++sub) {
    const auto& rows = kv_.machine.store().rows(machine::Column::kIndex);
    const Revision at{before + 1, sub};
    const auto change = DecodeChange(rows.at(RevisionKey(at)), at);
    ASSERT_TRUE(change.ok());
    EXPECT_EQ(change->key, std::string(1, static_cast<char>('a' + sub)));
  }
}

TEST_F(LessorTest, RevokingALeaseWithoutKeysRaisesNoRevision) {
  Grant(7, 10);
  EXPECT_EQ(Revoke(7).revision(), 1);
}

TEST_F(LessorTest, KeysFollowEveryPutAndDelete) {
  Grant(7, 10);
  Grant(8, 10);
  EXPECT_TRUE(PutWith("a", 9).Is(kLeaseNotFound));
  PutWith("a", 7);
  PutWith("b", 7);
  PutWith("b", 7);
  EXPECT_EQ(Keys(7), "a b");
  PutWith("b", 8);
  EXPECT_EQ(Keys(7), "a");
  EXPECT_EQ(Keys(8), "b");
  etcdserverpb::PutRequest keeps;
  keeps.set_key("b");
  keeps.set_ignore_lease(true);
  kv_.Put(keeps);
  EXPECT_EQ(Keys(8), "b");
  kv_.Put("b", "without");
  EXPECT_EQ(Keys(8), "");
  kv_.Delete("a", "z");
  EXPECT_EQ(Keys(7), "");
  PutWith("a", 7);
  auto put = PutOp("c");
  put.mutable_request_put()->set_lease(8);
  EXPECT_TRUE(kv_.Txn(MakeTxn({DeleteOp("a"), put})).text.empty());
  EXPECT_EQ(Keys(7), "");
  EXPECT_EQ(Keys(8), "c");
  put.mutable_request_put()->set_lease(9);
  EXPECT_TRUE(kv_.Txn(MakeTxn({PutOp("x"), put})).Is(kLeaseNotFound));
  EXPECT_FALSE(Exists("x"));
  EXPECT_EQ(Keys(9), "-");
}

TEST_F(LessorTest, KeysAreAnyBytes) {
  const std::string odd("\0\xFF\0", 3);
  Grant(-1, 10);
  Grant(std::numeric_limits<int64_t>::min(), 10);
  PutWith(odd, -1);
  PutWith("\xFF", -1);
  EXPECT_EQ(TimeToLive(-1).response.keys(0), odd);
  EXPECT_EQ(TimeToLive(-1).response.keys_size(), 2);
  Revoke(-1);
  EXPECT_FALSE(Exists(odd));
}

TEST_F(LessorTest, OneTickEndsABoundedNumberAndTheNextTheRest) {
  const int64_t count = 2 * kEndedKeysMax;
  for (int64_t id = 1; id <= count; ++id) Grant(id, 10);
  TickTo(1);
  TickTo(10'001);
  EXPECT_EQ(List().size(), static_cast<size_t>(count - kEndedKeysMax));
  TickTo(10'002);
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, OneLeaseWithMoreKeysThanThatGoesAtOnce) {
  Grant(7, 10);
  Grant(8, 10);
  for (int i = 0; i < 3000; ++i) PutWith("k" + std::to_string(i), 7);
  const int64_t revision = kv_.Get("x").revision();
  TickTo(1);
  TickTo(10'001);
  EXPECT_EQ(kv_.Get("x").revision(), revision + 1);
  EXPECT_EQ(List(), std::vector<int64_t>{8});
}

TEST_F(LessorTest, ANewIncarnationKnowsAll) {
  Grant(7, 10);
  PutWith("a", 7);
  TickTo(200);
  Grant(8, 10);
  kv_.machine.Load();
  EXPECT_EQ(List(), (std::vector<int64_t>{7, 8}));
  TickTo(400);
  TickTo(10'200);
  EXPECT_EQ(List(), std::vector<int64_t>{8});
  TickTo(10'400);
  EXPECT_TRUE(List().empty());
  kv_.machine.Load();
  EXPECT_TRUE(List().empty());
}

TEST_F(LessorTest, TimeToLiveIsWholeSecondsAndNeverMoreThanGranted) {
  EXPECT_EQ(TimeToLive(7).response.ttl(), -1);
  EXPECT_EQ(TimeToLive(7).response.id(), 7);
  Grant(7, 10);
  EXPECT_EQ(TimeToLive(7).response.ttl(), 10);
  EXPECT_EQ(TimeToLive(7).response.grantedttl(), 10);
  TickTo(200);
  TickTo(3'300);
  EXPECT_EQ(TimeToLive(7).response.ttl(), 6);
}

TEST_F(LessorTest, AlarmsForbidWhatTheyForbidInEtcd) {
  Grant(7, 10);
  PutWith("a", 7);
  TickTo(200);
  const auto alarm = [&](etcdserverpb::AlarmType type,
                         etcdserverpb::AlarmRequest::AlarmAction action) {
    etcdserverpb::AlarmRequest request;
    request.set_action(action);
    request.set_alarm(type);
    kv_.Call<etcdserverpb::AlarmResponse>(CommandKind::kAlarm, request);
  };
  alarm(etcdserverpb::NOSPACE, etcdserverpb::AlarmRequest::ACTIVATE);
  EXPECT_TRUE(Grant(8, 10).Is(kNoSpace));
  EXPECT_EQ(Renew({7}), std::vector<int64_t>{10});
  alarm(etcdserverpb::CORRUPT, etcdserverpb::AlarmRequest::ACTIVATE);
  EXPECT_TRUE(Revoke(7).Is(kCorrupt));
  EXPECT_TRUE(TimeToLive(7).Is(kCorrupt));
  EXPECT_TRUE(TickFrom(200, 60'000).Is(kCorrupt));
  alarm(etcdserverpb::CORRUPT, etcdserverpb::AlarmRequest::DEACTIVATE);
  EXPECT_TRUE(Exists("a")) << "leases did not age meanwhile";
  TickTo(300);
  EXPECT_EQ(Keys(7), "a");
}

TEST_F(LessorTest, PutsWithoutLeasesWriteNothingForLeases) {
  kv_.Put("a", "1");
  kv_.Put("a", "2");
  kv_.Delete("a");
  for (const auto& [key, value] : kv_.machine.store().rows(machine::Column::kIndex)) {
    EXPECT_EQ(key.front(), 'r');
  }
}

TEST_F(LessorTest, AShortNewLeaseIsListedBeforeALongOldOne) {
  Grant(7, 100);
  TickTo(200);
  Grant(8, 10);
  EXPECT_EQ(List(), (std::vector<int64_t>{8, 7}));
}

}  // namespace
}  // namespace lockstep::kv
