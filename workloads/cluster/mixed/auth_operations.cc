// Users, roles and logins. There are few names, so they are deleted and reused.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

const std::string kAuth = "/etcdserverpb.Auth/";
// One name is a prefix of another, and a user and a role share one.
constexpr const char* kUsers[] = {"u", "u1"};
constexpr const char* kRoles[] = {"r", "r1", "u"};
constexpr char kUserWithoutPassword[] = "cert";

std::string DrawUser(Turn& turn) { return turn.Chance(10) ? kRoot : turn.Pick(kUsers); }
std::string DrawRole(Turn& turn) { return turn.Chance(10) ? kRoot : turn.Pick(kRoles); }
std::string DrawPassword(Turn& turn, const std::string& user) {
  return user == kRoot ? kPasswords[0] : turn.Pick(kPasswords);
}

// Has the layout of all requests that consist of one or two strings.
pb::AuthUserGrantRoleRequest Names(const std::string& first = "", const std::string& second = "") {
  pb::AuthUserGrantRoleRequest request;
  request.set_user(first);
  request.set_role(second);
  return request;
}

bool ChangeAuth(Turn& turn, const char* method, AuthOp op, const Message& request) {
  const Reply reply = turn.Call(kAuth + method, request.SerializeAsString());
  // The node checks root by its own state, and looks the user up afterwards.
  if (op == AuthOp::kUserChangePassword && reply.answer == Refuse(kv::kUserNotFound)) {
    turn.JudgeAccess(reply, reply.local, /*needs_root=*/true);
    turn.Judge(reply, reply.fresh, [&](const State& state) {
      return state.model.Try({.is_member = true}, AuthCommand(op, request));
    });
  } else {
    turn.JudgeWrite(reply, AuthCommand(op, request));
  }
  return reply.is_definite;
}

bool AddUser(Turn& turn, const std::string& name) {
  pb::AuthUserAddRequest request;
  request.set_name(name);
  request.mutable_options()->set_no_password(name == kUserWithoutPassword);
  if (name != kUserWithoutPassword) request.set_password(DrawPassword(turn, name));
  return ChangeAuth(turn, "UserAdd", AuthOp::kUserAdd, request);
}

void GrantRole(Turn& turn, const std::string& user, const std::string& role) {
  ChangeAuth(turn, "UserGrantRole", AuthOp::kUserGrantRole, Names(user, role));
}

// Ranges that overlap, touch and leave gaps.
authpb::Permission DrawPermission(Turn& turn) {
  const std::pair<std::string, std::string> ranges[] = {
      {"k", "l"},           {"k", "k1"}, {"k1", "k2"},     {"k1", kZeroKey},        {"k2", "l"},
      {kZeroKey, kZeroKey}, {"k0", ""},  {turn.Key(), ""}, {turn.Key(), turn.Key()}};
  const auto [key, end] = turn.Pick(ranges);
  authpb::Permission permission;
  permission.set_key(key);
  permission.set_range_end(end);
  permission.set_permtype(
      static_cast<authpb::Permission::Type>(std::min<uint64_t>(turn.Below(5), 2)));
  return permission;
}

void GrantPermission(Turn& turn, const std::string& role) {
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(role);
  *request.mutable_perm() = DrawPermission(turn);
  ChangeAuth(turn, "RoleGrantPermission", AuthOp::kRoleGrantPermission, request);
}

void ChangePermissions(Turn& turn) {
  const std::string role = DrawRole(turn);
  if (turn.Chance(60)) return GrantPermission(turn, role);
  authpb::Permission permission = DrawPermission(turn);
  const Answer known =
      turn.ledger.model().Try({.is_member = true}, AuthCommand(AuthOp::kRoleGet, Names(role)));
  if (known.code == 0 && !known.body.empty() && turn.Chance(70)) {
    permission = turn.Pick(Parse<pb::AuthRoleGetResponse>(known.body).perm());
  }
  pb::AuthRoleRevokePermissionRequest request;
  request.set_role(role);
  request.set_key(permission.key());
  request.set_range_end(permission.range_end());
  ChangeAuth(turn, "RoleRevokePermission", AuthOp::kRoleRevokePermission, request);
}

void ChangeRolesOfUser(Turn& turn) {
  const std::string user = DrawUser(turn);
  if (turn.Chance(60)) return GrantRole(turn, user, DrawRole(turn));
  ChangeAuth(turn, "UserRevokeRole", AuthOp::kUserRevokeRole, Names(user, DrawRole(turn)));
}

