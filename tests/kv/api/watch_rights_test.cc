// Watches, and what else listens for long, while users come and go.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kv/api/auth/tokens.h"
#include "kv/proto/election.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"
#include "tests/kv/api/watch_testing.h"

namespace lockstep::kv {
namespace {

class WatchRightsTest : public WatchTest {
 protected:
  // Users count: "root", and "ann", who may read "a". Both have certificates.
  WatchRightsTest() {
    Serve({.token_ttl = Seconds(60)});
    for (const char* const name : {"root", "ann"}) {
      etcdserverpb::AuthUserAddRequest add;
      add.set_name(name);
      add.mutable_options()->set_no_password(true);
      Manage(AuthOp::kUserAdd, add);
    }
    GrantRole("root", "root");
    AddRole("readers");
    etcdserverpb::AuthRoleGrantPermissionRequest permission;
    permission.set_name("readers");
    permission.mutable_perm()->set_key("a");
    permission.mutable_perm()->set_range_end("f");
    Manage(AuthOp::kRoleGrantPermission, permission);
    GrantRole("ann", "readers");
    Manage(AuthOp::kEnable, etcdserverpb::AuthEnableRequest());
    client_name_ = "root";
  }

  template <typename Request>
  void Manage(AuthOp op, const Request& request) {
    const std::string body = EncodeAuthRequest(op, request.SerializeAsString());
    Propose(EncodeCommandFor(Actor::Node(), CommandKind::kAuth, body));
  }
  void GrantRole(const std::string& user, const std::string& role) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(user);
    grant.set_role(role);
    Manage(AuthOp::kUserGrantRole, grant);
  }
  void AddRole(const std::string& name) {
    etcdserverpb::AuthRoleAddRequest add;
    add.set_name(name);
    Manage(AuthOp::kRoleAdd, add);
  }
  void RevokeAnnsRole() {
    etcdserverpb::AuthUserRevokeRoleRequest revoke;
    revoke.set_name("ann");
    revoke.set_role("readers");
    Manage(AuthOp::kUserRevokeRole, revoke);
  }
  // Through the group, so that watches hear of it.
  void Propose(const std::string& command) {
    kv_.machine.InFiber([&](Fiber& fiber) {
      const auto outcome = group_.Propose(fiber, command, kNoDeadline, machine::Purpose::kRequest);
      CHECK(outcome.ok() && DecodeOutcome(*outcome)->ok()) << *outcome;
    });
  }

  const std::string denied_ =
      "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
};

TEST_F(WatchRightsTest, AWatchEndsWithTheRightToIt) {
  client_name_ = "ann";
  WatchCall& call = Open();
  EXPECT_EQ(Ask(call, CreateOf("a")), Lines({"0 created @1"}));
  EXPECT_EQ(Ask(call, CreateOf("x")), Lines({"-1 created canceled (" + denied_ + ") @1"}));
  client_name_ = "root";
  Put("a", "1");
  EXPECT_EQ(Heard(call), Lines({"0 @2: put a=1"}));
  RevokeAnnsRole();
  Put("a", "2");
  EXPECT_EQ(Heard(call), Lines({"0 canceled (" + denied_ + ") @2"}));
}

// As in etcd; a client would have to begin anew whenever somebody else's rights change.
TEST_F(WatchRightsTest, AWatchOutlivesItsToken) {
  kv_.machine.Apply(EncodeCommandFor(Actor::Node(), CommandKind::kAuth,
                                     EncodeAuthRequest(AuthOp::kMakeTokenKey, "key")));
  client_name_ = "";
  const WallTime until = environment_.clock.wall + Seconds(60);
  metadata_.Add("token", MakeToken({"ann", 100, until}, "key"));
  WatchCall& call = Open();
  EXPECT_EQ(Ask(call, CreateOf("a")), Lines({"0 created @1"}));
  environment_.clock.wall = until + Seconds(1);
  AddRole("others");
  metadata_.Clear();
  client_name_ = "root";
  Put("a", "1");
  EXPECT_EQ(Heard(call), Lines({"0 @2: put a=1"}));
  // New ones need a good one.
  EXPECT_EQ(Ask(call, CreateOf("b")),
            Lines({"-1 created canceled (rpc error: code = Unauthenticated desc = etcdserver: "
                   "invalid auth token) @2"}));
  RevokeAnnsRole();
  Put("a", "2");
  EXPECT_EQ(Heard(call), Lines({"0 canceled (" + denied_ + ") @2"}));
}

// While it is found out who may go on, which takes time if there are many watches.
TEST_F(WatchRightsTest, NothingIsSentBeforeTheRightToItWasLookedAt) {
  bool may_read = true;
  WatchHub hub(group_, environment_.parts, {.cluster = ClusterId(11), .limits = {}});
  WatchStreamOptions options;
  options.admission = [&](Fiber& fiber, const auto&...) {
    fiber.SleepFor(Seconds(1));
    return may_read ? edge::GrpcStatus() : ToGrpcStatus(kPermissionDenied);
  };
  WatchCall call;
  call.KeepOpen(hub.Open(std::move(options)));
  call.Send(CreateOf("a"));
  Pass(Seconds(2));
  EXPECT_EQ(call.Take(), Lines({"0 created @1"}));
  call.SetRoom(1);  // for nothing that has bytes
  Put("a", "1");
  Pass(Seconds(2));
  may_read = false;
  AddRole("others");
  Put("a", "2");
  Pass(Milliseconds(500));
  call.SetRoom(1'000'000);
  Pass(Seconds(5));
  EXPECT_EQ(call.Take(), Lines({"0 canceled (" + denied_ + ") @2"}));
}

TEST_F(WatchRightsTest, WhoObservesAnElectionIsToldNothingAnyMoreEither) {
  client_name_ = "root";
  Put("e/1", "one");
  v3electionpb::LeaderRequest election;
  election.set_name("e");
  ScriptedStream observer({election.SerializeAsString()});
  edge::GrpcStatus status;
  fiber::Scope scope(kv_.machine.scheduler());
  scope.Spawn("observer", [&](Fiber& fiber) {
    const std::string method = "/v3electionpb.Election/Observe";
    const edge::GrpcRequest request{method, "", metadata_, deadline_, peer_, room_, "ann"};
    status = registry_.Find(method)->streaming(fiber, request, observer);
  });
  kv_.machine.scheduler().RunReady();
  Put("e/1", "two");
  kv_.machine.scheduler().RunReady();
  EXPECT_EQ(observer.answers.size(), 2u);
  RevokeAnnsRole();
  Put("e/1", "three");
  kv_.machine.scheduler().RunReady();
  EXPECT_EQ(observer.answers.size(), 2u);
  EXPECT_EQ(status.message, "etcdserver: permission denied");
}

}  // namespace
}  // namespace lockstep::kv
