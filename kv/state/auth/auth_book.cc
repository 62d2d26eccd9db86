#include "kv/state/auth/auth_book.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/mutants.h"

namespace lockstep::kv {
namespace {

constexpr std::string_view kOpenEnd{"\0", 1};
// Of a name: what etcd's snapshots can have as a key.
constexpr size_t kNameBytesMax = 32768;

bool HasRole(const User& user, std::string_view role) {
  return std::binary_search(user.roles.begin(), user.roles.end(), role, std::less<>());
}

// Whether the actor is the user, as of a head. Null: there is no such user.
Verdict CheckProof(const Actor& actor, const AuthHead& head, const User* user) {
  const bool by_certificate = actor.revision == kProvenByCertificate;
  // Who had a token may come again with another one; a certificate stays what it is.
  if (user == nullptr) return by_certificate ? &kPermissionDenied : &kInvalidAuthToken;
  const uint64_t since = std::max(user->since, head.era);
  return actor.revision < since ? &kInvalidAuthToken : nullptr;
}

}  // namespace

Verdict CheckPermission(const Permission& permission) {
  const bool is_known = permission.type == Permission::Type::kRead ||
                        permission.type == Permission::Type::kWrite ||
                        permission.type == Permission::Type::kReadWrite;
  const bool is_range = permission.range_end.empty() || permission.range_end == kOpenEnd ||
                        permission.key < permission.range_end;
  return is_known && is_range && !permission.key.empty() ? nullptr : &kInvalidAuthManagement;
}

absl::Status AuthBook::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(head_, ReadAuthHead(fiber, view));
  ASSIGN_OR_RETURN(token_key_, ReadTokenKey(fiber, view));
  ASSIGN_OR_RETURN(users_, ReadUsers(fiber, view));
  ASSIGN_OR_RETURN(roles_, ReadRoles(fiber, view));
  if (mutant::Enabled(mutant::kM325PermissionsNotLoaded)) {
    for (auto& [name, role] : roles_) role.permissions.clear();
  }
  rights_.clear();
  changed_.WakeAll();
  return absl::OkStatus();
}

const User* AuthBook::FindUser(std::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : &found->second;
}

const Role* AuthBook::FindRole(std::string_view name) const {
  const auto found = roles_.find(name);
  return found == roles_.end() ? nullptr : &found->second;
}

void AuthBook::AwaitChange(Fiber& fiber, const AuthHead& known, MonoTime deadline) {
  while (head_ == known && changed_.Wait(fiber, deadline)) {
  }
}

const Rights& AuthBook::RightsOf(std::string_view name, const User& user) {
  auto found = rights_.find(name);
  if (found == rights_.end()) found = rights_.emplace(name, Compiled()).first;
  Compiled& compiled = found->second;
  const bool is_made = mutant::Enabled(mutant::kM320RightsMadeOnce)
                           ? compiled.revision != 0
                           : compiled.revision == head_.revision;
  if (is_made) return compiled.rights;
  compiled = {head_.revision, {}};
  compiled.rights.is_root = HasRole(user, kRootName);
  for (const std::string& name_of_role : user.roles) {
    const Role* const role = FindRole(name_of_role);
    if (role == nullptr) continue;
    for (const Permission& permission : role->permissions) compiled.rights.Add(permission);
  }
  compiled.rights.Merge();
  return compiled.rights;
}

Verdict AuthBook::Judge(const Actor& actor, const Rights** rights) {
  CHECK(is_on());
  if (actor.kind == Actor::Kind::kNobody || actor.name.empty()) return &kUserEmpty;
  const User* const user = FindUser(actor.name);
  if (Verdict verdict = CheckProof(actor, head_, user)) return verdict;
  *rights = &RightsOf(actor.name, *user);
  return nullptr;
}

absl::StatusOr<Verdict> AuthBook::JudgeAt(Fiber& fiber, const machine::StoreView& view,
                                          const AuthHead& head, const Actor& actor,
                                          Rights* rights) {
  if (actor.kind == Actor::Kind::kNobody || actor.name.empty()) return &kUserEmpty;
  ASSIGN_OR_RETURN(const std::optional<User> user, ReadUser(fiber, view, actor.name));
  const Verdict verdict = CheckProof(actor, head, user.has_value() ? &*user : nullptr);
  if (verdict != nullptr) return verdict;
  rights->is_root = HasRole(*user, kRootName);
  for (const std::string& name : user->roles) {
    ASSIGN_OR_RETURN(const std::optional<Role> role, ReadRole(fiber, view, name));
    if (!role.has_value()) continue;
    for (const Permission& permission : role->permissions) rights->Add(permission);
  }
  rights->Merge();
  return nullptr;
}

void AuthBook::Commit(machine::StoreTransaction& store) {
  ++head_.revision;
  WriteAuthHead(head_, store);
  changed_.WakeAll();
}

Verdict AuthBook::Enable(machine::StoreTransaction& store) {
  if (head_.is_on) return nullptr;
  const User* const root = FindUser(kRootName);
  if (root == nullptr) return &kNoRootUser;
  if (!HasRole(*root, kRootName)) return &kRootLacksRole;
  head_.is_on = true;
  head_.era = head_.revision;
  WriteAuthHead(head_, store);
  // Until now everybody could read the key, and make one.
  token_key_.clear();
  WriteTokenKey(token_key_, store);
  changed_.WakeAll();
  return nullptr;
}

void AuthBook::Disable(machine::StoreTransaction& store) {
  if (!head_.is_on) return;
  head_.is_on = false;
  Commit(store);
}