void RecreateUser(Turn& turn) {
  const std::string user = turn.Chance(10) ? kUserWithoutPassword : DrawUser(turn);
  if (turn.Chance(60)) ChangeAuth(turn, "UserDelete", AuthOp::kUserDelete, Names(user));
  if (turn.Chance(80)) AddUser(turn, user);
  if (turn.Chance(60)) GrantRole(turn, user, DrawRole(turn));
}

void RecreateRole(Turn& turn) {
  const std::string role = DrawRole(turn);
  if (turn.Chance(60)) ChangeAuth(turn, "RoleDelete", AuthOp::kRoleDelete, Names(role));
  if (turn.Chance(80)) ChangeAuth(turn, "RoleAdd", AuthOp::kRoleAdd, Names(role));
  if (turn.Chance(60)) GrantPermission(turn, role);
}

void ChangePassword(Turn& turn) {
  const std::string user = DrawUser(turn);
  ChangeAuth(turn, "UserChangePassword", AuthOp::kUserChangePassword,
             Names(user, DrawPassword(turn, user)));
}

void Enable(Turn& turn) { ChangeAuth(turn, "AuthEnable", AuthOp::kEnable, Names()); }

void Disable(Turn& turn) {
  if (turn.stage.features.Has(Feature::kUserSpace)) return;  // it would suspend the quota
  ChangeAuth(turn, "AuthDisable", AuthOp::kDisable, Names());
  if (turn.Chance(50)) Enable(turn);
}

void ReadAuth(Turn& turn) {
  struct Question {
    const char* method;
    AuthOp op;
    std::string name;
  };
  const Question questions[] = {{"UserGet", AuthOp::kUserGet, DrawUser(turn)},
                                {"RoleGet", AuthOp::kRoleGet, DrawRole(turn)},
                                {"UserList", AuthOp::kUserList, ""},
                                {"RoleList", AuthOp::kRoleList, ""}};
  const Question asked = turn.Pick(questions);
  const Reply reply = turn.Call(kAuth + asked.method, Names(asked.name).SerializeAsString());
  turn.Judge(reply, reply.fresh, [&](const State& state) {
    return state.model.Try(turn.login, AuthCommand(asked.op, Names(asked.name)));
  });
}

void AuthStatus(Turn& turn) {
  const Reply reply = turn.Call(kAuth + "AuthStatus", "");
  turn.Judge(reply, reply.fresh, [](const State& state) {
    pb::AuthStatusResponse response;
    response.set_enabled(state.model.auth().is_enabled());
    response.set_authrevision(state.model.auth().revision());
    return Ok(response);
  });
}

void Authenticate(Turn& turn, const std::string& user, const std::string& password) {
  const Reply reply = turn.Call(kAuth + "Authenticate", Names(user, password).SerializeAsString());
  if (sim::Exempts(!reply.is_definite, {"exemption.kv_outcome_unknown"})) return;
  const bool is_enabled = reply.answer != Refuse(kv::kAuthNotEnabled);
  turn.Require(turn.ledger.Any(reply.fresh,
                               [&](const State& state) {
                                 return state.model.auth().is_enabled() == is_enabled;
                               }),
               reply, "is wrong about whether authentication is enabled");
  if (!is_enabled) return;
  // The token has one of the revisions at which the password was right. The model can use it if
  // the same changes invalidate all of them.
  std::optional<Login> oldest;
  bool is_valid = true;
  for (size_t at = reply.fresh.first; at <= reply.fresh.last; ++at) {
    const AuthModel& auth = turn.ledger.at(at).model.auth();
    if (auth.CheckPassword(user, password) != (reply.ok() ? Answer() : reply.answer)) continue;
    if (!oldest) oldest = Login{user, auth.revision()};
    is_valid &= auth.is_enabled() && auth.CheckUser(*oldest).code == 0;
  }
  turn.Require(oldest.has_value(), reply, "is wrong about the password");
  if (!reply.ok() || !oldest || sim::Exempts(!is_valid, {"exemption.kv_login_met_change"})) return;
  oldest->token = Parse<pb::AuthenticateResponse>(reply.answer.body).token();
  turn.keyspace.logins[user] = *oldest;
}

void TryPassword(Turn& turn) {
  const std::string user = turn.Chance(10) ? kUserWithoutPassword : DrawUser(turn);
  Authenticate(turn, user, turn.Pick(kPasswords));
}

