#include "kv/cluster/keyspace_auth.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/node/timeouts.h"
#include "framework/wire/frames.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::system {
namespace {

using kv::AuthOp;

template <typename Facts>
absl::StatusOr<Facts> QueryAuth(Fiber& fiber, replica::GroupClient& keyspace, AuthOp op,
                                std::string_view request) {
  const std::string query =
      kv::EncodeCommand(kv::CommandKind::kAuthFacts, kv::EncodeAuthRequest(op, request));
  ASSIGN_OR_RETURN(const std::string bytes,
                   keyspace.Query(fiber, query, replica::Consistency::kSerializable,
                                  fiber.now() + replica::kLocalTimeout));
  ASSIGN_OR_RETURN(const kv::Outcome outcome, kv::DecodeOutcome(bytes));
  std::optional<Facts> facts = Facts::Decode(outcome.body);
  if (!outcome.ok() || !facts) return absl::InternalError("the keyspace's users cannot be read");
  return *std::move(facts);
}

}  // namespace

absl::StatusOr<kv::AuthFacts> ReadAuthFacts(Fiber& fiber, replica::GroupClient& keyspace) {
  return QueryAuth<kv::AuthFacts>(fiber, keyspace, AuthOp::kFacts, "");
}

absl::StatusOr<kv::PasswordFacts> ReadRootPassword(Fiber& fiber, replica::GroupClient& keyspace) {
  return QueryAuth<kv::PasswordFacts>(fiber, keyspace, AuthOp::kPassword, kv::kRootName);
}

absl::StatusOr<uint64_t> EnableAuth(Fiber& fiber, replica::GroupClient& keyspace,
                                    const kv::PasswordFacts& root, MonoTime deadline) {
  RETURN_IF_ERROR(keyspace.EnsureAgreed(fiber, wire::kLeasesAndUsersVersion, deadline));
  const std::string name(kv::kRootName);
  etcdserverpb::AuthUserAddRequest add;
  add.set_name(name);
  add.mutable_options()->set_no_password(root.has_no_password);
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user(name);
  grant.set_role(name);
  etcdserverpb::AuthUserChangePasswordRequest password;
  password.set_name(name);
  password.set_hashedpassword(root.hash);
  // The password comes last: no open state holds the hash, and enabling raises no revision.
  const std::pair<AuthOp, std::string> steps[] = {
      {AuthOp::kUserAdd, add.SerializeAsString()},
      {AuthOp::kUserGrantRole, grant.SerializeAsString()},
      {AuthOp::kEnable, ""},
      {AuthOp::kUserChangePassword, password.SerializeAsString()}};
  for (const auto& [op, request] : steps) {
    const std::string command = kv::EncodeCommandFor(kv::Actor::Node(), kv::CommandKind::kAuth,
                                                     kv::EncodeAuthRequest(op, request));
    ASSIGN_OR_RETURN(const std::string bytes, keyspace.Propose(fiber, command, deadline));
    ASSIGN_OR_RETURN(const kv::Outcome outcome, kv::DecodeOutcome(bytes));
    if (!outcome.ok() && outcome.body != kv::kUserExists.text)
      return absl::InternalError(std::string(outcome.body));
  }
  ASSIGN_OR_RETURN(const kv::AuthFacts facts, ReadAuthFacts(fiber, keyspace));
  return facts.revision;
}

}  // namespace lockstep::system
