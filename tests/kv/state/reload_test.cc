// A machine that loads a store, after a restart or a snapshot, knows that store and nothing else.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "kv/state/watch/change_query.h"
#include "tests/kv/state/lessor_testing.h"

namespace lockstep::kv {
namespace {

using ReloadTest = LessorTest;

TEST_F(ReloadTest, ASnapshotReplacesAllThatWasInMemory) {
  const std::string follow = EncodeChangeQuery({.from = 2, .bytes_max = 999, .follows = true});
  Grant(7, 10);
  Grant(8, 10);
  TickTo(100);
  Grant(9, 10);
  // The follower applies one more put, and then misses everything.
  TestKv follower;
  const auto install = [&] {
    follower.machine.store() = kv_.machine.store();
    follower.machine.InFiber([&](Fiber& fiber) {
      CHECK_OK(follower.machine.machine().Load(fiber, follower.machine.store()));
    });
  };
  install();
  follower.machine.Query(follow);
  follower.Put("a", "1");
  kv_.Put("a", "1");
  kv_.Put("a", "2");
  Revoke(8);
  Revoke(9);
  install();

  for (const std::string& query : {follow, EncodeCommand(CommandKind::kLeases, "")}) {
    EXPECT_EQ(follower.machine.Query(query), kv_.machine.Query(query));
  }
  for (const int64_t lease : {7, 8, 9}) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    const std::string command = EncodeCommand(CommandKind::kLeaseRevoke, revoke);
    EXPECT_EQ(follower.machine.Apply(command), kv_.machine.Apply(command));
  }
  follower.Put("a", "3");
  kv_.Put("a", "3");
  EXPECT_TRUE(follower.machine.store() == kv_.machine.store());
}

TEST_F(ReloadTest, AlarmsAreTheSameAfterEachRestart) {
  using Request = etcdserverpb::AlarmRequest;
  const std::string list = EncodeCommand(CommandKind::kAlarms, "");
  for (const auto action : {Request::ACTIVATE, Request::GET, Request::DEACTIVATE}) {
    Request request;
    request.set_action(action);
    request.set_memberid(0x0102030405060708);
    request.set_alarm(etcdserverpb::NOSPACE);
    kv_.Call<etcdserverpb::AlarmResponse>(CommandKind::kAlarm, request);
    const std::string before = kv_.machine.Query(list);
    kv_.machine.Load();
    EXPECT_EQ(kv_.machine.Query(list), before);
    EXPECT_EQ(kv_.Put("a", "v").Is(kNoSpace), action != Request::DEACTIVATE);
  }
}

}  // namespace
}  // namespace lockstep::kv
