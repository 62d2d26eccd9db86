#include "kv/state/auth/auth_requests.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "kv/proto/lease_commands.pb.h"
#include "kv/proto/revisions.pb.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::kv {
namespace {

constexpr size_t kFactsRevisionBytes = 8;

template <typename Request>
bool ParseBody(std::string_view body, Request& request) {
  return request.ParseFromArray(body.data(), static_cast<int>(body.size()));
}

// ---- Who may ask.

template <typename Request>
absl::StatusOr<Verdict> CheckWrite(Fiber& fiber, const Rights& rights, std::string_view body,
                                   const machine::StoreView& view) {
  Request request;
  if (!ParseBody(body, request)) return &kUnknownCommand;
  if (Verdict verdict = CheckRights(rights, request)) return verdict;
  AttachedKeys keys(view);
  for (const int64_t lease : LeasesOf(request)) {
    ASSIGN_OR_RETURN(const Verdict verdict, MayWriteLease(fiber, rights, keys, lease));
    if (verdict != nullptr) return verdict;
  }
  return nullptr;
}

template <typename Request>
Verdict CheckRead(const Rights& rights, std::string_view body) {
  Request request;
  return ParseBody(body, request) ? CheckRights(rights, request) : &kUnknownCommand;
}

Verdict CheckChangedKeys(const Rights& rights, std::string_view body) {
  ChangedKeysRequest request;
  if (!ParseBody(body, request)) return &kUnknownCommand;
  etcdserverpb::RangeRequest range;
  range.set_key(request.key());
  range.set_range_end(request.range_end());
  return CheckRights(rights, range);
}

bool HasRole(const AuthBook& book, std::string_view user_name, const std::string& role) {
  const User* const user = book.FindUser(user_name);
  return user != nullptr && std::binary_search(user->roles.begin(), user->roles.end(), role);
}

// Of those without the role root.
Verdict CheckAuthQuery(const AuthBook& book, const Actor& actor, const Rights& rights,
                       std::string_view body) {
  if (body.empty()) return &kUnknownCommand;
  const std::string_view request = body.substr(1);
  switch (static_cast<AuthOp>(body.front())) {
    case AuthOp::kIsUser:
      return nullptr;
    case AuthOp::kMayRead:
      return CheckRead<etcdserverpb::RangeRequest>(rights, request);
    case AuthOp::kUserGet: {
      etcdserverpb::AuthUserGetRequest get;
      if (!ParseBody(request, get)) return &kUnknownCommand;
      return get.name() == actor.name ? nullptr : &kPermissionDenied;
    }
    case AuthOp::kRoleGet: {
      etcdserverpb::AuthRoleGetRequest get;
      if (!ParseBody(request, get)) return &kUnknownCommand;
      return HasRole(book, actor.name, get.role()) ? nullptr : &kPermissionDenied;
    }
    default:
      return &kPermissionDenied;
  }
}

Verdict CheckQueryOf(const AuthBook& book, const Actor& actor, const Rights& rights,
                     std::string_view query) {
  if (rights.is_root) return nullptr;
  const std::string_view body = query.substr(1);
  switch (static_cast<CommandKind>(query.front())) {
    case CommandKind::kRange:
    case CommandKind::kRangePart:
      return CheckRead<etcdserverpb::RangeRequest>(rights, body);
    case CommandKind::kTxn:
      return CheckRead<etcdserverpb::TxnRequest>(rights, body);
    case CommandKind::kTimes:
      return nullptr;
    case CommandKind::kChangedKeys:
      return CheckChangedKeys(rights, body);
    case CommandKind::kAuthFacts:
      return CheckAuthQuery(book, actor, rights, body);
    default:
      return &kPermissionDenied;
  }
}

// Whoever is told a lease's keys reads them.
absl::StatusOr<Verdict> CheckTimeToLive(Fiber& fiber, const Rights& rights, std::string_view body,
                                        const machine::StoreView& view) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (!ParseBody(body, request)) return &kUnknownCommand;
  if (!request.keys()) return nullptr;
  AttachedKeys keys(view);
  return MayReadLease(fiber, rights, keys, request.id());
}

absl::StatusOr<Verdict> CheckRevoke(Fiber& fiber, const Rights& rights, std::string_view body,
                                    const machine::StoreView& view) {
  etcdserverpb::LeaseRevokeRequest request;
  if (!ParseBody(body, request)) return &kUnknownCommand;
  AttachedKeys keys(view);
  return MayWriteLease(fiber, rights, keys, request.id());
}

Verdict JudgeNow(AuthBook& book, const Actor& actor, std::string_view query) {
  const Rights* rights = nullptr;
  if (Verdict verdict = book.Judge(actor, &rights)) return verdict;
  return CheckQueryOf(book, actor, *rights, query);
}

