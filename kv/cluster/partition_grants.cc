#include "kv/cluster/partition_grants.h"

#include <utility>

#include "framework/base/status_macros.h"
#include "kv/api/errors.h"
#include "kv/cluster/keyspace_auth.h"
#include "kv/partitions/partitions.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"

namespace lockstep::system {
namespace {

class RoleGrants final : public ranges::Grants {
 public:
  explicit RoleGrants(kv::Rights rights) : rights_(std::move(rights)) { rights_.Merge(); }

  bool MayRead(const ranges::Span& span) const override {
    return rights_.MayRead(kGrantPrefix + span.begin, EndOf(span));
  }
  bool MayWrite(const ranges::Span& span) const override {
    return rights_.MayWrite(kGrantPrefix + span.begin, EndOf(span));
  }

 private:
  static std::string EndOf(const ranges::Span& span) {
    std::string end = kGrantPrefix + span.end;
    if (span.end.empty()) ++end.back();
    return end;
  }

  kv::Rights rights_;
};

absl::Status FromGrpc(const edge::GrpcStatus& status) {
  return {static_cast<absl::StatusCode>(status.code), status.message};
}

}  // namespace

kv::Reply PartitionGrants::Ask(Fiber& fiber, const ranges::Login& login, kv::AuthOp op,
                               const std::string& request) {
  return main_.Query(
      fiber,
      kv::EncodeCommandFor(kv::Actor::User(login.user, login.revision), kv::CommandKind::kAuthFacts,
                           kv::EncodeAuthRequest(op, request)),
      kv::Caller::LocalDeadline(fiber));
}

PartitionGrants::Found PartitionGrants::Find(Fiber& fiber, const edge::GrpcRequest& call,
                                             ranges::Login& login) {
  const MonoTime deadline = kv::Caller::LocalDeadline(fiber);
  const kv::Reply is_root =
      login.user.empty() ? main_.Query({fiber, call, nullptr}, kv::CommandKind::kAuthFacts,
                                       kv::EncodeAuthRequest(kv::AuthOp::kIsRoot, ""), deadline)
                         : Ask(fiber, login, kv::AuthOp::kIsRoot, "");
  if (!is_root.ok() && !is_root.Is(kv::kPermissionDenied)) return FromGrpc(is_root.status());
  if (login.user.empty()) {
    kv::Identity identity;
    RETURN_IF_ERROR(FromGrpc(main_.identities().Recognize(fiber, call, deadline, &identity)));
    login = {std::move(identity.user), identity.revision};
  }
  if (is_root.ok()) return std::shared_ptr<const ranges::Grants>();
  // Authentication was disabled a moment ago.
  if (login.user.empty()) return FromGrpc(is_root.status());
  return FindOfUser(fiber, login);
}

// Loading takes several queries, so it counts only if the revision is the same afterwards.
PartitionGrants::Found PartitionGrants::FindOfUser(Fiber& fiber, const ranges::Login& login) {
  constexpr int kLoadsMax = 8;
  for (int loads = 0; loads < kLoadsMax; ++loads) {
    ASSIGN_OR_RETURN(const kv::AuthFacts before, ReadAuthFacts(fiber, main_.group()));
    if (before.revision == revision_ && by_user_.contains(login.user))
      return by_user_.at(login.user);
    Found grants = Load(fiber, login);
    ASSIGN_OR_RETURN(const kv::AuthFacts after, ReadAuthFacts(fiber, main_.group()));
    if (after.revision != before.revision) continue;
    if (std::exchange(revision_, after.revision) != after.revision) by_user_.clear();
    if (grants.ok()) by_user_[login.user] = *grants;
    return grants;
  }
  return ranges::Unavailable("users and roles keep changing: try again");
}

PartitionGrants::Found PartitionGrants::Load(Fiber& fiber, const ranges::Login& login) {
  absl::Status denied = FromGrpc(kv::ToGrpcStatus(kv::kPermissionDenied));
  etcdserverpb::AuthUserGetRequest get_user;
  get_user.set_name(login.user);
  const kv::Reply of_user = Ask(fiber, login, kv::AuthOp::kUserGet, get_user.SerializeAsString());
  if (!of_user.ok()) return of_user.Is(kv::kUserNotFound) ? denied : FromGrpc(of_user.status());
  etcdserverpb::AuthUserGetResponse user;
  CHECK(kv::Parse(of_user.response(), user));
  kv::Rights rights;
  bool has_any = false;
  for (const std::string& name : user.roles()) {
    etcdserverpb::AuthRoleGetRequest get_role;
    get_role.set_role(name);
    const kv::Reply of_role = Ask(fiber, login, kv::AuthOp::kRoleGet, get_role.SerializeAsString());
    if (of_role.Is(kv::kRoleNotFound)) continue;
    if (!of_role.ok()) return FromGrpc(of_role.status());
    etcdserverpb::AuthRoleGetResponse role;
    CHECK(kv::Parse(of_role.response(), role));
    for (const authpb::Permission& one : role.perm()) {
      if (!one.key().starts_with(kGrantPrefix)) continue;
      rights.Add({static_cast<kv::Permission::Type>(one.permtype()), one.key(), one.range_end()});
      has_any = true;
    }
  }
  if (!has_any) return denied;
  return std::shared_ptr<const ranges::Grants>(std::make_shared<RoleGrants>(std::move(rights)));
}

}  // namespace lockstep::system
