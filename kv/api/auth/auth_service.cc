#include "kv/api/auth/auth_service.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/held_entry.h"
#include "framework/wire/frames.h"
#include "kv/api/errors.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;

constexpr size_t kTokenKeyBytes = 32;
constexpr Refusal kVerifyOnly{GrpcCode::kUnknown,
                              "auth: token signing attempted with verify-only key"};
constexpr Refusal kPasswordUnwanted{
    GrpcCode::kInvalidArgument,
    "etcdserver: a user with no_password cannot have a password: add the user without that option"};
constexpr Refusal kPasswordMissing{
    GrpcCode::kInvalidArgument,
    "etcdserver: the new password is empty: give password or hashedPassword"};

// Members that are older would not know what to do with the entry.
GrpcStatus EnsureUsersAreKnown(const Call& call, Caller& caller) {
  const absl::Status agreed =
      caller.group().EnsureAgreed(call.fiber, wire::kLeasesAndUsersVersion, caller.Deadline(call));
  if (agreed.ok()) return {};
  if (!absl::IsFailedPrecondition(agreed)) return ToGrpcStatus(agreed);
  return {edge::GrpcCode::kFailedPrecondition,
          absl::StrCat("etcdserver: users need newer members: ", agreed.message())};
}

}  // namespace

void AuthService::AddTo(Gate& gate) {
  const auto add = [&](const char* method, GrpcStatus (AuthService::*handler)(const Call&)) {
    gate.Add(absl::StrCat("/etcdserverpb.Auth/", method), this, handler);
  };
  add("AuthEnable", &AuthService::Change<AuthOp::kEnable>);
  add("AuthDisable", &AuthService::Change<AuthOp::kDisable>);
  add("AuthStatus", &AuthService::Status);
  gate.Add("/etcdserverpb.Auth/Authenticate", this, &AuthService::Authenticate);
  gate.Add("/etcdserverpb.Auth/UserAdd", this, &AuthService::UserAdd);
  add("UserGet", &AuthService::Ask<AuthOp::kUserGet>);
  add("UserList", &AuthService::Ask<AuthOp::kUserList>);
  add("UserDelete", &AuthService::Change<AuthOp::kUserDelete>);
  gate.Add("/etcdserverpb.Auth/UserChangePassword", this, &AuthService::UserChangePassword);
  add("UserGrantRole", &AuthService::Change<AuthOp::kUserGrantRole>);
  add("UserRevokeRole", &AuthService::Change<AuthOp::kUserRevokeRole>);
  add("RoleAdd", &AuthService::Change<AuthOp::kRoleAdd>);
  add("RoleGet", &AuthService::Ask<AuthOp::kRoleGet>);
  add("RoleList", &AuthService::Ask<AuthOp::kRoleList>);
  add("RoleDelete", &AuthService::Change<AuthOp::kRoleDelete>);
  gate.Add("/etcdserverpb.Auth/RoleGrantPermission", this, &AuthService::RoleGrantPermission);
  add("RoleRevokePermission", &AuthService::Change<AuthOp::kRoleRevokePermission>);
}

GrpcStatus AuthService::Propose(const Call& call, AuthOp op, std::string_view request) {
  GrpcStatus known = EnsureUsersAreKnown(call, caller_);
  if (!known.ok()) return known;
  return caller_.Complete(
      call, caller_.Propose(call, CommandKind::kAuth, EncodeAuthRequest(op, request)));
}

GrpcStatus AuthService::Query(const Call& call, AuthOp op) {
  const MonoTime deadline = caller_.Deadline(call);
  GrpcStatus caught_up = caller_.CatchUp(call.fiber, deadline);
  if (!caught_up.ok()) return caught_up;
  const std::string_view request(call.request.message.data(), call.request.message.size());
  return caller_.Complete(
      call, caller_.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(op, request), deadline));
}

GrpcStatus AuthService::EnsureTokenKey(const Call& call) {
  Identities& identities = caller_.identities();
  if (identities.Refresh(call.fiber) && !identities.facts().token_key.empty()) return {};
  GrpcStatus known = EnsureUsersAreKnown(call, caller_);
  if (!known.ok()) return known;
  const std::string key = DrawSecret(caller_.environment().random, kTokenKeyBytes);
  const Reply made = caller_.ProposeAsMember(call.fiber, CommandKind::kAuth,
                                             EncodeAuthRequest(AuthOp::kMakeTokenKey, key),
                                             caller_.Deadline(call));
  if (!made.ok()) return made.status();
  if (!identities.Refresh(call.fiber)) return ToGrpcStatus(kTimedOut);
  return {};
}

// As etcd's since 3.7, for everybody: a client has to know whether to ask for a password.
GrpcStatus AuthService::Status(const Call& call) {
  const absl::Status caught_up =
      replica::CatchUpWithOwnSide(call.fiber, caller_.group(), caller_.Deadline(call));
  if (!caught_up.ok()) return ToGrpcStatus(caught_up);
  const Reply state = caller_.Query(call.fiber, EncodeCommand(CommandKind::kState, ""),
                                    Caller::LocalDeadline(call.fiber));
  if (!state.ok()) return state.status();
  if (!caller_.identities().Refresh(call.fiber)) return ToGrpcStatus(kTimedOut);
  const AuthFacts& facts = caller_.identities().facts();
  etcdserverpb::AuthStatusResponse response;
  if (!Parse(state.response(), response)) return ToGrpcStatus(kMalformed);
  response.set_enabled(facts.is_on);
  response.set_authrevision(facts.revision);
  return caller_.Answer(call, response);
}