// What members ask for themselves, and what says nothing about keys: the services know who may.
bool IsForEverybody(std::string_view query) {
  switch (static_cast<CommandKind>(query.front())) {
    case CommandKind::kState:
    case CommandKind::kAlarms:
    case CommandKind::kMayRenew:   // (says it itself)
    case CommandKind::kUserSpace:  // (the same)
      return true;
    case CommandKind::kAuthFacts: {
      const auto op = query.size() < 2 ? AuthOp{} : static_cast<AuthOp>(query[1]);
      return op == AuthOp::kFacts || op == AuthOp::kPassword;
    }
    default:
      return false;
  }
}

// ---- Changes and answers.

template <typename Request, typename Change>
std::string ApplyParsed(std::string_view body, int64_t revision, Change change) {
  Request request;
  if (!ParseBody(body, request)) return EncodeRefusal(kUnknownCommand);
  if (const Verdict verdict = change(request)) return EncodeRefusal(*verdict);
  etcdserverpb::AuthEnableResponse response;  // a header alone, as all of them
  response.mutable_header()->set_revision(revision);
  return EncodeResponse(response);
}

Verdict GrantPermission(AuthBook& book, const etcdserverpb::AuthRoleGrantPermissionRequest& grant,
                        machine::StoreTransaction& store) {
  if (!grant.has_perm()) return &kPermissionNotGiven;
  const Permission permission{static_cast<Permission::Type>(grant.perm().permtype()),
                              grant.perm().key(), grant.perm().range_end()};
  return book.GrantPermission(grant.name(), permission, store);
}

template <typename Response>
std::string Answer(Response& response, int64_t revision) {
  response.mutable_header()->set_revision(revision);
  return EncodeResponse(response);
}

std::string GetUser(const AuthBook& book, std::string_view body, int64_t revision) {
  etcdserverpb::AuthUserGetRequest request;
  if (!ParseBody(body, request)) return EncodeRefusal(kUnknownCommand);
  const User* const user = book.FindUser(request.name());
  if (user == nullptr) return EncodeRefusal(kUserNotFound);
  etcdserverpb::AuthUserGetResponse response;
  for (const std::string& role : user->roles) response.add_roles(role);
  return Answer(response, revision);
}

std::string GetRole(const AuthBook& book, std::string_view body, int64_t revision) {
  etcdserverpb::AuthRoleGetRequest request;
  if (!ParseBody(body, request)) return EncodeRefusal(kUnknownCommand);
  const Role* const role = book.FindRole(request.role());
  if (role == nullptr) return EncodeRefusal(kRoleNotFound);
  std::vector<Permission> permissions = role->permissions;
  // Whoever has the role root may do everything, whatever was granted to it.
  if (request.role() == kRootName) {
    permissions = {{Permission::Type::kReadWrite, "", std::string(1, '\0')}};
  }
  etcdserverpb::AuthRoleGetResponse response;
  for (const Permission& permission : permissions) {
    authpb::Permission& one = *response.add_perm();
    one.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    one.set_key(permission.key);
    one.set_range_end(permission.range_end);
  }
  return Answer(response, revision);
}

std::string ListUsers(const AuthBook& book, int64_t revision) {
  etcdserverpb::AuthUserListResponse response;
  for (const auto& [name, user] : book.users()) response.add_users(name);
  return Answer(response, revision);
}

std::string ListRoles(const AuthBook& book, int64_t revision) {
  etcdserverpb::AuthRoleListResponse response;
  for (const auto& [name, role] : book.roles()) response.add_roles(name);
  return Answer(response, revision);
}

PasswordFacts FactsOf(const AuthBook& book, std::string_view name) {
  PasswordFacts facts;
  facts.revision = book.head().revision;
  const User* const user = book.FindUser(name);
  if (user == nullptr) return facts;
  facts.is_known = true;
  facts.has_no_password = user->has_no_password;
  facts.hash = user->password;
  return facts;
}

}  // namespace

std::string EncodeAuthRequest(AuthOp op, std::string_view serialized_request) {
  std::string out(1, static_cast<char>(op));
  out.append(serialized_request);
  return out;
}

std::string AuthFacts::Encode() const {
  std::string out(1, static_cast<char>(is_on));
  base::AppendBigEndian(revision, kFactsRevisionBytes, out);
  return out + token_key;
}

std::optional<AuthFacts> AuthFacts::Decode(std::string_view bytes) {
  if (bytes.size() < 1 + kFactsRevisionBytes) return std::nullopt;
  return AuthFacts{bytes[0] != 0, base::ReadBigEndian(bytes.substr(1, kFactsRevisionBytes)),
                   std::string(bytes.substr(1 + kFactsRevisionBytes))};
}

