// auth, user and role.
#include <iostream>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/etcdctl/commands.h"
#include "cli/etcdctl/definition.h"
#include "cli/kv/kv_requests.h"
#include "cli/password.h"
#include "framework/base/status_macros.h"
#include "server/config/plain_text.h"

namespace lockstep::cli {
namespace {

namespace pb = etcdserverpb;
using authpb::Permission;

constexpr auto kWrites = Client::Retry::kIfUnseen;
constexpr auto kReads = Client::Retry::kUntilAnswer;

struct AuthFlags final : CommonFlags {
  std::string user;
  std::string role;
  std::string new_password;
  bool has_no_password = false;
  bool is_interactive = true;
  bool with_roles = false;
  std::string type;               // of a permission
  std::vector<std::string> keys;  // KEY [END]
  KvFlags interval;
};

std::string Sentence(const std::string& before, const std::string& name, const std::string& after) {
  return absl::StrCat(before, name, after, "\n");
}

// ---- auth

int RunAuthStatus(const Console& console, const AuthFlags&) {
  return AskOnce<pb::AuthStatusResponse>(
      console, "/etcdserverpb.Auth/AuthStatus", pb::AuthStatusRequest(), kReads,
      [](const pb::AuthStatusResponse& status) {
        return absl::StrCat("Authentication Status: ", status.enabled() ? "true" : "false",
                            "\nAuthRevision: ", status.authrevision(), "\n");
      });
}

// Gives root the role that it needs.
absl::Status MakeRootRole(Fiber& fiber, Client& client) {
  pb::AuthRoleAddRequest role;
  role.set_name("root");
  const auto added =
      Ask<pb::AuthRoleAddResponse>(fiber, client, "/etcdserverpb.Auth/RoleAdd", role, kWrites);
  if (!added.ok() && !absl::StrContains(added.status().message(), "role name already exists")) {
    return added.status();
  }
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  return Ask<pb::AuthUserGrantRoleResponse>(fiber, client, "/etcdserverpb.Auth/UserGrantRole",
                                            grant, kWrites)
      .status();
}

int RunAuthEnable(const Console& console, const AuthFlags&) {
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto enable = [&] {
      return Ask<pb::AuthEnableResponse>(fiber, client, "/etcdserverpb.Auth/AuthEnable",
                                         pb::AuthEnableRequest(), kWrites)
          .status();
    };
    absl::Status status = enable();
    if (absl::StrContains(status.message(), "root user does not have root role")) {
      status = MakeRootRole(fiber, client);
      if (status.ok()) status = enable();
    }
    if (!status.ok()) return console.Fail(status);
    console.Write("Authentication Enabled\n");
    return static_cast<int>(kExitOk);
  });
}

int RunAuthDisable(const Console& console, const AuthFlags&) {
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto response = Ask<pb::AuthDisableResponse>(
        fiber, client, "/etcdserverpb.Auth/AuthDisable", pb::AuthDisableRequest(), kWrites);
    if (!response.ok()) return console.Fail(response.status());
    console.Write("Authentication Disabled\n");
    return static_cast<int>(kExitOk);
  });
}

// ---- user

// The first line of standard input, without what editors put around it.
absl::StatusOr<std::string> ReadPassword() {
  std::string line;
  std::getline(std::cin, line);
  ASSIGN_OR_RETURN(std::string password, server::PlainLine(line, "standard input"));
  if (!password.empty()) return password;
  return absl::InvalidArgumentError(
      "standard input has no password in its first line; --no-password makes a user without one");
}

// Typed twice, or read.
absl::StatusOr<std::string> NewPassword(const std::string& user, bool is_interactive) {
  if (!is_interactive) return ReadPassword();
  std::string password;
  ASSIGN_OR_RETURN(password, AskPasswordBlocking(absl::StrCat("Password of ", user, ": ")));
  if (password.empty()) return absl::InvalidArgumentError("the password is empty");
  ASSIGN_OR_RETURN(
      const std::string again,
      AskPasswordBlocking(absl::StrCat("Type password of ", user, " again for confirmation: ")));
  if (password == again) return password;
  return absl::InvalidArgumentError("the two passwords differ");
}

// NAME, NAME:PASSWORD, and the flags.
absl::Status FillUser(const AuthFlags& flags, pb::AuthUserAddRequest& request) {
  request.set_name(flags.user);
  request.mutable_options()->set_no_password(flags.has_no_password);
  if (flags.has_no_password) return absl::OkStatus();
  request.set_password(flags.new_password);
  if (!flags.new_password.empty()) return absl::OkStatus();
  const size_t colon = flags.user.find(':');
  if (colon == 0) return absl::InvalidArgumentError("the user's name is empty");
  if (colon != std::string::npos) {
    request.set_name(flags.user.substr(0, colon));
    request.set_password(flags.user.substr(colon + 1));
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const std::string password, NewPassword(flags.user, flags.is_interactive));
  request.set_password(password);
  return absl::OkStatus();
}

