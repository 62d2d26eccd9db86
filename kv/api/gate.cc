#include "kv/api/gate.h"

#include <algorithm>
#include <initializer_list>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/api/audit_log.h"
#include "kv/state/auth_refusals.h"
#include "kv/state/auth_requests.h"

namespace lockstep::kv {

namespace {

void RefuseWrites(edge::GrpcRegistry& registry) {
  constexpr std::string_view kReading[] = {
      "/etcdserverpb.KV/Range",           "/etcdserverpb.KV/RangeStream",
      "/etcdserverpb.Watch/Watch",        "/etcdserverpb.Cluster/MemberList",
      "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Snapshot",
      "/etcdserverpb.Auth/Authenticate",  "/grpc.health.v1.Health/Check",
      "/grpc.health.v1.Health/Watch"};
  for (const auto& [name, method] : registry.methods()) {
    if (std::ranges::count(kReading, name) != 0) continue;
    registry.AddGuard(name, [](Fiber&, const edge::GrpcRequest&) {
      return edge::GrpcStatus(
          edge::GrpcCode::kPermissionDenied,
          "the system keyspace can only be read: change it with lockstep admin");
    });
  }
}

}  // namespace

bool NeedsLeader(const Call& call) {
  const auto needs_leader = call.request.metadata.Find("hasleader");
  return needs_leader.has_value() && *needs_leader == "true";
}

void Gate::Register(edge::GrpcRegistry& registry, const std::shared_ptr<const void>& owner) {
  GuardGroup(registry, owner);
  for (const auto& [name, method] : methods_) {
    registry.AddUnary(name,
                      [this, owner, need = NeedOf(name), &name = name, &method = method](
                          Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
                        const Call call{fiber, request, response};
                        return Noted(call, name, [&] {
                          edge::GrpcStatus passed = Pass(call, need);
                          return passed.ok() ? method(call) : passed;
                        });
                      });
  }
  for (const auto& [name, method] : streaming_) {
    registry.AddStreaming(
        name, [this, owner, need = NeedOf(name), &name = name, &method = method](
                  Fiber& fiber, const edge::GrpcRequest& request, edge::GrpcServerStream& stream) {
          const Call call{fiber, request, nullptr};
          return Noted(call, name, [&] {
            edge::GrpcStatus passed = Pass(call, need);
            return passed.ok() ? method(call, stream) : passed;
          });
        });
  }
  if (is_read_only_) RefuseWrites(registry);
}

void Gate::GuardGroup(edge::GrpcRegistry& registry, const std::shared_ptr<const void>& owner) {
  // A command as bytes names its own user, so only root may send one.
  for (const char* const method : {"/lockstep.Group/Propose", "/lockstep.Group/Query",
                                   "/lockstep.Group/Agree", "/lockstep.Group/ChangeMembers"}) {
    registry.AddGuard(
        method, [this, owner, method](Fiber& fiber, const edge::GrpcRequest& request) {
          const Call call{fiber, request, nullptr};
          // (A read of an old state is as old as the rights to it.)
          const auto consistency = request.metadata.Find("consistency");
          const bool may_be_old = consistency == "serializable" && absl::EndsWith(method, "/Query");
          return Noted(call, method,
                       [&] { return Admit(call, may_be_old ? Need::kRoot : Need::kRootNow); });
        });
  }
  registry.AddGuard("/lockstep.admin.",
                    [this, owner](Fiber& fiber, const edge::GrpcRequest& request) {
                      const Call call{fiber, request, nullptr};
                      const std::string_view method(request.method.data(), request.method.size());
                      // The status is wanted most when there is no leader to catch up with.
                      if (method.ends_with("/Status")) return Admit(call, Need::kRoot);
                      return Noted(call, method, [&] { return Admit(call, Need::kRootNow); });
                    });
  // Roles know nothing of the partitioned keyspace, so it is root's alone.
  registry.AddGuard("/lockstep.ranges.",
                    [this, owner](Fiber& fiber, const edge::GrpcRequest& request) {
                      return Admit({fiber, request, nullptr}, Need::kRoot);
                    });
}

Gate::Need Gate::NeedOf(std::string_view method) {
  const auto is_one_of = [&](std::initializer_list<std::string_view> methods) {
    return std::find(methods.begin(), methods.end(), method) != methods.end();
  };
  // Those of etcd's releases since the spring of 2026, which closed what was open.
  if (is_one_of({"/etcdserverpb.Cluster/MemberAdd", "/etcdserverpb.Cluster/MemberPromote",
                 "/etcdserverpb.Cluster/MemberRemove", "/etcdserverpb.Cluster/MemberUpdate"})) {
    return Need::kRootNow;
  }
  if (is_one_of({"/etcdserverpb.Maintenance/Defragment", "/etcdserverpb.Maintenance/Downgrade",
                 "/etcdserverpb.Maintenance/Hash", "/etcdserverpb.Maintenance/HashKV",
                 "/etcdserverpb.Maintenance/MoveLeader", "/etcdserverpb.Maintenance/Snapshot",
                 // Before a password is hashed.
                 "/etcdserverpb.Auth/UserAdd", "/etcdserverpb.Auth/UserChangePassword"})) {
    return Need::kRoot;
  }
  if (is_one_of({"/etcdserverpb.Cluster/MemberList", "/etcdserverpb.Lease/LeaseKeepAlive",
                 "/etcdserverpb.Lease/LeaseLeases", "/etcdserverpb.Lease/LeaseTimeToLive",
                 "/etcdserverpb.Maintenance/Alarm", "/etcdserverpb.Maintenance/Status"})) {
    return Need::kUser;
  }
  return Need::kNothing;
}

edge::GrpcStatus Gate::Pass(const Call& call, Need need) {
  if (NeedsLeader(call) && !HasLeader(call.fiber)) return ToGrpcStatus(kNoLeader);
  if (rates_.is_on()) {
    if (edge::GrpcStatus counted = Count(call); !counted.ok()) return counted;
  }
  return need == Need::kNothing ? edge::GrpcStatus() : Admit(call, need);
}

edge::GrpcStatus Gate::Admit(const Call& call, Need need) {
  if (need == Need::kRootNow) {
    edge::GrpcStatus caught_up = caller_.CatchUp(call.fiber, caller_.Deadline(call));
    if (!caught_up.ok()) return caught_up;
  }
  const bool needs_root = need != Need::kUser;
  const AuthOp question = needs_root ? AuthOp::kIsRoot : AuthOp::kIsUser;
  const Reply reply = caller_.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(question, ""),
                                    Caller::LocalDeadline(call.fiber));
  // A member whose state is lost knows no users, and has to say what ails it.
  const bool is_refused = reply.Is(kUserEmpty) || reply.Is(kInvalidAuthToken) ||
                          reply.Is(kPermissionDenied) || needs_root;
  return reply.ok() || !is_refused ? edge::GrpcStatus() : reply.status();
}

edge::GrpcStatus Gate::Count(const Call& call) {
  Identity identity;
  const MonoTime deadline = Caller::LocalDeadline(call.fiber);
  // (Whoever is no user is refused when the call is judged.)
  const edge::GrpcStatus known =
      caller_.identities().Recognize(call.fiber, call.request, deadline, &identity);
  if (!known.ok() || !identity.is_known() || rates_.Take(identity.user, call.fiber.now())) {
    return {};
  }
  return {edge::GrpcCode::kResourceExhausted,
          absl::StrCat(std::string(kTooManyRequests.text),
                       ": this user may make no more (--user-rate-limit)")};
}

edge::GrpcStatus Gate::Noted(const Call& call, std::string_view method,
                             absl::FunctionRef<edge::GrpcStatus()> serve) {
  return audit_ == nullptr ? serve() : audit_->Serve(call, method, serve);
}

bool Gate::HasLeader(Fiber& fiber) {
  const auto status = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  return status.ok() && status->leader != NodeId(0);
}

}  // namespace lockstep::kv
