// Rights that come from several permissions, requests with several parts, and what users are told.
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "kv/state/auth/user_space.h"
#include "kv/state/mvcc/key_codec.h"
#include "tests/kv/state/auth_testing.h"

namespace lockstep::kv {
namespace {

class AuthChecksTest : public AuthLeasesTest {
 protected:
  // AuthUserGetRequest and AuthRoleGetRequest have the name in the same field.
  std::string Ask(std::string_view user, AuthOp op, const std::string& name = "") {
    etcdserverpb::AuthUserGetRequest request;
    request.set_name(name);
    return Query(As(user), CommandKind::kAuthFacts,
                 EncodeAuthRequest(op, request.SerializeAsString()));
  }
  template <typename Response>
  Response Last() {
    Response response;
    CHECK(response.ParseFromString(response_));
    EXPECT_EQ(response.header().revision(), 4);
    return response;
  }
};

TEST_F(AuthChecksTest, APermittedOperationDoesNotCoverTheNext) {
  EXPECT_EQ(Txn(As("ann"), MakeTxn({PutOp("b"), PutOp("x")})), denied_);
  EXPECT_EQ(Txn(As("ann"), MakeTxn({}, {LeasedOp("b", 7)})), denied_);
  ASSERT_EQ(PutLeased(As("root"), "y", 9), "");
  EXPECT_EQ(Txn(As("ann"), MakeTxn({LeasedOp("a", 8), LeasedOp("b", 9)})), denied_);
}

TEST_F(AuthChecksTest, AReaderMayAskForPreviousValues) {
  auto put = PutOp("a");
  put.mutable_request_put()->set_prev_kv(true);
  auto deletion = DeleteOp("b");
  deletion.mutable_request_delete_range()->set_prev_kv(true);
  EXPECT_EQ(Txn(As("ann"), MakeTxn({put, deletion})), "");
}

TEST_F(AuthChecksTest, PermissionsThatOverlapAddUp) {
  const auto permit = [&](const char* key, std::string_view end) {
    return Permit("r", authpb::Permission::READWRITE, key, std::string(end), As("root"));
  };
  ASSERT_EQ(permit("aa", "ab"), "");
  EXPECT_EQ(All({Get(As("ann"), "a", "c"), TimeToLive(As("ann"), 8, true)}), "");
  ASSERT_EQ(All({permit("c", kNoEnd), permit("m", "n")}), "");
  EXPECT_EQ(All({Get(As("ann"), "a", "z"), Get(As("ann"), "x"), Revoke(As("ann"), 7)}), "");
}

TEST_F(AuthChecksTest, QueriesOfLeasesNeedAValidUser) {
  EXPECT_EQ(TimeToLive(As("root"), 7, true), "");
  const Actor early = As("bob");
  EXPECT_EQ(ListLeases(early), bad_token_);
  ASSERT_EQ(AddUser("bob", As("root")), "");
  Last<etcdserverpb::AuthUserAddResponse>();
  EXPECT_EQ(ListLeases(early), bad_token_);
  EXPECT_EQ(ListLeases(As("")), user_empty_);
  EXPECT_EQ(Get(As(""), "a"), user_empty_);
  ASSERT_EQ(ListLeases(As("root")), "");
  EXPECT_EQ(Last<etcdserverpb::LeaseLeasesResponse>().leases_size(), 3);
}

TEST_F(AuthChecksTest, UsersAreToldTheirRolesAndPermissions) {
  ASSERT_EQ(Ask("ann", AuthOp::kUserGet, "ann"), "");
  EXPECT_EQ(Last<etcdserverpb::AuthUserGetResponse>().roles().at(0), "r");
  ASSERT_EQ(Ask("root", AuthOp::kRoleList), "");
  EXPECT_EQ(Last<etcdserverpb::AuthRoleListResponse>().roles().at(0), "r");
  ASSERT_EQ(Ask("ann", AuthOp::kRoleGet, "r"), "");
  const authpb::Permission granted = Last<etcdserverpb::AuthRoleGetResponse>().perm().at(0);
  EXPECT_EQ(granted.permtype(), authpb::Permission::READWRITE);
  EXPECT_EQ(granted.key() + granted.range_end(), "ac");
  EXPECT_EQ(Ask("root", AuthOp::kUserGet, "bob"), kUserNotFound.text);
  EXPECT_EQ(Ask("root", AuthOp::kRoleGet, "root"), kRoleNotFound.text);
  ASSERT_EQ(All({AddRole("root", As("root")), Ask("root", AuthOp::kRoleGet, "root")}), "");
  EXPECT_EQ(Last<etcdserverpb::AuthRoleGetResponse>().perm().at(0).range_end(), kNoEnd);
}

TEST_F(AuthChecksTest, QueriesOfUsersAreJudgedByThePresentWhateverTheView) {
  const std::string query =
      EncodeCommand(CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kUserList, ""));
  kv_.machine.InFiber([&](Fiber& fiber) {
    EXPECT_EQ(TextOf(kv_.machine.machine().Query(fiber, query, MapStore()).value()), user_empty_);
  });
}

TEST_F(AuthChecksTest, SpaceIsUnlimitedForMembersAndWithoutAuthentication) {
  const std::string put = EncodeCommand(CommandKind::kPut, PutOp("a").request_put());
  EXPECT_EQ(Query(Actor::Node(), CommandKind::kUserSpace, put), "");
  EXPECT_EQ(response_, UserSpace().Encode());
  ASSERT_EQ(Change(As("root"), AuthOp::kDisable, etcdserverpb::AuthDisableRequest()), "");
  EXPECT_EQ(Query(As("ann"), CommandKind::kUserSpace, put), "");
  EXPECT_EQ(response_, UserSpace().Encode());
}

}  // namespace
}  // namespace lockstep::kv