int RunUserAdd(const Console& console, const AuthFlags& flags) {
  pb::AuthUserAddRequest request;
  const absl::Status filled = FillUser(flags, request);
  if (!filled.ok()) return console.Fail(kExitUsage, std::string(filled.message()));
  return AskOnce<pb::AuthUserAddResponse>(
      console, "/etcdserverpb.Auth/UserAdd", request, kWrites,
      [&](const auto&) { return Sentence("User ", request.name(), " created"); });
}

int RunUserDelete(const Console& console, const AuthFlags& flags) {
  pb::AuthUserDeleteRequest request;
  request.set_name(flags.user);
  return AskOnce<pb::AuthUserDeleteResponse>(
      console, "/etcdserverpb.Auth/UserDelete", request, kWrites,
      [&](const auto&) { return Sentence("User ", flags.user, " deleted"); });
}

int RunUserPassword(const Console& console, const AuthFlags& flags) {
  const absl::StatusOr<std::string> password = NewPassword(flags.user, flags.is_interactive);
  if (!password.ok()) return console.Fail(kExitUsage, std::string(password.status().message()));
  pb::AuthUserChangePasswordRequest request;
  request.set_name(flags.user);
  request.set_password(*password);
  return AskOnce<pb::AuthUserChangePasswordResponse>(
      console, "/etcdserverpb.Auth/UserChangePassword", request, kWrites,
      [](const auto&) { return std::string("Password updated\n"); });
}

int RunUserList(const Console& console, const AuthFlags&) {
  return AskOnce<pb::AuthUserListResponse>(console, "/etcdserverpb.Auth/UserList",
                                           pb::AuthUserListRequest(), kReads,
                                           [](const pb::AuthUserListResponse& response) {
                                             std::string text;
                                             for (const std::string& user : response.users())
                                               absl::StrAppend(&text, user, "\n");
                                             return text;
                                           });
}

int RunGrantRole(const Console& console, const AuthFlags& flags) {
  pb::AuthUserGrantRoleRequest request;
  request.set_user(flags.user);
  request.set_role(flags.role);
  return AskOnce<pb::AuthUserGrantRoleResponse>(
      console, "/etcdserverpb.Auth/UserGrantRole", request, kWrites, [&](const auto&) {
        return absl::StrCat("Role ", flags.role, " is granted to user ", flags.user, "\n");
      });
}

int RunRevokeRole(const Console& console, const AuthFlags& flags) {
  pb::AuthUserRevokeRoleRequest request;
  request.set_name(flags.user);
  request.set_role(flags.role);
  return AskOnce<pb::AuthUserRevokeRoleResponse>(
      console, "/etcdserverpb.Auth/UserRevokeRole", request, kWrites, [&](const auto&) {
        return absl::StrCat("Role ", flags.role, " is revoked from user ", flags.user, "\n");
      });
}

// ---- role

const std::string kOpenEnd(1, '\0');

// "key", "[key, end)" or "[key, <open ended>"
std::string RangeText(const Console& console, const std::string& key, const std::string& end) {
  if (end.empty()) return console.Shown(key);
  const std::string last = end == kOpenEnd ? "<open ended>" : console.Shown(end) + ")";
  return absl::StrCat("[", console.Shown(key), ", ", last);
}

std::string PrefixNote(const Console& console, const Permission& permission) {
  KvFlags flags;
  flags.prefix = true;
  pb::RangeRequest range;
  const bool is_prefix = !permission.key().empty() && !permission.range_end().empty() &&
                         FillRange({permission.key()}, flags, range).ok() &&
                         range.range_end() == permission.range_end();
  return is_prefix ? absl::StrCat(" (prefix ", console.Shown(permission.key()), ")") : "";
}

std::string RoleText(const Console& console, const std::string& name,
                     const pb::AuthRoleGetResponse& role) {
  std::string text = absl::StrCat("Role ", name, "\n");
  for (const auto type : {Permission::READ, Permission::WRITE}) {
    text += type == Permission::READ ? "KV Read:\n" : "KV Write:\n";
    if (name == "root" && role.perm_size() == 0) text += "\t[, <open ended>\n";
    for (const Permission& permission : role.perm()) {
      if (permission.permtype() != type && permission.permtype() != Permission::READWRITE) continue;
      absl::StrAppend(&text, "\t", RangeText(console, permission.key(), permission.range_end()),
                      PrefixNote(console, permission), "\n");
    }
  }
  return text;
}

