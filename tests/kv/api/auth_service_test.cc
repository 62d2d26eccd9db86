#include "kv/api/auth/auth_service.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "kv/api/auth/json_tokens.h"
#include "kv/api/auth/tokens.h"
#include "kv/state/auth/auth_refusals.h"
#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

class AuthServiceTest : public ServiceTest {
 protected:
  AuthServiceTest() { Serve({.bcrypt_cost = kBcryptCostMin}); }

  template <typename Request = etcdserverpb::AuthEnableRequest>
  std::string Auth(const std::string& method, const Request& request = {}) {
    return Call("/etcdserverpb.Auth/" + method, request).message;
  }
  std::string AddUser(const std::string& name, const std::string& password) {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name(name);
    add.set_password(password);
    return Auth("UserAdd", add);
  }
  std::string Grant(const std::string& user, const std::string& role) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(user);
    grant.set_role(role);
    return Auth("UserGrantRole", grant);
  }
  std::string ChangePassword(const std::string& name, const std::string& password) {
    etcdserverpb::AuthUserChangePasswordRequest change;
    change.set_name(name);
    change.set_password(password);
    return Auth("UserChangePassword", change);
  }
  // The token, or why there is none.
  std::string LogIn(const std::string& name, const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(password);
    const std::string refused = Auth("Authenticate", request);
    return refused.empty() ? Parsed<etcdserverpb::AuthenticateResponse>().token() : refused;
  }
  // Calls are made with that token from now on.
  void Show(const std::string& token) {
    metadata_.Clear();
    if (!token.empty()) metadata_.Add("token", token);
  }
  // Root with the password "r", and "ann" with "a" and no role.
  void Begin() {
    ASSERT_EQ(All({AddUser("root", "r"), Grant("root", "root"), AddUser("ann", "a")}), "");
    ASSERT_EQ(Auth("AuthEnable"), "");
  }
  std::string Put(const std::string& key) { return Call(kPut, PutOf(key, "v")).message; }
  std::string Get(const std::string& key) {
    return Call(kRange, RangeOp(key).request_range()).message;
  }

  const std::string user_empty_{kUserEmpty.text};
  const std::string bad_token_{kInvalidAuthToken.text};
  const std::string denied_{kPermissionDenied.text};
  const std::string auth_failed_{kAuthFailed.text};
};

TEST_F(AuthServiceTest, TokensOpenWhatTheirUsersMayDo) {
  EXPECT_EQ(LogIn("root", "r"), kAuthNotEnabled.text);
  Begin();
  EXPECT_EQ(Put("a"), user_empty_);
  EXPECT_EQ(Get("a"), user_empty_);
  const std::string root = LogIn("root", "r");
  Show(root);
  EXPECT_EQ(All({Put("a"), Get("a")}), "");
  metadata_.Clear();
  metadata_.Add("authorization", "Bearer " + root);
  EXPECT_EQ(Put("a"), "");
  Show(LogIn("ann", "a"));
  EXPECT_EQ(Put("a"), denied_);
  EXPECT_EQ(Get("a"), denied_);
  EXPECT_EQ(Auth("UserList"), denied_);
}

TEST_F(AuthServiceTest, PasswordsThatAreWrong) {
  Begin();
  EXPECT_EQ(LogIn("ann", "b"), auth_failed_);
  EXPECT_EQ(LogIn("ann", ""), auth_failed_);
  EXPECT_EQ(LogIn("nobody", "a"), auth_failed_);
  EXPECT_EQ(LogIn("", ""), auth_failed_);
  EXPECT_EQ(LogIn("ann", std::string(1'000'000, 'x')), auth_failed_);
  EXPECT_EQ(LogIn("ann", std::string("a\0b", 3)), auth_failed_);
  EXPECT_EQ(LogIn("ann", "a").find("etcdserver"), std::string::npos);
}

