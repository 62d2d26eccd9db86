// Fixtures that manage users and roles, and make requests on their behalf.
#ifndef LOCKSTEP_TESTS_KV_STATE_AUTH_TESTING_H_
#define LOCKSTEP_TESTS_KV_STATE_AUTH_TESTING_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "kv/proto/lease_commands.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {

class AuthTest : public testing::Test {
 protected:
  // The text of the refusal; "" if there was none.
  std::string Change(const Actor& actor, AuthOp op, const google::protobuf::MessageLite& request) {
    return Apply(actor, CommandKind::kAuth, EncodeAuthRequest(op, request.SerializeAsString()));
  }
  std::string Apply(const Actor& actor, CommandKind kind, const std::string& request) {
    return TextOf(kv_.machine.Apply(EncodeCommandFor(actor, kind, request)));
  }
  std::string Query(const Actor& actor, CommandKind kind, const std::string& request) {
    return TextOf(kv_.machine.Query(EncodeCommandFor(actor, kind, request)));
  }
  std::string TextOf(const std::string& bytes) {
    const auto outcome = DecodeOutcome(bytes);
    CHECK_OK(outcome.status());
    last_code_ = outcome->code;
    response_ = std::string(outcome->ok() ? outcome->body : "");
    return std::string(outcome->ok() ? "" : outcome->body);
  }

  std::string AddUser(const std::string& name, const Actor& actor = {}) {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name(name);
    add.set_hashedpassword("hash of " + name);
    return Change(actor, AuthOp::kUserAdd, add);
  }
  std::string DeleteUser(const std::string& name, const Actor& actor = {}) {
    etcdserverpb::AuthUserDeleteRequest deletion;
    deletion.set_name(name);
    return Change(actor, AuthOp::kUserDelete, deletion);
  }
  std::string AddRole(const std::string& name, const Actor& actor = {}) {
    etcdserverpb::AuthRoleAddRequest add;
    add.set_name(name);
    return Change(actor, AuthOp::kRoleAdd, add);
  }
  std::string DeleteRole(const std::string& name, const Actor& actor = {}) {
    etcdserverpb::AuthRoleDeleteRequest deletion;
    deletion.set_role(name);
    return Change(actor, AuthOp::kRoleDelete, deletion);
  }
  std::string Grant(const std::string& user, const std::string& role, const Actor& actor = {}) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(user);
    grant.set_role(role);
    return Change(actor, AuthOp::kUserGrantRole, grant);
  }
  std::string Revoke(const std::string& user, const std::string& role, const Actor& actor = {}) {
    etcdserverpb::AuthUserRevokeRoleRequest revoke;
    revoke.set_name(user);
    revoke.set_role(role);
    return Change(actor, AuthOp::kUserRevokeRole, revoke);
  }
  std::string Permit(const std::string& role, authpb::Permission::Type type, const std::string& key,
                     const std::string& end = "", const Actor& actor = {}) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(role);
    grant.mutable_perm()->set_permtype(type);
    grant.mutable_perm()->set_key(key);
    grant.mutable_perm()->set_range_end(end);
    return Change(actor, AuthOp::kRoleGrantPermission, grant);
  }
  std::string Forbid(const std::string& role, const std::string& key, const std::string& end = "",
                     const Actor& actor = {}) {
    etcdserverpb::AuthRoleRevokePermissionRequest revoke;
    revoke.set_role(role);
    revoke.set_key(key);
    revoke.set_range_end(end);
    return Change(actor, AuthOp::kRoleRevokePermission, revoke);
  }
  std::string Enable() { return Change({}, AuthOp::kEnable, etcdserverpb::AuthEnableRequest()); }
  uint64_t Revision() { return kv_.machine.machine().auth().head().revision; }
  Actor As(std::string_view name) { return Actor::User(name, Revision()); }

  // Root, and a user "ann" with a role "r" that may read and write "a" to "c".
  void Begin() {
    ASSERT_EQ(All({AddUser("root"), Grant("root", "root")}), "");
    ASSERT_EQ(All({AddUser("ann"), AddRole("r"), Grant("ann", "r")}), "");
    ASSERT_EQ(Permit("r", authpb::Permission::READWRITE, "a", "c"), "");
    ASSERT_EQ(Enable(), "");
  }
  std::string Put(const Actor& actor, const std::string& key) {
    return Apply(actor, CommandKind::kPut, PutOp(key).request_put().SerializeAsString());
  }
  std::string Get(const Actor& actor, const std::string& key, const std::string& end = "") {
    etcdserverpb::RangeRequest range;
    range.set_key(key);
    range.set_range_end(end);
    return Query(actor, CommandKind::kRange, range.SerializeAsString());
  }
  std::string Txn(const Actor& actor, const etcdserverpb::TxnRequest& txn) {
    return Apply(actor, CommandKind::kTxn, txn.SerializeAsString());
  }

  const std::string denied_{kPermissionDenied.text};
  const std::string user_empty_{kUserEmpty.text};
  const std::string bad_token_{kInvalidAuthToken.text};
  TestKv kv_;
  GrpcCode last_code_ = GrpcCode::kOk;
  std::string response_;
};

// Lease 7 has "a" and "x", of which ann may write the first alone; 8 has "b"; 9 has no keys.
class AuthLeasesTest : public AuthTest {
 protected:
  void SetUp() override {
    Begin();
    for (const int64_t lease : {7, 8, 9}) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_id(lease);
      grant.set_ttl(100);
      ASSERT_EQ(Apply(As("ann"), CommandKind::kLeaseGrant, grant.SerializeAsString()), "");
    }
    for (const auto& [key, lease] : {std::pair("a", 7), std::pair("x", 7), std::pair("b", 8)}) {
      ASSERT_EQ(PutLeased(As("root"), key, lease), "");
    }
  }
  static etcdserverpb::RequestOp LeasedOp(const std::string& key, int64_t lease) {
    etcdserverpb::RequestOp put = PutOp(key);
    put.mutable_request_put()->set_lease(lease);
    return put;
  }
  std::string PutLeased(const Actor& actor, const std::string& key, int64_t lease) {
    return Apply(actor, CommandKind::kPut, LeasedOp(key, lease).request_put().SerializeAsString());
  }
  std::string Revoke(const Actor& actor, int64_t lease) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease);
    return Apply(actor, CommandKind::kLeaseRevoke, request.SerializeAsString());
  }
  std::string TimeToLive(const Actor& actor, int64_t lease, bool keys) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(lease);
    request.set_keys(keys);
    return Query(actor, CommandKind::kLeaseTimeToLive, request.SerializeAsString());
  }
  std::string ListLeases(const Actor& actor) { return Query(actor, CommandKind::kLeases, ""); }
  // Which of the leases 7 to 10 the actor may keep alive, or why it may not ask.
  std::string MayRenew(const Actor& actor) {
    internal::LeaseRenewRequest request;
    for (const int64_t lease : {7, 8, 9, 10}) request.add_ids(lease);
    std::string refusal = Query(actor, CommandKind::kMayRenew, request.SerializeAsString());
    if (!refusal.empty()) return refusal;
    std::string digits;
    for (const char may : response_) digits.push_back(static_cast<char>('0' + may));
    return digits;
  }
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_TESTS_KV_STATE_AUTH_TESTING_H_