GrpcStatus AuthService::FindPassword(const Call& call, const std::string& user,
                                     PasswordFacts* facts) {
  const MonoTime deadline = caller_.Deadline(call);
  const Reply reply = caller_.Query(
      call.fiber,
      EncodeCommand(CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kPassword, user)), deadline);
  if (!reply.ok()) return reply.status();
  std::optional<PasswordFacts> found = PasswordFacts::Decode(reply.response());
  if (!found) return ToGrpcStatus(kMalformed);
  *facts = *std::move(found);
  return {};
}

GrpcStatus AuthService::CheckPassword(const Call& call, const std::string& user,
                                      const std::string& password, PasswordFacts* facts) {
  const MonoTime deadline = caller_.Deadline(call);
  if (GrpcStatus found = FindPassword(call, user, facts); !found.ok()) return found;
  if (!facts->is_known) {
    GrpcStatus compared = passwords_.CompareWithNobodys(call.fiber, password, deadline);
    return compared.ok() ? ToGrpcStatus(kAuthFailed) : compared;
  }
  if (facts->has_no_password) return ToGrpcStatus(kNoPasswordUser);
  bool is_right = false;
  GrpcStatus compared =
      passwords_.Compare(call.fiber, user, password, facts->hash, deadline, &is_right);
  if (!compared.ok()) return compared;
  return is_right ? GrpcStatus() : ToGrpcStatus(kAuthFailed);
}

GrpcStatus AuthService::Authenticate(const Call& call,
                                     const etcdserverpb::AuthenticateRequest& request) {
  const MonoTime deadline = caller_.Deadline(call);
  const absl::Status caught_up = replica::CatchUpWithOwnSide(call.fiber, caller_.group(), deadline);
  // Root must be able to log in to decide about the entry at which the group is held.
  if (!caught_up.ok() && !replica::IsHeldError(caught_up)) return ToGrpcStatus(caught_up);
  Identities& identities = caller_.identities();
  if (!identities.Refresh(call.fiber)) return ToGrpcStatus(kTimedOut);
  if (!identities.facts().is_on) return ToGrpcStatus(kAuthNotEnabled);
  PasswordFacts facts;
  GrpcStatus checked = CheckPassword(call, request.name(), request.password(), &facts);
  if (!checked.ok()) return checked;
  if (!identities.can_give_tokens()) return ToGrpcStatus(kVerifyOnly);
  GrpcStatus has_key = EnsureTokenKey(call);
  if (!has_key.ok()) return has_key;
  const Reply state = caller_.Query(call.fiber, EncodeCommand(CommandKind::kState, ""), deadline);
  if (!state.ok()) return state.status();
  etcdserverpb::AuthenticateResponse response;
  if (!Parse(state.response(), response)) return ToGrpcStatus(kMalformed);
  response.set_token(identities.GiveToken(request.name(), facts.revision));
  return caller_.Answer(call, response);
}

GrpcStatus AuthService::UserAdd(const Call& call, const etcdserverpb::AuthUserAddRequest& add) {
  if (add.name().empty()) return ToGrpcStatus(kUserEmpty);
  etcdserverpb::AuthUserAddRequest hashed;
  hashed.set_name(add.name());
  hashed.mutable_options()->set_no_password(add.options().no_password());
  if (!add.options().no_password()) {
    GrpcStatus made =
        passwords_.HashOrAdopt(call.fiber, add.password(), add.hashedpassword(),
                               caller_.Deadline(call), hashed.mutable_hashedpassword());
    if (!made.ok()) return made;
  } else if (!add.password().empty() || !add.hashedpassword().empty()) {
    return ToGrpcStatus(kPasswordUnwanted);
  }
  return Propose(call, AuthOp::kUserAdd, hashed.SerializeAsString());
}

GrpcStatus AuthService::UserChangePassword(
    const Call& call, const etcdserverpb::AuthUserChangePasswordRequest& change) {
  PasswordFacts facts;
  GrpcStatus found = caller_.CatchUp(call.fiber, caller_.Deadline(call));
  if (found.ok()) found = FindPassword(call, change.name(), &facts);
  if (!found.ok()) return found;
  if (!facts.is_known) return ToGrpcStatus(kUserNotFound);
  if (facts.has_no_password) return ToGrpcStatus(kPasswordUnwanted);
  if (change.password().empty() && change.hashedpassword().empty())
    return ToGrpcStatus(kPasswordMissing);
  etcdserverpb::AuthUserChangePasswordRequest hashed;
  hashed.set_name(change.name());
  GrpcStatus made = passwords_.HashOrAdopt(call.fiber, change.password(), change.hashedpassword(),
                                           caller_.Deadline(call), hashed.mutable_hashedpassword());
  if (!made.ok()) return made;
  return Propose(call, AuthOp::kUserChangePassword, hashed.SerializeAsString());
}

GrpcStatus AuthService::RoleGrantPermission(
    const Call& call, const etcdserverpb::AuthRoleGrantPermissionRequest& grant) {
  // The state machine sees only the type's lowest byte.
  if (!authpb::Permission::Type_IsValid(grant.perm().permtype()))
    return ToGrpcStatus(kInvalidAuthManagement);
  return Change<AuthOp::kRoleGrantPermission>(call);
}

}  // namespace lockstep::kv