TEST_F(AuthServiceTest, PasswordsThatBcryptWouldSeeOnlyAPartOf) {
  EXPECT_EQ(AddUser("x", std::string(73, 'x')), "bcrypt: password length exceeds 72 bytes");
  EXPECT_EQ(AddUser("x", std::string(1'000'000, 'x')), "bcrypt: password length exceeds 72 bytes");
  EXPECT_EQ(AddUser("x", std::string("a\0b", 3)),
            "etcdserver: a password must not have a zero byte");
  EXPECT_EQ(group_.proposals, 0);
  EXPECT_EQ(AddUser("x", std::string(72, 'x')), "");
}

TEST_F(AuthServiceTest, AHashStandsInPlaceOfThePassword) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("root");
  add.set_password("r");
  add.set_hashedpassword(
      absl::Base64Escape(HashPassword("other", kBcryptCostMin, std::string(16, 's'))));
  EXPECT_EQ(Auth("UserAdd", add), "etcdserver: give either password or hashedPassword, not both");
  add.clear_password();
  EXPECT_EQ(All({Auth("UserAdd", add), Grant("root", "root"), Auth("AuthEnable")}), "");
  EXPECT_EQ(LogIn("root", ""), auth_failed_);
  Show(LogIn("root", "other"));
  EXPECT_EQ(Put("a"), "");
}

TEST_F(AuthServiceTest, UsersWithoutPasswordHaveCertificates) {
  Begin();
  Show(LogIn("root", "r"));
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("host");
  add.mutable_options()->set_no_password(true);
  EXPECT_EQ(Auth("UserAdd", add), "");
  EXPECT_EQ(LogIn("host", ""), kNoPasswordUser.text);
  Show("");
  client_name_ = "host";
  EXPECT_EQ(Get("a"), denied_);
  client_name_ = "stranger";
  EXPECT_EQ(Get("a"), denied_);
  client_name_ = "root";
  EXPECT_EQ(All({Get("a"), Put("a")}), "");
  // A token says more.
  Show(LogIn("ann", "a"));
  EXPECT_EQ(Get("a"), denied_);
}

TEST_F(AuthServiceTest, TokensSurviveTheProcessAndEndWithThePassword) {
  Begin();
  const std::string root = LogIn("root", "r");
  const std::string ann = LogIn("ann", "a");
  Serve({.bcrypt_cost = kBcryptCostMin});
  kv_.machine.Load();
  Show(ann);
  EXPECT_EQ(Get("a"), denied_);
  Show(root);
  EXPECT_EQ(Put("a"), "");
  EXPECT_EQ(ChangePassword("ann", "b"), "");
  EXPECT_EQ(Put("a"), "");
  Show(ann);
  EXPECT_EQ(Get("a"), bad_token_);
  EXPECT_EQ(LogIn("ann", "a"), auth_failed_);
  Show(LogIn("ann", "b"));
  EXPECT_EQ(Get("a"), denied_);
}

