#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "kv/proto/election.pb.h"
#include "kv/proto/lock.pb.h"
#include "tests/kv/api/watch_testing.h"

namespace lockstep::kv {
namespace {

// A call that may take long, in a fiber of its own.
struct LongCall final {
  explicit LongCall(fiber::Scheduler& scheduler) : scope(scheduler) {}

  bool is_done = false;
  edge::GrpcStatus status;
  std::string response;
  std::unique_ptr<ScriptedStream> stream;  // of a call that streams
  fiber::Scope scope;                      // goes first: the client hangs up
};

class LockTest : public WatchTest {
 protected:
  template <typename Request>
  std::unique_ptr<LongCall> Begin(const std::string& method, const Request& request,
                                  bool is_streaming = false) {
    auto call = std::make_unique<LongCall>(kv_.machine.scheduler());
    if (is_streaming) {
      call->stream =
          std::make_unique<ScriptedStream>(std::vector<std::string>{request.SerializeAsString()});
    }
    call->scope.Spawn("call", [this, method, call = call.get(),
                               bytes = request.SerializeAsString()](Fiber& fiber) {
      const edge::GrpcRequest grpc{method, bytes, metadata_, deadline_, peer_, room_};
      const edge::GrpcMethod& handlers = *registry_.Find(method);
      call->status = call->stream != nullptr ? handlers.streaming(fiber, grpc, *call->stream)
                                             : handlers.unary(fiber, grpc, &call->response);
      call->is_done = true;
    });
    kv_.machine.scheduler().RunReady();
    return call;
  }
  std::unique_ptr<LongCall> Lock(int64_t lease) {
    v3lockpb::LockRequest request;
    request.set_name("l");
    request.set_lease(lease);
    return Begin("/v3lockpb.Lock/Lock", request);
  }
  edge::GrpcStatus Unlock(const std::string& key) {
    v3lockpb::UnlockRequest request;
    request.set_key(key);
    edge::GrpcStatus status = Call("/v3lockpb.Lock/Unlock", request);
    kv_.machine.scheduler().RunReady();
    return status;
  }
  std::unique_ptr<LongCall> Campaign(int64_t lease, const std::string& value) {
    v3electionpb::CampaignRequest request;
    request.set_name("e");
    request.set_lease(lease);
    request.set_value(value);
    return Begin("/v3electionpb.Election/Campaign", request);
  }
  void GrantLease(int64_t id) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(100);
    ASSERT_TRUE(Call("/etcdserverpb.Lease/LeaseGrant", request).ok());
  }
  std::string Keys() {
    etcdserverpb::RangeRequest all;
    all.set_key(kZero);
    all.set_range_end(kZero);
    EXPECT_TRUE(Call(kRange, all).ok());
    return lockstep::kv::Show(Parsed<etcdserverpb::RangeResponse>());
  }
  static std::string KeyOf(const LongCall& call) {
    v3lockpb::LockResponse response;
    CHECK(response.ParseFromString(call.response));
    return response.key();
  }
};

TEST_F(LockTest, IsHeldByOneAtATimeInTheOrderOfTheirCalls) {
  for (const int64_t lease : {10, 11, 12}) GrantLease(lease);
  const auto first = Lock(10);
  const auto second = Lock(11);
  const auto third = Lock(12);
  ASSERT_TRUE(first->is_done);
  EXPECT_TRUE(first->status.ok()) << first->status.message;
  EXPECT_EQ(KeyOf(*first), "l/a");
  EXPECT_FALSE(second->is_done);
  EXPECT_TRUE(Unlock("l/a").ok());
  EXPECT_TRUE(second->is_done);
  EXPECT_FALSE(third->is_done);
  // Whoever dies leaves by the lease.
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(11);
  ASSERT_TRUE(Call("/etcdserverpb.Lease/LeaseRevoke", revoke).ok());
  kv_.machine.scheduler().RunReady();
  EXPECT_TRUE(third->is_done);
  EXPECT_EQ(KeyOf(*third), "l/c");
}

TEST_F(LockTest, WhoHangsUpLeavesTheLine) {
  for (const int64_t lease : {10, 11, 12}) GrantLease(lease);
  const auto first = Lock(10);
  auto second = Lock(11);
  const auto third = Lock(12);
  second.reset();
  kv_.machine.scheduler().RunReady();
  EXPECT_EQ(Keys(), "l/a= l/c=");
  Unlock("l/a");
  EXPECT_TRUE(third->is_done);
}

TEST_F(LockTest, ASessionThatEndsWhileItWaitsGetsNoLock) {
  for (const int64_t lease : {10, 11}) GrantLease(lease);
  const auto first = Lock(10);
  const auto second = Lock(11);
  Delete("l/b");
  Unlock("l/a");
  ASSERT_TRUE(second->is_done);
  EXPECT_EQ(second->status.message, "mutex: session is expired");
}

TEST_F(LockTest, ASessionThatEndsBeforeItsFirstLookAtTheQueueGetsNoLock) {
  for (const int64_t lease : {10, 11}) GrantLease(lease);
  const auto first = Lock(10);
  group_.answers_after = Milliseconds(1);
  const auto second = Lock(11);
  group_.answers_after = Duration(0);
  ASSERT_EQ(Keys(), "l/a= l/b=");
  Delete("l/b");
  Unlock("l/a");
  ASSERT_FALSE(second->is_done);
  fiber::Scheduler& scheduler = kv_.machine.scheduler();
  scheduler.AdvanceTo(scheduler.now() + Milliseconds(1));
  scheduler.RunReady();
  ASSERT_TRUE(second->is_done);
  EXPECT_EQ(second->status.message, "mutex: session is expired");
}

TEST_F(LockTest, ALeaseIsMadeForWhoeverHasNone) {
  const auto call = Lock(0);
  ASSERT_TRUE(call->is_done);
  ASSERT_TRUE(call->status.ok()) << call->status.message;
  const std::string key = KeyOf(*call);
  EXPECT_EQ(key.substr(0, 2), "l/");
  EXPECT_EQ(Keys(), key + "=");
  EXPECT_EQ(Lock(99)->status.message, "etcdserver: requested lease not found");
}

TEST_F(LockTest, WhoCannotWaitAsThereAreTooManyWatchesIsTold) {
  Serve({.watch_limits = {.bytes_max = 100}});
  for (const int64_t lease : {10, 11}) GrantLease(lease);
  const auto first = Lock(10);
  const auto second = Lock(11);
  ASSERT_TRUE(second->is_done);
  EXPECT_EQ(second->status, ToGrpcStatus(kTooManyRequests));
  EXPECT_EQ(Keys(), "l/a=");
}

TEST_F(LockTest, AnElectionHasALeaderWhoSpeaksAndResigns) {
  for (const int64_t lease : {10, 11}) GrantLease(lease);
  v3electionpb::LeaderRequest election;
  election.set_name("e");
  EXPECT_EQ(Call("/v3electionpb.Election/Leader", election).message, "election: no leader");
  const auto observer = Begin("/v3electionpb.Election/Observe", election, true);
  const auto first = Campaign(10, "one");
  const auto second = Campaign(11, "two");
  ASSERT_TRUE(first->is_done);
  EXPECT_FALSE(second->is_done);
  v3electionpb::CampaignResponse won;
  ASSERT_TRUE(won.ParseFromString(first->response));
  v3electionpb::ProclaimRequest proclaim;
  *proclaim.mutable_leader() = won.leader();
  proclaim.set_value("uno");
  EXPECT_TRUE(Call("/v3electionpb.Election/Proclaim", proclaim).ok());
  ASSERT_TRUE(Call("/v3electionpb.Election/Leader", election).ok());
  EXPECT_EQ(Parsed<v3electionpb::LeaderResponse>().kv().value(), "uno");
  v3electionpb::ResignRequest resign;
  *resign.mutable_leader() = won.leader();
  EXPECT_TRUE(Call("/v3electionpb.Election/Resign", resign).ok());
  kv_.machine.scheduler().RunReady();
  EXPECT_TRUE(second->is_done);
  EXPECT_EQ(Call("/v3electionpb.Election/Proclaim", proclaim).message, "election: not leader");
  std::vector<std::string> seen;
  for (const std::string& answer : observer->stream->answers) {
    v3electionpb::LeaderResponse response;
    ASSERT_TRUE(response.ParseFromString(answer));
    seen.push_back(response.kv().value());
  }
  EXPECT_EQ(seen, (std::vector<std::string>{"one", "uno", "two"}));
}

}  // namespace
}  // namespace lockstep::kv