absl::StatusOr<pb::AuthRoleGetResponse> GetRole(Fiber& fiber, Client& client,
                                                const std::string& name) {
  pb::AuthRoleGetRequest request;
  request.set_role(name);
  return Ask<pb::AuthRoleGetResponse>(fiber, client, "/etcdserverpb.Auth/RoleGet", request, kReads);
}

int PrintRole(Fiber& fiber, Client& client, const Console& console, const std::string& name) {
  const auto role = GetRole(fiber, client, name);
  if (!role.ok()) return console.Fail(role.status());
  console.Answer(*role, [&](const auto& found) { return RoleText(console, name, found); });
  return kExitOk;
}

int RunRoleGet(const Console& console, const AuthFlags& flags) {
  return console.Run(
      [&](Fiber& fiber, Client& client) { return PrintRole(fiber, client, console, flags.role); });
}

int RunUserGet(const Console& console, const AuthFlags& flags) {
  pb::AuthUserGetRequest request;
  request.set_name(flags.user);
  return console.Run([&](Fiber& fiber, Client& client) {
    const auto user =
        Ask<pb::AuthUserGetResponse>(fiber, client, "/etcdserverpb.Auth/UserGet", request, kReads);
    if (!user.ok()) return console.Fail(user.status());
    if (!flags.with_roles) {
      console.Answer(*user, [&](const auto& found) {
        std::string text = absl::StrCat("User: ", flags.user, "\nRoles:");
        for (const std::string& role : found.roles()) absl::StrAppend(&text, " ", role);
        return text + "\n";
      });
      return static_cast<int>(kExitOk);
    }
    console.Write(absl::StrCat("User: ", flags.user, "\n"));
    for (const std::string& role : user->roles()) {
      console.Write("\n");
      if (const int code = PrintRole(fiber, client, console, role); code != kExitOk) return code;
    }
    return static_cast<int>(kExitOk);
  });
}

int RunRoleAdd(const Console& console, const AuthFlags& flags) {
  pb::AuthRoleAddRequest request;
  request.set_name(flags.role);
  return AskOnce<pb::AuthRoleAddResponse>(
      console, "/etcdserverpb.Auth/RoleAdd", request, kWrites,
      [&](const auto&) { return Sentence("Role ", flags.role, " created"); });
}

int RunRoleDelete(const Console& console, const AuthFlags& flags) {
  pb::AuthRoleDeleteRequest request;
  request.set_role(flags.role);
  return AskOnce<pb::AuthRoleDeleteResponse>(
      console, "/etcdserverpb.Auth/RoleDelete", request, kWrites,
      [&](const auto&) { return Sentence("Role ", flags.role, " deleted"); });
}

int RunRoleList(const Console& console, const AuthFlags&) {
  return AskOnce<pb::AuthRoleListResponse>(console, "/etcdserverpb.Auth/RoleList",
                                           pb::AuthRoleListRequest(), kReads,
                                           [](const pb::AuthRoleListResponse& response) {
                                             std::string text;
                                             for (const std::string& role : response.roles())
                                               absl::StrAppend(&text, role, "\n");
                                             return text;
                                           });
}

