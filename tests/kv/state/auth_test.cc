// Users and roles as the state machine keeps them, and what it lets them do.
#include <gtest/gtest.h>

#include <utility>

#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"
#include "tests/kv/state/auth_testing.h"

namespace lockstep::kv {
namespace {

const std::string kEveryKey(1, '\0');

TEST_F(AuthTest, WithoutUsersNobodyIsAskedFor) {
  EXPECT_EQ(All({Put({}, "x"), Get({}, "x")}), "");
  EXPECT_EQ(AddUser("ann"), "");
  EXPECT_EQ(All({Put({}, "x"), Get({}, "x")}), "");
  // Who says who they are meanwhile is not asked for a proof.
  EXPECT_EQ(Put(Actor::User("who", 0), "x"), "");
}

TEST_F(AuthTest, TurningOnNeedsRootWithItsRole) {
  EXPECT_EQ(Enable(), kNoRootUser.text);
  EXPECT_EQ(AddUser("root"), "");
  EXPECT_EQ(Enable(), kRootLacksRole.text);
  EXPECT_EQ(last_code_, GrpcCode::kFailedPrecondition);
  EXPECT_EQ(Grant("root", "root"), "");
  EXPECT_EQ(Enable(), "");
  EXPECT_EQ(Put({}, "x"), user_empty_);
  EXPECT_EQ(Get({}, "x"), user_empty_);
  EXPECT_EQ(Enable(), user_empty_);
}

TEST_F(AuthTest, UsersDoWhatTheirRolesPermit) {
  Begin();
  EXPECT_EQ(All({Put(As("ann"), "a"), Put(As("ann"), "b"), Get(As("ann"), "a", "c")}), "");
  EXPECT_EQ(Put(As("ann"), "c"), denied_);
  EXPECT_EQ(last_code_, GrpcCode::kPermissionDenied);
  EXPECT_EQ(Get(As("ann"), "a", "d"), denied_);
  EXPECT_EQ(Get(As("ann"), "a", kEveryKey), denied_);
  EXPECT_EQ(All({Put(As("root"), "c"), Get(As("root"), kEveryKey, kEveryKey)}), "");
  EXPECT_EQ(Forbid("r", "a", "c", As("root")), "");
  EXPECT_EQ(Put(As("ann"), "a"), denied_);
  EXPECT_EQ(Get(As("ann"), "a"), denied_);
}

TEST_F(AuthTest, PreviousValuesAndComparisonsAreRead) {
  Begin();
  EXPECT_EQ(Permit("r", authpb::Permission::WRITE, "w", "", As("root")), "");
  etcdserverpb::PutRequest put = PutOp("w").request_put();
  const auto apply = [&](CommandKind kind, const google::protobuf::MessageLite& request) {
    return Apply(As("ann"), kind, request.SerializeAsString());
  };
  EXPECT_EQ(apply(CommandKind::kPut, put), "");
  put.set_prev_kv(true);
  EXPECT_EQ(apply(CommandKind::kPut, put), denied_);
  etcdserverpb::DeleteRangeRequest deletion = DeleteOp("w").request_delete_range();
  deletion.set_prev_kv(true);
  EXPECT_EQ(apply(CommandKind::kDeleteRange, deletion), denied_);
  deletion.set_prev_kv(false);
  EXPECT_EQ(apply(CommandKind::kDeleteRange, deletion), "");
  etcdserverpb::TxnRequest txn = MakeTxn({PutOp("w")});
  EXPECT_EQ(Txn(As("ann"), txn), "");
  txn.add_compare()->set_key("w");
  EXPECT_EQ(Txn(As("ann"), txn), denied_);
}

// (Once nobody looked into transactions within transactions.)
TEST_F(AuthTest, TransactionsAreCheckedAtEveryDepthInBothBranches) {
  Begin();
  etcdserverpb::RequestOp deep = PutOp("x");
  for (int depth = 0; depth < 20; ++depth) {
    EXPECT_EQ(Txn(As("ann"), MakeTxn({deep})), denied_);
    EXPECT_EQ(Txn(As("ann"), MakeTxn({}, {deep})), denied_);
    deep = depth % 2 == 0 ? TxnOp({deep}) : TxnOp({}, {deep});
  }
  EXPECT_EQ(Txn(As("ann"), MakeTxn({TxnOp({RangeOp("x")})})), denied_);
  EXPECT_EQ(Txn(As("ann"), MakeTxn({TxnOp({DeleteOp("x")})})), denied_);
  EXPECT_EQ(Txn(As("ann"), MakeTxn({TxnOp({PutOp("a"), RangeOp("b")})})), "");
  EXPECT_EQ(
      Query(As("ann"), CommandKind::kTxn, MakeTxn({TxnOp({RangeOp("x")})}).SerializeAsString()),
      denied_);
}

TEST_F(AuthTest, WhatIsProvenEndsWithThePasswordTheUserAndTheEra) {
  Begin();
  const Actor early = As("ann");
  etcdserverpb::AuthUserChangePasswordRequest change;
  change.set_name("ann");
  change.set_hashedpassword("other");
  EXPECT_EQ(All({Grant("ann", "root", As("root")), Put(early, "a")}), "")
      << "a change of something else";
  EXPECT_EQ(Change(As("root"), AuthOp::kUserChangePassword, change), "");
  EXPECT_EQ(Put(early, "a"), bad_token_);
  EXPECT_EQ(last_code_, GrpcCode::kUnauthenticated);
  const Actor second = As("ann");
  EXPECT_EQ(Put(second, "a"), "");
  EXPECT_EQ(DeleteUser("ann", As("root")), "");
  EXPECT_EQ(Put(second, "a"), bad_token_);
  EXPECT_EQ(Put(Actor::User("ann", kProvenByCertificate), "a"), denied_);
  EXPECT_EQ(AddUser("ann", As("root")), "");
  EXPECT_EQ(Put(second, "a"), bad_token_) << "another user of that name";
  const Actor third = As("ann");
  EXPECT_EQ(Change(As("root"), AuthOp::kDisable, etcdserverpb::AuthDisableRequest()), "");
  EXPECT_EQ(All({Put({}, "a"), Enable()}), "");
  EXPECT_EQ(Put(third, "a"), bad_token_);
  EXPECT_EQ(Put(Actor::User("root", kProvenByCertificate), "a"), "");
}

TEST_F(AuthTest, OnlyRootManages) {
  Begin();
  EXPECT_EQ(AddUser("bob", As("ann")), denied_);
  EXPECT_EQ(Grant("ann", "root", As("ann")), denied_);
  EXPECT_EQ(Apply(As("ann"), CommandKind::kCompact, ""), denied_);
  EXPECT_EQ(Apply(As("ann"), CommandKind::kAlarm, ""), denied_);
  EXPECT_EQ(Query(As("ann"), CommandKind::kHashKv, ""), denied_);
  EXPECT_EQ(Apply({}, CommandKind::kCompact, ""), user_empty_);
  EXPECT_EQ(AddUser("bob", As("root")), "");
  // Members need no user.
  EXPECT_EQ(
      All({Apply(Actor::Node(), CommandKind::kAlarm, ""), Apply({}, CommandKind::kSweep, "")}), "");
}

TEST_F(AuthTest, WithoutRootNobodyCouldManage) {
  Begin();
  EXPECT_EQ(AddRole("root", As("root")), "");
  EXPECT_EQ(DeleteUser("root", As("root")), kInvalidAuthManagement.text);
  EXPECT_EQ(Revoke("root", "root", As("root")), kInvalidAuthManagement.text);
  EXPECT_EQ(DeleteRole("root", As("root")), kInvalidAuthManagement.text);
}

TEST_F(AuthTest, ChangesThatMakeNoSenseAreRefusedAndChangeNothing) {
  EXPECT_EQ(AddUser(""), user_empty_);
  EXPECT_EQ(AddRole(""), kRoleEmpty.text);
  EXPECT_EQ(All({AddUser("u"), AddRole("r")}), "");
  const uint64_t revision = Revision();
  const auto rows = kv_.machine.store().rows(machine::Column::kPrimary);
  EXPECT_EQ(AddUser("u"), kUserExists.text);
  EXPECT_EQ(AddRole("r"), kRoleExists.text);
  EXPECT_EQ(DeleteUser("x"), kUserNotFound.text);
  EXPECT_EQ(DeleteRole("x"), kRoleNotFound.text);
  EXPECT_EQ(Grant("x", "r"), kUserNotFound.text);
  EXPECT_EQ(Grant("u", "x"), kRoleNotFound.text);
  EXPECT_EQ(Revoke("u", "r"), kRoleNotGranted.text);
  EXPECT_EQ(Forbid("r", "k"), kPermissionNotGranted.text);
  EXPECT_EQ(Forbid("x", "k"), kRoleNotFound.text);
  EXPECT_EQ(Permit("x", authpb::Permission::READ, "k"), kRoleNotFound.text);
  // (No snapshot could have it.)
  EXPECT_EQ(AddUser(std::string(32769, 'x')), kNameTooLong.text);
  EXPECT_EQ(AddRole(std::string(32769, 'x')), kNameTooLong.text);
  EXPECT_EQ(Revision(), revision);
  EXPECT_EQ(kv_.machine.store().rows(machine::Column::kPrimary), rows);
  EXPECT_EQ(AddRole(std::string(32768, 'x')), "");
}

// Once in the log, they stopped members for good.
TEST_F(AuthTest, EntriesThatMeanNothingAreRefusedByEveryReplica) {
  EXPECT_EQ(AddRole("r"), "");
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("r");
  EXPECT_EQ(Change({}, AuthOp::kRoleGrantPermission, grant), kPermissionNotGiven.text);
  const std::string bad(kInvalidAuthManagement.text);
  EXPECT_EQ(Permit("r", authpb::Permission::READ, ""), bad);
  EXPECT_EQ(Permit("r", authpb::Permission::READ, "b", "a"), bad);
  EXPECT_EQ(Permit("r", authpb::Permission::READ, "b", "b"), bad);
  EXPECT_EQ(Permit("r", static_cast<authpb::Permission::Type>(99), "b"), bad);
  EXPECT_EQ(Permit("r", static_cast<authpb::Permission::Type>(-1), "b"), bad);
  const std::string unknown(kUnknownCommand.text);
  for (const std::string& bytes :
       {std::string("\x0C"), std::string("\x0C\x63"), std::string("\x0C\x03\xFF"),
        std::string("\x0D"), std::string("\x0D\x01"), std::string("\x0D\x02"),
        std::string("\x0D\x07\x01"), std::string("\x0D\x02\0\0\0\0\0\0\0\1\0\0\0\x09xx\1", 17),
        std::string("\x0D\x01\x0D\x01\x01")}) {
    EXPECT_EQ(TextOf(kv_.machine.Apply(bytes)), unknown);
    EXPECT_EQ(TextOf(kv_.machine.Query(bytes)), unknown);
  }
}

TEST_F(AuthTest, StateIsWhatTheStoreHolds) {
  Begin();
  const AuthHead head = kv_.machine.machine().auth().head();
  const auto users = kv_.machine.machine().auth().users();
  const auto roles = kv_.machine.machine().auth().roles();
  kv_.machine.Load();
  EXPECT_EQ(kv_.machine.machine().auth().head(), head);
  EXPECT_EQ(kv_.machine.machine().auth().users(), users);
  EXPECT_EQ(kv_.machine.machine().auth().roles(), roles);
  EXPECT_EQ(Put(As("ann"), "a"), "");
  EXPECT_EQ(Put(As("ann"), "c"), denied_);
  EXPECT_EQ(DeleteRole("r", As("root")), "");
  kv_.machine.Load();
  EXPECT_TRUE(kv_.machine.machine().auth().users().at("ann").roles.empty());
}

// A view that is older than what was applied meanwhile is read with the rights of its own moment.
TEST_F(AuthTest, ReadsAreJudgedByTheViewTheyRead) {
  Begin();
  const MapStore before = kv_.machine.store();
  const auto read_before = [&](const Actor& actor, const std::string& key) {
    const std::string request = EncodeCommandFor(actor, CommandKind::kRange,
                                                 RangeOp(key).request_range().SerializeAsString());
    std::string text;
    kv_.machine.InFiber([&](Fiber& fiber) {
      const auto outcome = kv_.machine.machine().Query(fiber, request, before);
      CHECK_OK(outcome.status());
      text = TextOf(*outcome);
    });
    return text;
  };
  const Actor ann = As("ann");
  EXPECT_EQ(Permit("r", authpb::Permission::READ, "secret", "", As("root")), "");
  EXPECT_EQ(Get(ann, "secret"), "");
  EXPECT_EQ(read_before(ann, "secret"), denied_);
  EXPECT_EQ(read_before(ann, "a"), "");
  EXPECT_EQ(Change(As("root"), AuthOp::kDisable, etcdserverpb::AuthDisableRequest()), "");
  EXPECT_EQ(Get({}, "secret"), "");
  EXPECT_EQ(read_before({}, "secret"), user_empty_);
  EXPECT_EQ(read_before(Actor::User("root", Revision()), "secret"), "");
}

TEST_F(AuthTest, WhoeverWaitsForAChangeHearsOfEach) {
  Begin();
  AuthBook& book = kv_.machine.machine().auth();
  AuthHead known;
  int changes = 0;
  fiber::Scope scope(kv_.machine.scheduler());
  scope.Spawn("watcher", [&](Fiber& fiber) {
    for (;;) {
      book.AwaitChange(fiber, known, kNoDeadline);
      known = book.head();
      ++changes;
    }
  });
  kv_.machine.scheduler().RunReady();
  EXPECT_EQ(changes, 1) << "what it did not know yet";
  EXPECT_EQ(Forbid("r", "a", "c", As("root")), "");
  EXPECT_EQ(changes, 2);
  EXPECT_EQ(Put(As("root"), "a"), "");
  EXPECT_EQ(changes, 2);
  EXPECT_EQ(Change(As("root"), AuthOp::kDisable, etcdserverpb::AuthDisableRequest()), "");
  EXPECT_EQ(Enable(), "");
  EXPECT_EQ(changes, 4);
}

TEST_F(AuthTest, PermissionForTheSameRangeIsReplaced) {
  EXPECT_EQ(All({AddRole("r"), Permit("r", authpb::Permission::READ, "b")}), "");
  EXPECT_EQ(All({Permit("r", authpb::Permission::WRITE, "a"),
                 Permit("r", authpb::Permission::READ, "b", "c")}),
            "");
  EXPECT_EQ(Permit("r", authpb::Permission::READWRITE, "b"), "");
  const std::vector<Permission> expected = {{Permission::Type::kWrite, "a", ""},
                                            {Permission::Type::kReadWrite, "b", ""},
                                            {Permission::Type::kRead, "b", "c"}};
  EXPECT_EQ(kv_.machine.machine().auth().roles().at("r").permissions, expected);
}

TEST_F(AuthTest, TenThousandRoles) {
  Begin();
  const Actor root = Actor::User("root", kProvenByCertificate);
  for (int i = 0; i < 10'000; ++i) {
    const std::string role = "role" + std::to_string(i);
    ASSERT_EQ(All({AddRole(role, root), Grant("ann", role, root)}), "");
  }
  EXPECT_EQ(Permit("role9999", authpb::Permission::READ, "x", "", root), "");
  EXPECT_EQ(Get(As("ann"), "x"), "");
  EXPECT_EQ(Get(As("ann"), "y"), denied_);
  kv_.machine.Load();
  EXPECT_EQ(kv_.machine.machine().auth().users().at("ann").roles.size(), 10'001u);
}

TEST_F(AuthLeasesTest, PutWithALeaseNeedsAllItsKeys) {
  EXPECT_EQ(PutLeased(As("ann"), "b", 7), denied_);
  EXPECT_EQ(Txn(As("ann"), MakeTxn({TxnOp({LeasedOp("b", 7)})})), denied_);
  EXPECT_EQ(PutLeased(As("ann"), "a", 8), "");
  EXPECT_EQ(Put(As("root"), "x"), "");
  EXPECT_EQ(PutLeased(As("ann"), "b", 7), "") << "the lease has no key any more";
}

TEST_F(AuthLeasesTest, RevokingAndRenewingNeedAllKeysToBeWritable) {
  EXPECT_EQ(MayRenew(As("ann")), "0111");
  EXPECT_EQ(MayRenew(As("root")), "1111");
  EXPECT_EQ(MayRenew({}), user_empty_);
  EXPECT_EQ(Revoke(As("ann"), 7), denied_);
  EXPECT_EQ(Revoke(As("ann"), 8), "");
  EXPECT_EQ(Revoke(As("ann"), 9), "");
  EXPECT_EQ(Permit("r", authpb::Permission::READ, "x", "", As("root")), "");
  EXPECT_EQ(MayRenew(As("ann")), "0111");
  EXPECT_EQ(Permit("r", authpb::Permission::READWRITE, "x", "", As("root")), "");
  EXPECT_EQ(MayRenew(As("ann")), "1111");
  EXPECT_EQ(Revoke(As("ann"), 7), "");
}

TEST_F(AuthLeasesTest, KeysOfLeasesAreToldToWhoeverMayReadThem) {
  EXPECT_EQ(All({TimeToLive(As("ann"), 7, false), TimeToLive(As("ann"), 8, true)}), "");
  EXPECT_EQ(TimeToLive(As("ann"), 7, true), denied_);
  EXPECT_EQ(TimeToLive({}, 7, false), user_empty_);
  EXPECT_EQ(ListLeases(As("ann")), denied_);
  EXPECT_EQ(ListLeases(As("root")), "");
  EXPECT_EQ(Permit("r", authpb::Permission::READ, "x", "", As("root")), "");
  EXPECT_EQ(All({TimeToLive(As("ann"), 7, true), ListLeases(As("ann"))}), "");
}

TEST_F(AuthLeasesTest, ManyKeysAndManyLeasesAreLookedAtOnce) {
  const Actor root = As("root");
  ASSERT_EQ(Permit("r", authpb::Permission::READWRITE, "m", "n", root), "");
  for (int i = 0; i < 3000; ++i) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(i % 2 == 0 ? 100 + i : -i);
    grant.set_ttl(100);
    ASSERT_EQ(Apply(root, CommandKind::kLeaseGrant, grant.SerializeAsString()), "");
    ASSERT_EQ(PutLeased(As("ann"), "m" + std::to_string(i), grant.id()), "");
    ASSERT_EQ(PutLeased(As("ann"), "many" + std::to_string(i), 8), "");
  }
  EXPECT_EQ(ListLeases(As("ann")), denied_) << "lease 7 has x";
  EXPECT_EQ(Revoke(root, 7), "");
  EXPECT_EQ(ListLeases(As("ann")), "");
  EXPECT_EQ(PutLeased(root, "z", -1), "") << "the last in the order of their bits";
  EXPECT_EQ(ListLeases(As("ann")), denied_);
  EXPECT_EQ(MayRenew(As("ann")), "1111");
}

}  // namespace
}  // namespace lockstep::kv