void AuthBook::SetTokenKey(std::string_view key, machine::StoreTransaction& store) {
  if (!token_key_.empty()) return;
  token_key_ = std::string(key);
  WriteTokenKey(token_key_, store);
}

void AuthBook::Replace(bool is_on, uint64_t revision,
                       std::map<std::string, User, std::less<>> users,
                       std::map<std::string, Role, std::less<>> roles,
                       machine::StoreTransaction& store) {
  for (const auto& [name, user] : users_) kv::DeleteUser(name, store);
  for (const auto& [name, role] : roles_) kv::DeleteRole(name, store);
  for (auto& [name, user] : users) {
    const User* const known = FindUser(name);
    const bool is_same = known != nullptr && known->password == user.password;
    user.since = is_same ? std::min(known->since, revision) : revision;
    WriteUser(name, user, store);
  }
  for (const auto& [name, role] : roles) WriteRole(name, role, store);
  users_ = std::move(users);
  roles_ = std::move(roles);
  rights_.clear();
  // A load that starts over may bring a lower revision.
  if (is_on && (!head_.is_on || revision < head_.revision)) {
    head_.era = revision;
    token_key_.clear();
    WriteTokenKey(token_key_, store);
  }
  head_.is_on = is_on;
  head_.revision = revision;
  WriteAuthHead(head_, store);
  changed_.WakeAll();
}

Verdict AuthBook::AddUser(const std::string& name, std::string password, bool has_no_password,
                          machine::StoreTransaction& store) {
  if (name.empty()) return &kUserEmpty;
  if (name.size() > kNameBytesMax) return &kNameTooLong;
  if (users_.contains(name)) return &kUserExists;
  User& user = users_[name];
  user.since = head_.revision + 1;
  user.has_no_password = has_no_password;
  if (!has_no_password) user.password = std::move(password);
  WriteUser(name, user, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::DeleteUser(const std::string& name, machine::StoreTransaction& store) {
  if (is_on() && name == kRootName) return &kInvalidAuthManagement;
  if (users_.erase(name) == 0) return &kUserNotFound;
  rights_.erase(name);
  kv::DeleteUser(name, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::ChangePassword(const std::string& name, std::string password,
                                 machine::StoreTransaction& store) {
  const auto found = users_.find(name);
  if (found == users_.end()) return &kUserNotFound;
  User& user = found->second;
  user.since = head_.revision + 1;
  if (!user.has_no_password) user.password = std::move(password);
  WriteUser(name, user, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::GrantRole(const std::string& user, const std::string& role,
                            machine::StoreTransaction& store) {
  const auto found = users_.find(user);
  if (found == users_.end()) return &kUserNotFound;
  if (role != kRootName && !roles_.contains(role)) return &kRoleNotFound;
  std::vector<std::string>& roles = found->second.roles;
  const auto place = std::lower_bound(roles.begin(), roles.end(), role);
  if (place != roles.end() && *place == role) return nullptr;
  roles.insert(place, role);
  WriteUser(user, found->second, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::RevokeRole(const std::string& user, const std::string& role,
                             machine::StoreTransaction& store) {
  if (is_on() && user == kRootName && role == kRootName) return &kInvalidAuthManagement;
  const auto found = users_.find(user);
  if (found == users_.end()) return &kUserNotFound;
  if (std::erase(found->second.roles, role) == 0) return &kRoleNotGranted;
  WriteUser(user, found->second, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::AddRole(const std::string& name, machine::StoreTransaction& store) {
  if (name.empty()) return &kRoleEmpty;
  if (name.size() > kNameBytesMax) return &kNameTooLong;
  const auto [place, is_new] = roles_.try_emplace(name);
  if (!is_new) return &kRoleExists;
  WriteRole(name, place->second, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::DeleteRole(const std::string& name, machine::StoreTransaction& store) {
  if (is_on() && name == kRootName) return &kInvalidAuthManagement;
  if (roles_.erase(name) == 0) return &kRoleNotFound;
  kv::DeleteRole(name, store);
  for (auto& [user_name, user] : users_) {
    if (std::erase(user.roles, name) != 0) WriteUser(user_name, user, store);
  }
  Commit(store);
  return nullptr;
}

Verdict AuthBook::GrantPermission(const std::string& role, const Permission& permission,
                                  machine::StoreTransaction& store) {
  if (Verdict verdict = CheckPermission(permission)) return verdict;
  const auto found = roles_.find(role);
  if (found == roles_.end()) return &kRoleNotFound;
  std::vector<Permission>& all = found->second.permissions;
  const auto same = std::find_if(all.begin(), all.end(), [&](const Permission& one) {
    return one.key == permission.key && one.range_end == permission.range_end;
  });
  if (same != all.end()) {
    same->type = permission.type;
  } else {
    const auto after = std::upper_bound(
        all.begin(), all.end(), permission.key,
        [](const std::string& key, const Permission& one) { return key < one.key; });
    all.insert(after, permission);
  }
  WriteRole(role, found->second, store);
  Commit(store);
  return nullptr;
}

Verdict AuthBook::RevokePermission(const std::string& role, std::string_view key,
                                   std::string_view range_end, machine::StoreTransaction& store) {
  const auto found = roles_.find(role);
  if (found == roles_.end()) return &kRoleNotFound;
  const size_t revoked = std::erase_if(found->second.permissions, [&](const Permission& one) {
    return one.key == key && one.range_end == range_end;
  });
  if (revoked == 0) return &kPermissionNotGranted;
  WriteRole(role, found->second, store);
  Commit(store);
  return nullptr;
}

}  // namespace lockstep::kv