std::string PasswordFacts::Encode() const {
  std::string out(1, static_cast<char>(is_known));
  out.push_back(static_cast<char>(has_no_password));
  base::AppendBigEndian(revision, kFactsRevisionBytes, out);
  return out + hash;
}

std::optional<PasswordFacts> PasswordFacts::Decode(std::string_view bytes) {
  if (bytes.size() < 2 + kFactsRevisionBytes) return std::nullopt;
  return PasswordFacts{bytes[0] != 0, bytes[1] != 0,
                       base::ReadBigEndian(bytes.substr(2, kFactsRevisionBytes)),
                       std::string(bytes.substr(2 + kFactsRevisionBytes))};
}

absl::StatusOr<Verdict> CheckCommand(Fiber& fiber, AuthBook& book, const Actor& actor,
                                     std::string_view command, const machine::StoreView& view) {
  if (!book.is_on() || actor.kind == Actor::Kind::kNode || command.empty()) return nullptr;
  const auto kind = static_cast<CommandKind>(command.front());
  // Whoever has it swept removes nothing that somebody could read.
  if (kind == CommandKind::kSweep) return nullptr;
  const Rights* rights = nullptr;
  if (Verdict verdict = book.Judge(actor, &rights)) return verdict;
  if (rights->is_root) return nullptr;
  const std::string_view body = command.substr(1);
  switch (kind) {
    case CommandKind::kPut:
      return CheckWrite<etcdserverpb::PutRequest>(fiber, *rights, body, view);
    case CommandKind::kDeleteRange:
      return CheckRead<etcdserverpb::DeleteRangeRequest>(*rights, body);
    case CommandKind::kTxn:
      return CheckWrite<etcdserverpb::TxnRequest>(fiber, *rights, body, view);
    case CommandKind::kAdvanceRevision: {
      // It is part of an import, which needs write permission for every key but not root.
      etcdserverpb::DeleteRangeRequest all;
      all.set_key(std::string(1, '\0'));
      all.set_range_end(std::string(1, '\0'));
      return CheckRead<etcdserverpb::DeleteRangeRequest>(*rights, all.SerializeAsString());
    }
    case CommandKind::kCompact:
    case CommandKind::kAlarm:
    case CommandKind::kAuth:
      return &kPermissionDenied;
    case CommandKind::kLeaseGrant:
      return nullptr;
    case CommandKind::kLeaseRevoke:
      return CheckRevoke(fiber, *rights, body, view);
    default:
      return &kPermissionDenied;
  }
}

absl::StatusOr<Verdict> CheckQuery(Fiber& fiber, AuthBook& book, const Actor& actor,
                                   std::string_view query, const machine::StoreView& view) {
  if (!book.is_used() || actor.kind == Actor::Kind::kNode || query.empty()) return nullptr;
  if (IsForEverybody(query)) return nullptr;
  // These are about users and rights as they are, whatever the view.
  if (static_cast<CommandKind>(query.front()) == CommandKind::kAuthFacts) {
    return book.is_on() ? JudgeNow(book, actor, query) : nullptr;
  }
  // The book may be ahead of the view: what was put after a permission was taken away, or deleted
  // before one was given, is not to be read with the rights of another moment.
  ASSIGN_OR_RETURN(const AuthHead head, ReadAuthHead(fiber, view));
  if (!head.is_on) return nullptr;
  const auto kind = static_cast<CommandKind>(query.front());
  const bool reads_leases = kind == CommandKind::kLeaseTimeToLive || kind == CommandKind::kLeases;
  if (head == book.head() && !reads_leases) return JudgeNow(book, actor, query);
  Rights rights;
  ASSIGN_OR_RETURN(const Verdict verdict, AuthBook::JudgeAt(fiber, view, head, actor, &rights));
  if (verdict != nullptr) return verdict;
  if (kind == CommandKind::kLeaseTimeToLive) {
    return CheckTimeToLive(fiber, rights, query.substr(1), view);
  }
  if (kind == CommandKind::kLeases) {
    AttachedKeys keys(view);
    return MayReadLeases(fiber, rights, keys);
  }
  return CheckQueryOf(book, actor, rights, query);
}