// Sets `key` and `range_end` of a request or a permission.
template <typename Message>
absl::Status FillKeys(const AuthFlags& flags, Message& message) {
  pb::RangeRequest range;
  // (An empty key alone means the smallest one, as for etcdctl.)
  if (flags.keys == std::vector<std::string>{""} && !flags.interval.prefix &&
      !flags.interval.from_key) {
    message.set_key(kOpenEnd);
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(FillRange(flags.keys, flags.interval, range));
  message.set_key(range.key());
  message.set_range_end(range.range_end());
  return absl::OkStatus();
}

int RunGrantPermission(const Console& console, const AuthFlags& flags) {
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(flags.role);
  Permission::Type type = Permission::READ;
  if (!Permission::Type_Parse(absl::AsciiStrToUpper(flags.type), &type)) {
    return console.Fail(kExitUsage,
                        absl::StrCat("'", flags.type, "' is not read, write or readwrite"));
  }
  request.mutable_perm()->set_permtype(type);
  const absl::Status filled = FillKeys(flags, *request.mutable_perm());
  if (!filled.ok()) return console.Fail(filled);
  return AskOnce<pb::AuthRoleGrantPermissionResponse>(
      console, "/etcdserverpb.Auth/RoleGrantPermission", request, kWrites,
      [&](const auto&) { return Sentence("Role ", flags.role, " updated"); });
}

int RunRevokePermission(const Console& console, const AuthFlags& flags) {
  pb::AuthRoleRevokePermissionRequest request;
  request.set_role(flags.role);
  const absl::Status filled = FillKeys(flags, request);
  if (!filled.ok()) return console.Fail(filled);
  return AskOnce<pb::AuthRoleRevokePermissionResponse>(
      console, "/etcdserverpb.Auth/RoleRevokePermission", request, kWrites, [&](const auto&) {
        return absl::StrCat("Permission of ", request.range_end().empty() ? "key " : "range ",
                            RangeText(console, flags.keys[0], request.range_end()),
                            " is revoked from role ", flags.role, "\n");
      });
}

// ---- flags

void AddNoFlags(CLI::App&, AuthFlags&) {}

void AddUserName(CLI::App& app, AuthFlags& flags) {
  app.add_option("USER", flags.user, "The user's name")->required();
}

void AddRoleName(CLI::App& app, AuthFlags& flags) {
  app.add_option("ROLE", flags.role, "The role's name")->required();
}

void AddBothNames(CLI::App& app, AuthFlags& flags) {
  AddUserName(app, flags);
  AddRoleName(app, flags);
}

void AddInteractive(CLI::App& app, AuthFlags& flags) {
  app.add_flag("--interactive", flags.is_interactive,
               "Prompt for the password; =false reads it from the first line of standard input");
}

void AddNewUser(CLI::App& app, AuthFlags& flags) {
  app.add_option("USER", flags.user, "NAME or NAME:PASSWORD")->required();
  AddInteractive(app, flags);
  app.add_option("--new-user-password", flags.new_password, "The new user's password");
  app.add_flag("--no-password", flags.has_no_password,
               "Create a user who can authenticate only by a certificate's common name");
}

void AddPasswordFlags(CLI::App& app, AuthFlags& flags) {
  AddUserName(app, flags);
  AddInteractive(app, flags);
}

void AddUserGet(CLI::App& app, AuthFlags& flags) {
  AddUserName(app, flags);
  app.add_flag("--detail", flags.with_roles, "Also print the permissions of the user's roles");
}

void AddKeys(CLI::App& app, AuthFlags& flags) {
  app.add_option("KEYS", flags.keys, "KEY [END]")
      ->option_text("KEY [END]")
      ->required()
      ->expected(1, 2);
  app.add_flag("--prefix", flags.interval.prefix, "All keys that begin with KEY");
  app.add_flag("--from-key", flags.interval.from_key, "All keys greater than or equal to KEY");
}

void AddGrantPermission(CLI::App& app, AuthFlags& flags) {
  AddRoleName(app, flags);
  app.add_option("TYPE", flags.type, "Permission type")
      ->option_text("read|write|readwrite")
      ->required();
  AddKeys(app, flags);
}

void AddRevokePermission(CLI::App& app, AuthFlags& flags) {
  AddRoleName(app, flags);
  AddKeys(app, flags);
}

}  // namespace

std::vector<Command> AddAuthCommands(CLI::App& root, const Manner& manner) {
  CLI::App& auth = DefineGroup(root, "auth", "Enable or disable authentication");
  CLI::App& user = DefineGroup(root, "user", "Manage users");
  CLI::App& role = DefineGroup(root, "role", "Manage roles and their permissions");
  const auto define = [&manner](CLI::App& group, const char* name, const char* help,
                                void (*add)(CLI::App&, AuthFlags&),
                                int (*run)(const Console&, const AuthFlags&)) {
    return Define(group, manner, name, help, Forms::kAllButTable, add, run);
  };
  return {
      define(auth, "enable", "Enable authentication; the user root must exist", AddNoFlags,
             RunAuthEnable),
      define(auth, "disable", "Disable authentication, giving every client full access", AddNoFlags,
             RunAuthDisable),
      define(auth, "status", "Show whether authentication is enabled", AddNoFlags, RunAuthStatus),
      define(user, "add", "Add a user", AddNewUser, RunUserAdd),
      define(user, "delete", "Delete a user", AddUserName, RunUserDelete),
      define(user, "get", "Print a user's roles", AddUserGet, RunUserGet),
      define(user, "list", "List all users", AddNoFlags, RunUserList),
      define(user, "passwd", "Change a user's password", AddPasswordFlags, RunUserPassword),
      define(user, "grant-role", "Grant a role to a user", AddBothNames, RunGrantRole),
      define(user, "revoke-role", "Revoke a role from a user", AddBothNames, RunRevokeRole),
      define(role, "add", "Add a role", AddRoleName, RunRoleAdd),
      define(role, "delete", "Delete a role", AddRoleName, RunRoleDelete),
      define(role, "get", "Print a role's permissions", AddRoleName, RunRoleGet),
      define(role, "list", "List all roles", AddNoFlags, RunRoleList),
      define(role, "grant-permission", "Grant a role permission to read or write keys",
             AddGrantPermission, RunGrantPermission),
      define(role, "revoke-permission", "Revoke a permission from a role", AddRevokePermission,
             RunRevokePermission),
  };
}

}  // namespace lockstep::cli
