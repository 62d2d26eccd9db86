#include "kv/api/quota/user_quota.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "kv/proto/election.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

// Ann may write "a" to "b", and nothing else; certificates say who calls.
class UserQuotaTest : public ServiceTest {
 protected:
  UserQuotaTest() {
    Serve({.user_space_max = 100});
    etcdserverpb::AuthUserAddRequest add;
    add.mutable_options()->set_no_password(true);
    etcdserverpb::AuthUserGrantRoleRequest grant;
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name("r");
    Auth("RoleAdd", role);
    for (const auto& [user, of] : {std::pair("root", "root"), std::pair("ann", "r")}) {
      add.set_name(user);
      Auth("UserAdd", add);
      grant.set_user(user);
      grant.set_role(of);
      Auth("UserGrantRole", grant);
    }
    etcdserverpb::AuthRoleGrantPermissionRequest permission;
    permission.set_name("r");
    permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
    permission.mutable_perm()->set_key("a");
    permission.mutable_perm()->set_range_end("b");
    Auth("RoleGrantPermission", permission);
  }
  template <typename Request>
  void Auth(const std::string& method, const Request& request) {
    const edge::GrpcStatus done = Call("/etcdserverpb.Auth/" + method, request);
    CHECK(done.ok()) << done.message;
  }
  void Enable() { Auth("AuthEnable", etcdserverpb::AuthEnableRequest()); }
  // "": it is done.
  std::string Put(const std::string& key, size_t value_bytes) {
    return Call(kPut, PutOf(key, std::string(value_bytes, 'v'))).message;
  }
  std::string Txn(const OpList& success, const OpList& failure = {}) {
    return Call(kTxn, MakeTxn(success, failure)).message;
  }
  void Delete(const std::string& key) {
    CHECK(Call("/etcdserverpb.KV/DeleteRange", DeleteOp(key).request_delete_range()).ok());
  }

  const std::string refused_ =
      "etcdserver: mvcc: database space exceeded: the keys that this user may write may take 100 "
      "bytes together (--user-space-limit): delete some, or have the limit raised";
};

TEST_F(UserQuotaTest, WhatWouldMakeTooMuchIsRefusedAndNothingElseIs) {
  client_name_ = "ann";
  EXPECT_EQ(Put("a1", 500), "") << "users do not count yet";
  Delete("a1");
  Enable();
  EXPECT_EQ(Put("a1", 60), "");
  const int proposals = group_.proposals;
  const edge::GrpcStatus status = Call(kPut, PutOf("a2", std::string(37, 'v')));
  EXPECT_EQ(status.code, edge::GrpcCode::kResourceExhausted);
  EXPECT_EQ(status.message, refused_);
  EXPECT_EQ(group_.proposals, proposals);
  EXPECT_EQ(Put("a2", 36), "") << "exactly as much as there may be";

  EXPECT_EQ(Put("a2", 36), "");
  EXPECT_EQ(Put("a1", 61), refused_);
  EXPECT_EQ(Put("a1", 59), "");
  EXPECT_EQ(Put("a1", 61), refused_);
  EXPECT_EQ(Put("c", 1), kPermissionDenied.text);
  Delete("a2");
  EXPECT_EQ(Put("a3", 30), "");
}

TEST_F(UserQuotaTest, TransactionsCountByTheBranchThatAddsMore) {
  Enable();
  client_name_ = "ann";
  const std::string much(99, 'v');
  EXPECT_EQ(Txn({PutOp("a1", "v")}, {PutOp("a1", much)}), refused_);
  EXPECT_EQ(Txn({TxnOp({}, {PutOp("a1", much)})}), refused_);
  EXPECT_EQ(Txn({PutOp("a1", much.substr(1))}), "");
  EXPECT_EQ(Txn({DeleteOp("a1"), PutOp("a2", much.substr(1))}), "") << "a key that moves";
  EXPECT_EQ(Txn({DeleteOp("a2")}), "");
}

TEST_F(UserQuotaTest, RootHasNoLimit) {
  Enable();
  client_name_ = "root";
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Put("a1", 100 + 100 * static_cast<size_t>(i)), "");
  client_name_ = "ann";
  EXPECT_EQ(Put("a2", 1), refused_) << "whoever has put what is there";
  EXPECT_EQ(Put("a1", 500), "") << "it is no more than there was";
}

TEST_F(UserQuotaTest, NobodyIsRefusedForWhatThisMemberHasYetToHear) {
  Enable();
  client_name_ = "ann";
  EXPECT_EQ(Put("a1", 90), "");
  const MapStore before = kv_.machine.store();
  Delete("a1");
  // Another member has deleted it.
  group_.on_catch_up = [this, news = kv_.machine.store()] { kv_.machine.store() = news; };
  kv_.machine.store() = before;
  EXPECT_EQ(Put("a2", 90), "");
  EXPECT_FALSE(group_.on_catch_up);
}

TEST_F(UserQuotaTest, AnEighthOfWhatIsLeftIsAdmittedWithoutAnotherLook) {
  Serve({.user_space_max = 10'000});
  Enable();
  client_name_ = "ann";
  EXPECT_EQ(Put("a1", 1000), "");
  client_name_ = "root";
  EXPECT_EQ(Put("a2", 10'000), "");
  client_name_ = "ann";
  int admitted = 0;
  while (admitted < 100 && Put("a3" + std::to_string(admitted), 100).empty()) ++admitted;
  EXPECT_EQ(admitted, 8998 / 8 / (256 + 100 + 3));
}

TEST_F(UserQuotaTest, CampaignsPutValuesToo) {
  Enable();
  client_name_ = "ann";
  etcdserverpb::LeaseGrantRequest lease;
  lease.set_id(7);
  lease.set_ttl(60);
  ASSERT_TRUE(Call("/etcdserverpb.Lease/LeaseGrant", lease).ok());
  v3electionpb::CampaignRequest campaign;
  campaign.set_name("a");
  campaign.set_lease(7);
  campaign.set_value(std::string(100, 'v'));
  EXPECT_EQ(Call("/v3electionpb.Election/Campaign", campaign).message, refused_);
}

}  // namespace
}  // namespace lockstep::kv