absl::StatusOr<std::string> QueryMayRenew(Fiber& fiber, AuthBook& book, const Actor& actor,
                                          std::string_view body, const machine::StoreView& view) {
  internal::LeaseRenewRequest request;
  if (!ParseBody(body, request)) return EncodeRefusal(kUnknownCommand);
  std::string answer(static_cast<size_t>(request.ids_size()), '\1');
  if (!book.is_on()) return EncodeResponse(answer);
  const Rights* now = nullptr;
  if (Verdict verdict = book.Judge(actor, &now)) return EncodeRefusal(*verdict);
  const Rights rights = *now;  // (They may change while the store is read.)
  AttachedKeys keys(view);
  for (int i = 0; i < request.ids_size() && !rights.is_root; ++i) {
    ASSIGN_OR_RETURN(const Verdict verdict, MayWriteLease(fiber, rights, keys, request.ids(i)));
    if (verdict != nullptr) answer[static_cast<size_t>(i)] = '\0';
  }
  return EncodeResponse(answer);
}

std::string ApplyAuth(AuthBook& book, std::string_view body, int64_t revision,
                      machine::StoreTransaction& store) {
  if (body.empty()) return EncodeRefusal(kUnknownCommand);
  const std::string_view request = body.substr(1);
  switch (static_cast<AuthOp>(body.front())) {
    case AuthOp::kEnable:
      return ApplyParsed<etcdserverpb::AuthEnableRequest>(
          request, revision, [&](const auto&) { return book.Enable(store); });
    case AuthOp::kDisable:
      return ApplyParsed<etcdserverpb::AuthDisableRequest>(request, revision, [&](const auto&) {
        book.Disable(store);
        return Verdict{};
      });
    case AuthOp::kUserAdd:
      return ApplyParsed<etcdserverpb::AuthUserAddRequest>(request, revision, [&](const auto& add) {
        return book.AddUser(add.name(), add.hashedpassword(), add.options().no_password(), store);
      });
    case AuthOp::kUserDelete:
      return ApplyParsed<etcdserverpb::AuthUserDeleteRequest>(
          request, revision,
          [&](const auto& deletion) { return book.DeleteUser(deletion.name(), store); });
    case AuthOp::kUserChangePassword:
      return ApplyParsed<etcdserverpb::AuthUserChangePasswordRequest>(
          request, revision, [&](const auto& change) {
            return book.ChangePassword(change.name(), change.hashedpassword(), store);
          });
    case AuthOp::kUserGrantRole:
      return ApplyParsed<etcdserverpb::AuthUserGrantRoleRequest>(
          request, revision,
          [&](const auto& grant) { return book.GrantRole(grant.user(), grant.role(), store); });
    case AuthOp::kUserRevokeRole:
      return ApplyParsed<etcdserverpb::AuthUserRevokeRoleRequest>(
          request, revision,
          [&](const auto& revoke) { return book.RevokeRole(revoke.name(), revoke.role(), store); });
    case AuthOp::kRoleAdd:
      return ApplyParsed<etcdserverpb::AuthRoleAddRequest>(
          request, revision, [&](const auto& add) { return book.AddRole(add.name(), store); });
    case AuthOp::kRoleDelete:
      return ApplyParsed<etcdserverpb::AuthRoleDeleteRequest>(
          request, revision,
          [&](const auto& deletion) { return book.DeleteRole(deletion.role(), store); });
    case AuthOp::kRoleGrantPermission:
      return ApplyParsed<etcdserverpb::AuthRoleGrantPermissionRequest>(
          request, revision,
          [&](const auto& grant) { return GrantPermission(book, grant, store); });
    case AuthOp::kRoleRevokePermission:
      return ApplyParsed<etcdserverpb::AuthRoleRevokePermissionRequest>(
          request, revision, [&](const auto& revoke) {
            return book.RevokePermission(revoke.role(), revoke.key(), revoke.range_end(), store);
          });
    case AuthOp::kMakeTokenKey:
      book.SetTokenKey(request, store);
      return EncodeResponse(std::string_view());
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

std::string QueryAuth(const AuthBook& book, std::string_view body, int64_t revision) {
  if (body.empty()) return EncodeRefusal(kUnknownCommand);
  const std::string_view request = body.substr(1);
  const AuthHead& head = book.head();
  switch (static_cast<AuthOp>(body.front())) {
    case AuthOp::kUserGet:
      return GetUser(book, request, revision);
    case AuthOp::kUserList:
      return ListUsers(book, revision);
    case AuthOp::kRoleGet:
      return GetRole(book, request, revision);
    case AuthOp::kRoleList:
      return ListRoles(book, revision);
    case AuthOp::kFacts:
      return EncodeResponse(AuthFacts{head.is_on, head.revision, book.token_key()}.Encode());
    case AuthOp::kPassword:
      return EncodeResponse(FactsOf(book, request).Encode());
    case AuthOp::kMayRead:
    case AuthOp::kIsUser:
    case AuthOp::kIsRoot:
      return EncodeResponse(std::string_view());
    default:
      return EncodeRefusal(kUnknownCommand);
  }
}

}  // namespace lockstep::kv