TEST_F(AuthServiceTest, TokensThatAreNone) {
  Begin();
  const std::string root = LogIn("root", "r");
  std::string changed = root;
  changed[30] = changed[30] == 'A' ? 'B' : 'A';
  const std::string other_cluster = MakeToken({"root", 5, {}}, std::string(32, 'k'));
  const std::string later = root.substr(0, root.rfind('.')) + ".999";
  const int proposals = group_.proposals;
  for (const std::string& bad :
       {std::string("x"), std::string("GqQOSscctvKZyFIW.34"), std::string("."), root + "0",
        root.substr(0, root.size() / 2), root.substr(1), changed, other_cluster, later,
        std::string(60'000, 'A') + ".1"}) {
    Show(bad);
    EXPECT_EQ(Put("a"), bad_token_) << bad.substr(0, 100);
    EXPECT_EQ(Get("a"), bad_token_);
  }
  EXPECT_EQ(group_.proposals, proposals);
}

TEST_F(AuthServiceTest, TokensMayExpire) {
  Serve({.bcrypt_cost = kBcryptCostMin, .token_ttl = Seconds(60)});
  Begin();
  Show(LogIn("root", "r"));
  environment_.clock.wall = environment_.clock.wall + Seconds(59);
  EXPECT_EQ(Put("a"), "");
  environment_.clock.wall = environment_.clock.wall + Seconds(59);
  EXPECT_EQ(Put("a"), "") << "each use restarts the TTL";
  environment_.clock.wall = environment_.clock.wall + Seconds(61);
  EXPECT_EQ(Put("a"), bad_token_);
}

// Of a service that has the same secret, as others make them.
std::shared_ptr<const JsonTokens> JsonTokensOf(const std::string& secret, Duration ttl) {
  return std::make_shared<const JsonTokens>(*edge::SignatureKey::Make("HS256", "", secret), ttl);
}
std::string SignedClaims(const std::string& claims, const std::string& secret = "s",
                         const std::string& header = R"({"typ":"JWT","alg":"HS256"})") {
  const std::string text =
      absl::WebSafeBase64Escape(header) + "." + absl::WebSafeBase64Escape(claims);
  const auto key = *edge::SignatureKey::Make("HS256", "", secret);
  return text + "." + absl::WebSafeBase64Escape(key->Sign(text));
}

TEST_F(AuthServiceTest, JsonWebTokens) {
  Serve({.bcrypt_cost = kBcryptCostMin, .json_tokens = JsonTokensOf("s", Seconds(300))});
  Begin();
  const std::string root = LogIn("root", "r");
  EXPECT_EQ(std::count(root.begin(), root.end(), '.'), 2);
  Show(root);
  EXPECT_EQ(Put("a"), "");
  const int64_t now = environment_.clock.wall.ns / 1'000'000'000;
  const auto claims = [](const std::string& rest) {
    return R"({"username":"root","revision":4)" + rest + "}";
  };
  for (const std::string& good :
       {claims(R"(,"keyspace":"main")"),
        claims(R"(,"nbf":1.5,"exp":)" + std::to_string(now + 9) + ".5"), claims(""),
        claims(R"(,"exp":)" + std::to_string(now + 9)),
        claims(R"(,"nbf":)" + std::to_string(now - 9) + R"(,"aud":["x"])")}) {
    Show(SignedClaims(good));
    EXPECT_EQ(Get("a"), "") << good;
  }
  for (const std::string& bad :
       {std::string("{}"), std::string("[]"), std::string("nonsense"),
        std::string(R"({"username":"root"})"), std::string(R"({"username":7,"revision":4})"),
        std::string(R"({"username":"","revision":4})"), claims(R"(,"exp":"soon")"),
        claims(R"(,"exp":1e300)"), claims(R"(,"exp":0.5)"), claims(R"(,"keyspace":"events")"),
        claims(R"(,"exp":0)"), claims(R"(,"exp":)" + std::to_string(now)),
        claims(R"(,"nbf":)" + std::to_string(now + 9)),
        std::string(R"({"username":"root","revision":1})")}) {
    Show(SignedClaims(bad));
    EXPECT_EQ(Get("a"), bad_token_) << bad;
  }
  for (const std::string& bad :
       {SignedClaims(claims(""), "other"), SignedClaims(claims(""), "s", R"({"alg":"none"})"),
        SignedClaims(claims(""), "s", R"({"alg":"HS512"})"), SignedClaims(claims(""), "s", "{}"),
        root.substr(0, root.rfind('.') + 1), root.substr(0, root.rfind('.')), std::string("a.b.c"),
        std::string("..")}) {
    Show(bad);
    EXPECT_EQ(Get("a"), bad_token_) << bad;
  }
  Show(root);
  environment_.clock.wall = environment_.clock.wall + Seconds(301);
  EXPECT_EQ(Put("a"), bad_token_);
}

TEST_F(AuthServiceTest, AnExternalTokenMustNameAFurtherKeyspace) {
  Serve({.bcrypt_cost = kBcryptCostMin,
         .json_tokens = JsonTokensOf("s", Seconds(300)),
         .keyspace = "events"});
  Begin();
  const auto get_with = [&](const std::string& rest) {
    Show(SignedClaims(R"({"username":"root","revision":4)" + rest + "}"));
    return Get("a");
  };
  EXPECT_EQ(get_with(R"(,"keyspace":"events")"), "");
  for (const char* bad : {"", R"(,"keyspace":"main")", R"(,"keyspace":1)",
                          R"(,"keyspace":"events","instance":"0")"}) {
    EXPECT_EQ(get_with(bad), bad_token_) << bad;
  }
}

TEST_F(AuthServiceTest, TurningOffOpensEverythingAgain) {
  Begin();
  const std::string root = LogIn("root", "r");
  Show(root);
  EXPECT_EQ(Auth("AuthDisable"), "");
  for (const std::string& token : {std::string(), root, std::string("nonsense")}) {
    Show(token);
    EXPECT_EQ(All({Put("a"), Get("a")}), "") << token;
  }
  EXPECT_EQ(LogIn("root", "r"), kAuthNotEnabled.text);
  EXPECT_EQ(Auth("AuthEnable"), "");
  Show(root);
  EXPECT_EQ(Put("a"), bad_token_);
}

// As long as users do not count everybody may see the key that tokens are signed with, and choose
// it.
TEST_F(AuthServiceTest, NobodyKnowsTheTokenKeyFromBeforeUsersCounted) {
  const std::string known_key(32, 'k');
  const std::string body = EncodeAuthRequest(AuthOp::kMakeTokenKey, known_key);
  kv_.machine.Apply(EncodeCommand(CommandKind::kAuth, body));
  Begin();
  const std::string forged = MakeToken({"root", 1'000'000, {}}, known_key);
  Show(forged);
  EXPECT_EQ(Put("a"), bad_token_);
  const std::string root = LogIn("root", "r");
  Show(root);
  EXPECT_EQ(Put("a"), "");
  Show(forged);
  EXPECT_EQ(Put("a"), bad_token_);
}

// For watches: whether they may go on is asked again without a call.
TEST_F(AuthServiceTest, WhoMayReadARangeIsAskedWithoutACall) {
  Begin();
  const std::string root = LogIn("root", "r");
  const std::string ann = LogIn("ann", "a");
  Caller caller(group_, environment_.parts, ClusterId(11), {});
  const auto may_read = [&](const Credentials& credentials) {
    std::string refusal;
    kv_.machine.InFiber([&](Fiber& fiber) {
      refusal = caller.MayRead(fiber, credentials, "a", std::string(1, '\0')).message;
    });
    return refusal;
  };
  EXPECT_EQ(may_read({root, ""}), "");
  EXPECT_EQ(may_read({ann, ""}), denied_);
  EXPECT_EQ(may_read({"", ""}), user_empty_);
  EXPECT_EQ(may_read({"", "root"}), "");
  EXPECT_EQ(may_read({"x", "root"}), bad_token_);
}

TEST_F(AuthServiceTest, KeepingALeaseAliveNeedsItsKeysToBeWritable) {
  Begin();
  const std::string root = LogIn("root", "r");
  const std::string ann = LogIn("ann", "a");
  Show(root);
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(100);
  ASSERT_TRUE(Call("/etcdserverpb.Lease/LeaseGrant", grant).ok());
  const auto renew = [&](int64_t lease) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    std::vector<std::string> answers;
    const auto status = CallStreaming("/etcdserverpb.Lease/LeaseKeepAlive", request, answers);
    if (!status.ok()) return status.message;
    etcdserverpb::LeaseKeepAliveResponse response;
    CHECK(answers.size() == 1 && response.ParseFromString(answers[0]));
    return std::to_string(response.ttl());
  };
  Show(ann);
  EXPECT_EQ(renew(7), "100") << "it has no keys";
  Show(root);
  etcdserverpb::PutRequest put = PutOf("a", "v");
  put.set_lease(7);
  ASSERT_TRUE(Call(kPut, put).ok());
  EXPECT_EQ(renew(7), "100");
  Show(ann);
  const int proposals = group_.proposals;
  EXPECT_EQ(renew(7), denied_);
  EXPECT_EQ(group_.proposals, proposals);
  EXPECT_EQ(renew(8), "0") << "there is no such lease";
  Show("");
  EXPECT_EQ(renew(7), user_empty_);
}

// Another member turned users on: this one has not asked since.
TEST_F(AuthServiceTest, NodeThatKnowsOfNoUsersYet) {
  Begin();
  const std::string root = LogIn("root", "r");
  Serve({.bcrypt_cost = kBcryptCostMin});
  Show(root);
  EXPECT_EQ(Put("a"), "");
  Serve({.bcrypt_cost = kBcryptCostMin});
  EXPECT_EQ(Get("a"), "");
  Show("");
  EXPECT_EQ(Put("a"), user_empty_);
}

// Another member has given the first token.
TEST_F(AuthServiceTest, NodeThatHasYetToHearWhatTokensAreSignedWith) {
  Begin();
  const MapStore before = kv_.machine.store();
  const std::string root = LogIn("root", "r");
  const std::string key = kv_.machine.machine().auth().token_key();
  kv_.machine.store() = before;
  kv_.machine.Load();
  Serve({.bcrypt_cost = kBcryptCostMin});
  group_.on_catch_up = [&] { kv_.machine.machine().auth().SetTokenKey(key, kv_.machine.store()); };
  Show(root);
  EXPECT_EQ(Put("a"), "");
}

// What no state machine judges later is not done by whom only a node that lags behind would let.
TEST_F(AuthServiceTest, NodeThatLagsBehindAsksWhetherUsersCountByNow) {
  ASSERT_EQ(All({AddUser("root", "r"), Grant("root", "root")}), "");
  for (const char* const method :
       {"/etcdserverpb.Cluster/MemberAdd", "/etcdserverpb.Cluster/MemberRemove"}) {
    kv_.machine.Apply(EncodeCommandFor(Actor::Node(), CommandKind::kAuth,
                                       EncodeAuthRequest(AuthOp::kDisable, "")));
    Serve({.bcrypt_cost = kBcryptCostMin});
    group_.on_catch_up = [&] {
      auto& store = kv_.machine.store();
      CHECK(kv_.machine.machine().auth().Enable(store) == nullptr);
    };
    EXPECT_EQ(CallRaw(method, "").message, user_empty_) << method;
  }
}

TEST_F(AuthServiceTest, AMemberThatCannotReadItsUsersListsNoMembers) {
  Begin();
  metadata_.Clear();
  group_.failure = absl::UnavailableError("its state is lost");
  EXPECT_FALSE(CallRaw("/etcdserverpb.Cluster/MemberList", "").ok());
}

// (Several of these once asked for no user at all.)
TEST_F(AuthServiceTest, EveryCallNeedsAUserButDiscoveryAndLogin) {
  Begin();
  metadata_.Clear();
  const auto calls = [&](const char* method) { return CallRaw(method, "").message; };
  EXPECT_EQ(calls("/etcdserverpb.Cluster/MemberList"), "");
  EXPECT_EQ(calls("/etcdserverpb.Maintenance/Status"), user_empty_);
  EXPECT_EQ(calls("/etcdserverpb.Maintenance/Alarm"), user_empty_);
  metadata_.Add("lockstep-login", "required");
  for (const char* const method : {"/etcdserverpb.Cluster/MemberList",
                                   "/etcdserverpb.Cluster/MemberAdd",
                                   "/etcdserverpb.Cluster/MemberRemove",
                                   "/etcdserverpb.Cluster/MemberUpdate",
                                   "/etcdserverpb.Cluster/MemberPromote",
                                   "/etcdserverpb.Maintenance/Status",
                                   "/etcdserverpb.Maintenance/Alarm",
                                   "/etcdserverpb.Maintenance/Defragment",
                                   "/etcdserverpb.Maintenance/Hash",
                                   "/etcdserverpb.Maintenance/HashKV",
                                   "/etcdserverpb.Maintenance/MoveLeader",
                                   "/etcdserverpb.KV/Compact",
                                   "/etcdserverpb.KV/Txn",
                                   "/etcdserverpb.Auth/AuthEnable",
                                   "/etcdserverpb.Auth/AuthDisable",
                                   "/etcdserverpb.Auth/UserAdd",
                                   "/etcdserverpb.Auth/UserGet",
                                   "/etcdserverpb.Auth/UserList",
                                   "/etcdserverpb.Auth/UserDelete",
                                   "/etcdserverpb.Auth/UserChangePassword",
                                   "/etcdserverpb.Auth/UserGrantRole",
                                   "/etcdserverpb.Auth/UserRevokeRole",
                                   "/etcdserverpb.Auth/RoleAdd",
                                   "/etcdserverpb.Auth/RoleGet",
                                   "/etcdserverpb.Auth/RoleList",
                                   "/etcdserverpb.Auth/RoleDelete",
                                   "/etcdserverpb.Auth/RoleGrantPermission",
                                   "/etcdserverpb.Auth/RoleRevokePermission"}) {
    EXPECT_EQ(calls(method), user_empty_) << method;
  }
  EXPECT_EQ(calls("/etcdserverpb.Auth/AuthStatus"), "");
  EXPECT_TRUE(Parsed<etcdserverpb::AuthStatusResponse>().enabled());
  EXPECT_EQ(calls("/etcdserverpb.Auth/Authenticate"), auth_failed_);
}

TEST_F(AuthServiceTest, WhatOnlyRootMayDoAndWhatAnyUserMay) {
  Begin();
  Show(LogIn("ann", "a"));
  const auto calls = [&](const char* method) { return CallRaw(method, "").message; };
  for (const char* const method :
       {"/etcdserverpb.Cluster/MemberAdd", "/etcdserverpb.Maintenance/Defragment",
        "/etcdserverpb.Maintenance/HashKV", "/etcdserverpb.KV/Compact",
        "/etcdserverpb.Auth/AuthDisable", "/etcdserverpb.Auth/UserAdd"}) {
    EXPECT_EQ(calls(method), denied_) << method;
  }
  EXPECT_EQ(calls("/etcdserverpb.Cluster/MemberList"), "");
  EXPECT_EQ(calls("/etcdserverpb.Maintenance/Alarm"), "");
  EXPECT_EQ(calls("/etcdserverpb.Maintenance/Status"), "");
  etcdserverpb::AuthUserGetRequest get;
  get.set_name("ann");
  EXPECT_EQ(Auth("UserGet", get), "");
  get.set_name("root");
  EXPECT_EQ(Auth("UserGet", get), denied_);
  etcdserverpb::AuthRoleGetRequest role;
  role.set_role("root");
  EXPECT_EQ(Auth("RoleGet", role), denied_);
}

TEST_F(AuthServiceTest, StatusNamesADivergedKeyOnlyToRoot) {
  Begin();
  group_.status.divergence = replica::Divergence{raft::Index(7), "key secret differs"};
  const auto names_key = [&] {
    EXPECT_TRUE(CallRaw("/etcdserverpb.Maintenance/Status", "").ok());
    return response_.find("secret") != std::string::npos;
  };
  Show(LogIn("root", "r"));
  EXPECT_TRUE(names_key());
  Show(LogIn("ann", "a"));
  EXPECT_FALSE(names_key());
}

TEST_F(AuthServiceTest, TheFrameworksStatusNamesADivergedKeyOnlyToRoot) {
  Begin();
  group_.status.divergence = replica::Divergence{raft::Index(7), "key secret differs"};
  const std::string method = "/lockstep.Group/Status";
  registry_.AddUnary(method, [](Fiber&, const edge::GrpcRequest&, std::string* response) {
    etcdserverpb::StatusResponse status;
    status.add_errors("key secret differs");
    status.add_errors("the disk is full");
    *response = status.SerializeAsString();
    return edge::GrpcStatus();
  });
  services_->GuardOthers(registry_);
  const auto names_key = [&] {
    EXPECT_TRUE(CallRaw(method, "").ok());
    EXPECT_NE(response_.find("the disk is full"), std::string::npos);
    return response_.find("secret") != std::string::npos;
  };
  Show(LogIn("root", "r"));
  EXPECT_TRUE(names_key());
  Show(LogIn("ann", "a"));
  EXPECT_FALSE(names_key());
  group_.failure = absl::UnavailableError("the state of this member has diverged");
  EXPECT_FALSE(names_key());
}

TEST_F(AuthServiceTest, AnswersAreComplete) {
  Begin();
  Show(LogIn("root", "r"));
  const auto header = Parsed<etcdserverpb::AuthenticateResponse>().header();
  EXPECT_EQ(header.revision(), 1);
  EXPECT_EQ(header.raft_term(), 33u);
  EXPECT_EQ(Auth("UserList"), "");
  const auto users = Parsed<etcdserverpb::AuthUserListResponse>();
  EXPECT_EQ(users.header().member_id(), 22u);
  ASSERT_EQ(users.users_size(), 2);
  EXPECT_EQ(users.users(0) + " " + users.users(1), "ann root");
  EXPECT_EQ(Auth("AuthStatus"), "");
  EXPECT_EQ(Parsed<etcdserverpb::AuthStatusResponse>().authrevision(), 4u);
}

// etcd's clients go on without a token when they hear that authentication is off.
TEST_F(AuthServiceTest, AFailedReadDoesNotSayThatAuthenticationIsOff) {
  group_.query_failure = absl::UnavailableError("a read failed");
  EXPECT_EQ(Auth("Authenticate"), "etcdserver: request timed out");
}

TEST_F(AuthServiceTest, OlderMembersAreNotToldOfUsers) {
  group_.agreement = absl::FailedPreconditionError("member 7 speaks protocol version 4, not 5");
  EXPECT_EQ(AddUser("root", "r"),
            "etcdserver: users need newer members: member 7 speaks protocol version 4, not 5");
  EXPECT_EQ(Auth("AuthEnable").substr(0, 10), "etcdserver");
  EXPECT_EQ(group_.proposals, 0);
}

// Whoever has shown their password keeps no processor busy again.
TEST_F(AuthServiceTest, RightPasswordsAreRemembered) {
  Begin();
  environment_.offload.runs = 0;
  EXPECT_NE(LogIn("ann", "a"), auth_failed_);
  EXPECT_EQ(environment_.offload.runs, 1);
  EXPECT_NE(LogIn("ann", "a"), auth_failed_);
  EXPECT_EQ(environment_.offload.runs, 1);
  EXPECT_EQ(LogIn("ann", "b"), auth_failed_);
  EXPECT_EQ(environment_.offload.runs, 2);
  Show(LogIn("root", "r"));
  EXPECT_EQ(ChangePassword("ann", "c"), "");
  environment_.offload.runs = 0;
  EXPECT_EQ(LogIn("ann", "a"), auth_failed_);
  EXPECT_EQ(environment_.offload.runs, 1);
}

TEST(Bcrypt, ReadsWhatGoWrites) {
  // Of golang.org/x/crypto/bcrypt, and of crypt_blowfish.
  EXPECT_TRUE(
      MatchesHash("allmine", "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga"));
  EXPECT_FALSE(
      MatchesHash("allmine!", "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga"));
  EXPECT_TRUE(MatchesHash("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"));
  const std::string odd =
      "\xff\xff\xa3"
      "ab";
  const std::string hash = HashPassword(odd, kBcryptCostMin, std::string(16, 'x'));
  EXPECT_EQ(hash.substr(0, 7), "$2a$04$");
  EXPECT_TRUE(MatchesHash(odd, hash));
  EXPECT_FALSE(
      MatchesHash("\xff\xa3"
                  "ab",
                  hash));
  for (const char* const nonsense : {"", "$2a$", "plain", "$1$salt$hash", "$2a$99$x"}) {
    EXPECT_FALSE(MatchesHash("", nonsense));
  }
}

}  // namespace
}  // namespace lockstep::kv
