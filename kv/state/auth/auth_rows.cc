#include "kv/state/auth/auth_rows.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/proto/auth.pb.h"

namespace lockstep::kv {
namespace {

using machine::Column;

constexpr std::string_view kAuthHeadKey{"\0auth", 5};
constexpr std::string_view kTokenKeyKey{"\0authkey", 8};
constexpr std::string_view kUserPrefix{"\0user", 5};
constexpr std::string_view kRolePrefix{"\0role", 5};
constexpr size_t kStoredRevisionBytes = 8;
constexpr size_t kAuthHeadBytes = 1 + 2 * kStoredRevisionBytes;

std::string RowKeyOf(std::string_view prefix, std::string_view name) {
  std::string key(prefix);
  key.append(name);
  return key;
}

absl::Status MalformedAuthRow(const char* what) {
  return absl::DataLossError(absl::StrCat("a malformed row of ", what));
}

absl::StatusOr<User> DecodeUserRow(std::string_view row) {
  if (row.size() < kStoredRevisionBytes) return MalformedAuthRow("a user");
  ASSIGN_OR_RETURN(User user, DecodeUser(row.substr(kStoredRevisionBytes)));
  user.since = base::ReadBigEndian(row.substr(0, kStoredRevisionBytes));
  return user;
}

template <typename T>
absl::StatusOr<std::map<std::string, T, std::less<>>> ReadNamed(
    Fiber& fiber, const machine::StoreView& view, std::string_view prefix,
    absl::StatusOr<T> (*decode)(std::string_view)) {
  std::map<std::string, T, std::less<>> all;
  const auto walk = view.NewIterator(Column::kPrimary);
  for (walk->Seek(fiber, prefix); walk->Valid(); walk->Next(fiber)) {
    if (!walk->key().starts_with(prefix)) break;
    ASSIGN_OR_RETURN(T one, decode(walk->value()));
    all.emplace(walk->key().substr(prefix.size()), std::move(one));
  }
  RETURN_IF_ERROR(walk->status());
  return all;
}

template <typename T>
absl::StatusOr<std::optional<T>> ReadOne(Fiber& fiber, const machine::StoreView& view,
                                         const std::string& key,
                                         absl::StatusOr<T> (*decode)(std::string_view)) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, key));
  if (!row.has_value()) return std::optional<T>();
  ASSIGN_OR_RETURN(T one, decode(*row));
  return std::optional<T>(std::move(one));
}

}  // namespace

std::string EncodeUser(std::string_view name, const User& user) {
  authpb::User stored;
  stored.set_name(std::string(name));
  stored.set_password(user.password);
  for (const std::string& role : user.roles) stored.add_roles(role);
  stored.mutable_options()->set_no_password(user.has_no_password);
  return stored.SerializeAsString();
}

std::string EncodeRole(std::string_view name, const Role& role) {
  authpb::Role stored;
  stored.set_name(std::string(name));
  for (const Permission& permission : role.permissions) {
    authpb::Permission& one = *stored.add_keypermission();
    one.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    one.set_key(permission.key);
    one.set_range_end(permission.range_end);
  }
  return stored.SerializeAsString();
}

absl::StatusOr<User> DecodeUser(std::string_view bytes) {
  authpb::User stored;
  if (!stored.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return MalformedAuthRow("a user");
  }
  User user;
  user.password = stored.password();
  user.has_no_password = stored.options().no_password();
  user.roles.assign(stored.roles().begin(), stored.roles().end());
  return user;
}

absl::StatusOr<Role> DecodeRole(std::string_view bytes) {
  authpb::Role stored;
  if (!stored.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return MalformedAuthRow("a role");
  }
  Role role;
  for (const authpb::Permission& one : stored.keypermission()) {
    role.permissions.push_back(
        {static_cast<Permission::Type>(one.permtype()), one.key(), one.range_end()});
  }
  return role;
}

absl::StatusOr<AuthHead> ReadAuthHead(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kAuthHeadKey));
  AuthHead head;
  if (!row.has_value()) return head;
  if (row->size() != kAuthHeadBytes) return MalformedAuthRow("the head of users and roles");
  const std::string_view bytes(*row);
  head.is_on = bytes[0] != 0;
  head.revision = base::ReadBigEndian(bytes.substr(1, kStoredRevisionBytes));
  head.era = base::ReadBigEndian(bytes.substr(1 + kStoredRevisionBytes));
  return head;
}

absl::StatusOr<std::string> ReadTokenKey(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(auto row, view.Get(fiber, Column::kPrimary, kTokenKeyKey));
  return std::move(row).value_or("");
}

absl::StatusOr<std::optional<User>> ReadUser(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view name) {
  return ReadOne<User>(fiber, view, RowKeyOf(kUserPrefix, name), DecodeUserRow);
}

absl::StatusOr<std::optional<Role>> ReadRole(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view name) {
  return ReadOne<Role>(fiber, view, RowKeyOf(kRolePrefix, name), DecodeRole);
}

absl::StatusOr<std::map<std::string, User, std::less<>>> ReadUsers(Fiber& fiber,
                                                                   const machine::StoreView& view) {
  return ReadNamed<User>(fiber, view, kUserPrefix, DecodeUserRow);
}

absl::StatusOr<std::map<std::string, Role, std::less<>>> ReadRoles(Fiber& fiber,
                                                                   const machine::StoreView& view) {
  return ReadNamed<Role>(fiber, view, kRolePrefix, DecodeRole);
}

void WriteAuthHead(const AuthHead& head, machine::StoreTransaction& store) {
  std::string row(1, static_cast<char>(head.is_on));
  base::AppendBigEndian(head.revision, kStoredRevisionBytes, row);
  base::AppendBigEndian(head.era, kStoredRevisionBytes, row);
  store.Put(Column::kPrimary, kAuthHeadKey, row);
}

void WriteTokenKey(std::string_view key, machine::StoreTransaction& store) {
  store.Put(Column::kPrimary, kTokenKeyKey, key);
}

void WriteUser(std::string_view name, const User& user, machine::StoreTransaction& store) {
  store.Put(Column::kPrimary, RowKeyOf(kUserPrefix, name),
            base::BigEndian64(user.since) + EncodeUser(name, user));
}

void WriteRole(std::string_view name, const Role& role, machine::StoreTransaction& store) {
  store.Put(Column::kPrimary, RowKeyOf(kRolePrefix, name), EncodeRole(name, role));
}

void DeleteUser(std::string_view name, machine::StoreTransaction& store) {
  store.Delete(Column::kPrimary, RowKeyOf(kUserPrefix, name));
}

void DeleteRole(std::string_view name, machine::StoreTransaction& store) {
  store.Delete(Column::kPrimary, RowKeyOf(kRolePrefix, name));
}

}  // namespace lockstep::kv
