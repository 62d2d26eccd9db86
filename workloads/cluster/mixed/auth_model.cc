#include "workloads/cluster/mixed/auth_model.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/state/auth/auth_actor.h"

namespace lockstep::mixed {
namespace {

using authpb::Permission;

constexpr size_t kAuthNameBytesMax = 32768;

// Every request has its user or role in field 1.
std::string SubjectOf(std::string_view request) {
  return Parse<pb::AuthUserGetRequest>(request).name();
}

}  // namespace

std::string AuthModel::PasswordOf(const std::string& user) const {
  return users_.contains(user) ? users_.at(user).password : "";
}

Answer AuthModel::CheckPassword(const std::string& user, const std::string& password) const {
  if (users_.contains(user) && users_.at(user).has_no_password) return Refuse(kv::kNoPasswordUser);
  return PasswordOf(user) == password ? Answer() : Refuse(kv::kAuthFailed);
}

Answer AuthModel::CheckUser(const Login& login) const {
  if (!is_enabled_ || login.is_member) return {};
  if (login.user.empty()) return Refuse(kv::kUserEmpty);
  const auto user = users_.find(login.user);
  if (user == users_.end() && login.revision == kv::kProvenByCertificate)
    return Refuse(kv::kPermissionDenied);
  const bool is_valid = user != users_.end() && login.revision >= user->second.password_revision &&
                        login.revision >= enabled_at_;
  return is_valid ? Answer() : Refuse(kv::kInvalidAuthToken);
}

Answer AuthModel::CheckRoot(const Login& login) const {
  const Answer user = CheckUser(login);
  return user.code != 0 || IsRoot(login) ? user : Refuse(kv::kPermissionDenied);
}

Answer AuthModel::CheckRead(const Login& login, const std::string& key,
                            const std::string& end) const {
  const Answer user = CheckUser(login);
  return user.code != 0 || May(login, Permission::READ, key, end) ? user
                                                                  : Refuse(kv::kPermissionDenied);
}

bool AuthModel::IsRoot(const Login& login) const {
  return !is_enabled_ || login.is_member || users_.at(login.user).roles.contains(kRoot);
}

// A gap can only begin at the first key, or where a permission ends.
bool AuthModel::May(const Login& login, Permission::Type access, const std::string& key,
                    const std::string& end) const {
  if (IsRoot(login)) return true;
  std::vector<const Permission*> granted;
  std::vector<std::string> points = {key};
  for (const std::string& role : users_.at(login.user).roles) {
    for (const Permission& one : roles_.at(role)) {
      if (one.permtype() != access && one.permtype() != Permission::READWRITE) continue;
      granted.push_back(&one);
      const std::string after = one.range_end().empty() ? one.key() + '\0' : one.range_end();
      if (InRange(after, key, end)) points.push_back(after);
    }
  }
  return std::ranges::all_of(points, [&](const std::string& point) {
    return std::ranges::any_of(granted, [&](const Permission* one) {
      return InRange(point, one->key(), one->range_end());
    });
  });
}

Answer AuthModel::Changed() {
  ++revision_;
  return {};
}

Answer AuthModel::Change(AuthOp op, std::string_view request) {
  switch (op) {
    case AuthOp::kMakeTokenKey:
      return {};
    case AuthOp::kEnable:
      if (!users_.contains(kRoot)) return Refuse(kv::kNoRootUser);
      if (!users_.at(kRoot).roles.contains(kRoot)) return Refuse(kv::kRootLacksRole);
      if (!std::exchange(is_enabled_, true)) enabled_at_ = revision_;
      return {};
    case AuthOp::kDisable:
      return std::exchange(is_enabled_, false) ? Changed() : Answer();
    case AuthOp::kRoleGrantPermission:
      return Grant(Parse<pb::AuthRoleGrantPermissionRequest>(request));
    case AuthOp::kRoleAdd:
    case AuthOp::kRoleDelete:
    case AuthOp::kRoleRevokePermission:
      return ChangeRole(op, request);
    default:
      return ChangeUser(op, request);
  }
}

Answer AuthModel::ChangeUser(AuthOp op, std::string_view request) {
  const std::string name = SubjectOf(request);
  if (op == AuthOp::kUserAdd) {
    if (name.empty()) return Refuse(kv::kUserEmpty);
    if (name.size() > kAuthNameBytesMax) return Refuse(kv::kNameTooLong);
    const auto add = Parse<pb::AuthUserAddRequest>(request);
    const User user{revision_ + 1, add.options().no_password() ? "" : add.password(),
                    add.options().no_password()};
    return users_.emplace(name, user).second ? Changed() : Refuse(kv::kUserExists);
  }
  if (!users_.contains(name)) return Refuse(kv::kUserNotFound);
  User& user = users_.at(name);
  const bool is_protected = is_enabled_ && name == kRoot;
  if (op == AuthOp::kUserDelete) {
    if (is_protected) return Refuse(kv::kInvalidAuthManagement);
    users_.erase(name);
    return Changed();
  }
  if (op == AuthOp::kUserChangePassword) {
    if (!user.has_no_password)
      user.password = Parse<pb::AuthUserChangePasswordRequest>(request).password();
    user.password_revision = revision_ + 1;
    return Changed();
  }
  const std::string role = Parse<pb::AuthUserGrantRoleRequest>(request).role();
  if (op == AuthOp::kUserGrantRole) {
    if (role != kRoot && !roles_.contains(role)) return Refuse(kv::kRoleNotFound);
    return user.roles.insert(role).second ? Changed() : Answer();
  }
  if (is_protected && role == kRoot) return Refuse(kv::kInvalidAuthManagement);
  return user.roles.erase(role) > 0 ? Changed() : Refuse(kv::kRoleNotGranted);
}

Answer AuthModel::ChangeRole(AuthOp op, std::string_view request) {
  const std::string name = SubjectOf(request);
  if (op == AuthOp::kRoleAdd) {
    if (name.empty()) return Refuse(kv::kRoleEmpty);
    if (name.size() > kAuthNameBytesMax) return Refuse(kv::kNameTooLong);
    return roles_.try_emplace(name).second ? Changed() : Refuse(kv::kRoleExists);
  }
  if (op == AuthOp::kRoleDelete && is_enabled_ && name == kRoot)
    return Refuse(kv::kInvalidAuthManagement);
  if (!roles_.contains(name)) return Refuse(kv::kRoleNotFound);
  if (op == AuthOp::kRoleDelete) {
    roles_.erase(name);
    for (auto& [user_name, user] : users_) user.roles.erase(name);
    return Changed();
  }
  const auto revoke = Parse<pb::AuthRoleRevokePermissionRequest>(request);
  const auto is_named = [&](const Permission& one) {
    return one.key() == revoke.key() && one.range_end() == revoke.range_end();
  };
  return std::erase_if(roles_.at(name), is_named) > 0 ? Changed()
                                                      : Refuse(kv::kPermissionNotGranted);
}

Answer AuthModel::Grant(const pb::AuthRoleGrantPermissionRequest& request) {
  const Permission& wanted = request.perm();
  if (!request.has_perm()) return Refuse(kv::kPermissionNotGiven);
  if (!Permission::Type_IsValid(wanted.permtype()) || wanted.key().empty() ||
      !InRange(wanted.key(), wanted.key(), wanted.range_end()))
    return Refuse(kv::kInvalidAuthManagement);
  if (!roles_.contains(request.name())) return Refuse(kv::kRoleNotFound);
  std::vector<Permission>& all = roles_.at(request.name());
  auto at = all.begin();
  for (; at != all.end() && at->key() <= wanted.key(); ++at) {
    if (at->key() != wanted.key() || at->range_end() != wanted.range_end()) continue;
    *at = wanted;
    return Changed();
  }
  all.insert(at, wanted);
  return Changed();
}

Answer AuthModel::Query(const Login& login, AuthOp op, std::string_view request) const {
  const std::string name = SubjectOf(request);
  const bool is_allowed = IsRoot(login) || (op == AuthOp::kUserGet && name == login.user) ||
                          (op == AuthOp::kRoleGet && users_.at(login.user).roles.contains(name));
  if (!is_allowed) return Refuse(kv::kPermissionDenied);
  if (op == AuthOp::kRoleGet) {
    if (!roles_.contains(name)) return Refuse(kv::kRoleNotFound);
    pb::AuthRoleGetResponse response;
    if (name == kRoot) {
      response.add_perm()->set_permtype(Permission::READWRITE);
      response.mutable_perm(0)->set_range_end(kZeroKey);
    } else {
      for (const Permission& one : roles_.at(name)) *response.add_perm() = one;
    }
    return Ok(response);
  }
  pb::AuthRoleListResponse names;  // the other two responses have the same layout
  if (op == AuthOp::kUserList) {
    for (const auto& user : users_) names.add_roles(user.first);
  } else if (op == AuthOp::kRoleList) {
    for (const auto& role : roles_) names.add_roles(role.first);
  } else {
    if (!users_.contains(name)) return Refuse(kv::kUserNotFound);
    for (const std::string& role : users_.at(name).roles) names.add_roles(role);
  }
  return Ok(names);
}

}  // namespace lockstep::mixed
