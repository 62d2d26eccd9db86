// Users and roles as they are stored, in kPrimary:
//
//   00 "auth"          on:1  revision:8  era:8   (AuthHead)
//   00 "authkey"       what tokens are signed with (auth_book.h)
//   00 "role" name     authpb.Role
//   00 "user" name     since:8  authpb.User
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_ROWS_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_ROWS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/auth/auth_rights.h"

namespace lockstep::kv {

struct AuthHead final {
  bool is_on = false;     // users are asked for, and their rights count
  uint64_t revision = 1;  // raised by every change of users and roles
  uint64_t era = 0;       // the revision when it was last turned on: what was proven before is void

  bool operator==(const AuthHead&) const = default;
};

struct User final {
  uint64_t since = 0;              // the revision that made the user, or their password, what it is
  std::string password;            // bcrypt's text; "": there is none that fits
  bool has_no_password = false;    // by the will of who made the user: certificates only
  std::vector<std::string> roles;  // sorted

  bool operator==(const User&) const = default;
};

struct Role final {
  std::vector<Permission> permissions;  // sorted by key

  bool operator==(const Role&) const = default;
};

// As etcd stores them, too: authpb.User and authpb.Role. What is read has no `since`.
std::string EncodeUser(std::string_view name, const User& user);
std::string EncodeRole(std::string_view name, const Role& role);
absl::StatusOr<User> DecodeUser(std::string_view bytes);
absl::StatusOr<Role> DecodeRole(std::string_view bytes);

// Reads suspend. DATA_LOSS for rows that the functions below never write.
absl::StatusOr<AuthHead> ReadAuthHead(Fiber& fiber, const machine::StoreView& view);
absl::StatusOr<std::string> ReadTokenKey(Fiber& fiber, const machine::StoreView& view);
absl::StatusOr<std::optional<User>> ReadUser(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view name);
absl::StatusOr<std::optional<Role>> ReadRole(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view name);
absl::StatusOr<std::map<std::string, User, std::less<>>> ReadUsers(Fiber& fiber,
                                                                   const machine::StoreView& view);
absl::StatusOr<std::map<std::string, Role, std::less<>>> ReadRoles(Fiber& fiber,
                                                                   const machine::StoreView& view);

void WriteAuthHead(const AuthHead& head, machine::StoreTransaction& store);
void WriteTokenKey(std::string_view key, machine::StoreTransaction& store);
void WriteUser(std::string_view name, const User& user, machine::StoreTransaction& store);
void WriteRole(std::string_view name, const Role& role, machine::StoreTransaction& store);
void DeleteUser(std::string_view name, machine::StoreTransaction& store);
void DeleteRole(std::string_view name, machine::StoreTransaction& store);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_ROWS_H_