// Logins that overlap a change of the password must not outlive it.
void LogInDuringChange(Turn& turn) {
  const std::string user = turn.Pick(kUsers);
  const std::string old = turn.ledger.model().auth().PasswordOf(user);
  if (old.empty()) return;
  fiber::Scope scope(turn.fiber.scheduler());
  scope.Spawn("mixed.login", [&, seed = turn.Below(UINT64_MAX)](Fiber& fiber) {
    Turn other(fiber, turn.stage, turn.host, turn.keyspace, seed);
    for (int i = 0; i < 3; ++i) Authenticate(other, user, old);
  });
  ChangeAuth(turn, "UserChangePassword", AuthOp::kUserChangePassword,
             Names(user, kPasswords[old == kPasswords[0] ? 1 : 0]));
  turn.fiber.SleepFor(Milliseconds(20));
  turn.login = turn.keyspace.logins[user];
  ReadAllKeys(turn);
}

}  // namespace

void SetUpAuth(Turn& turn) {
  if (turn.ledger.model().auth().is_enabled() || !AddUser(turn, kRoot)) return;
  GrantRole(turn, kRoot, kRoot);
  for (size_t i = 0; i < std::size(kUsers); ++i) {
    if (!turn.ledger.model().auth().PasswordOf(kUsers[i]).empty()) continue;
    if (!AddUser(turn, kUsers[i])) return;
    ChangeAuth(turn, "RoleAdd", AuthOp::kRoleAdd, Names(kRoles[i]));
    GrantPermission(turn, kRoles[i]);
    GrantPermission(turn, kRoles[i]);
    GrantRole(turn, kUsers[i], kRoles[i]);
  }
  Enable(turn);
}

void SetUpOwner(Turn& turn, const std::string& user, const std::string& prefix) {
  if (turn.ledger.model().auth().PasswordOf(user).empty() && !AddUser(turn, user)) return;
  ChangeAuth(turn, "RoleAdd", AuthOp::kRoleAdd, Names(user));
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(user);
  request.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  request.mutable_perm()->set_key(prefix);
  request.mutable_perm()->set_range_end(PrefixRange(prefix).range_end());
  ChangeAuth(turn, "RoleGrantPermission", AuthOp::kRoleGrantPermission, request);
  GrantRole(turn, user, user);
  GrantRole(turn, user, turn.Pick(kRoles));
}

void LogIn(Turn& turn, const std::string& user) {
  const AuthModel& auth = turn.ledger.model().auth();
  const std::string password = auth.PasswordOf(user);
  if (auth.CheckUser(turn.keyspace.logins[user]).code != 0 && !password.empty())
    Authenticate(turn, user, password);
  turn.login = turn.keyspace.logins[user];
}

void DrawLogin(Turn& turn, bool prefers_root) {
  const bool is_root =
      !turn.stage.features.Has(Feature::kAuth) || turn.Chance(prefers_root ? 85 : 40);
  const std::string user = is_root ? kRoot : turn.Pick(kUsers);
  if (turn.Chance(3)) return;
  Keyspace& main = turn.stage.cluster.main();
  if (&turn.keyspace != &main && turn.Chance(4)) {
    turn.login = main.logins[user];
    turn.login.revision = 0;
  } else if (turn.Chance(40)) {
    turn.login = turn.keyspace.logins[user];
  } else {
    LogIn(turn, user);
    turn.ChooseNode();
  }
}

edge::Metadata RootMetadata(Fiber& fiber, edge::GrpcChannel& channel) {
  const edge::GrpcResult result =
      channel.Call(fiber, kAuth + "Authenticate", Names(kRoot, kPasswords[0]).SerializeAsString(),
                   {fiber.now() + Seconds(2)});
  edge::Metadata metadata;
  if (result.ok()) metadata.Add("token", Parse<pb::AuthenticateResponse>(result.response).token());
  return metadata;
}

std::vector<Operation> AuthOperations() {
  constexpr Feature kUse = Feature::kAuth;
  constexpr unsigned kAsRoot = Operation::kPrefersRoot;
  return {{kUse, 20, SetUpAuth},
          {kUse, 25, ChangePermissions, kAsRoot},
          {kUse, 16, ChangeRolesOfUser, kAsRoot},
          {kUse, 5, RecreateUser, kAsRoot},
          {kUse, 6, RecreateRole, kAsRoot},
          {kUse, 2, ChangePassword, kAsRoot},
          {kUse, 1, LogInDuringChange, kAsRoot},
          {kUse, 2, Enable},
          {kUse, 2, Disable},
          {kUse, 25, ReadAuth},
          {kUse, 5, AuthStatus},
          {kUse, 4, TryPassword}};
}

}  // namespace lockstep::mixed
