#include "kv/api/gate.h"

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/node/safety/giving_way.h"
#include "framework/runtime/timeline.h"
#include "kv/api/members.h"
#include "kv/api/quota/space.h"
#include "kv/api/request_size.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/auth/auth_refusals.h"
#include "kv/state/auth/auth_requests.h"

namespace lockstep::kv {

namespace {

// A larger request is parsed only for a user.
constexpr size_t kAnonymousBytesMax = size_t{16} * 1024;
// What a row takes besides the request's bytes; as for a put.
constexpr size_t kChargedRowBytes = 256;

constexpr Refusal kReadOnly{GrpcCode::kPermissionDenied,
                            "the system keyspace can only be read: change it with lockstep admin"};

MethodPolicy::Need NeedOf(const edge::GrpcRequest& request, MethodPolicy policy) {
  using enum MethodPolicy::Need;
  if (policy.need == kPermission && request.message.size() > kAnonymousBytesMax) return kUser;
  // A read of an old state is as old as the permission for it.
  const bool may_be_old = policy.need == kRootNow && request.method == "/lockstep.Group/Query" &&
                          request.metadata.Find("consistency") == "serializable";
  return may_be_old ? kRoot : policy.need;
}

// Programs such as Patroni and `etcdctl --cluster` look for members before they log in.
// Lockstep's own tools would rather be asked for a login than get a partial answer.
bool IsDiscovery(const edge::GrpcRequest& request) {
  return request.method == "/etcdserverpb.Cluster/MemberList" &&
         request.message.size() <= kAnonymousBytesMax &&
         request.metadata.Find("lockstep-login") != "required";
}

// The framework's Status names a diverged key. Any user may call it, and so may anybody at a member
// that has not been able to read its users since its start.
edge::GrpcStatus HideDivergedKey(Caller& caller, const Call& call) {
  etcdserverpb::StatusResponse status;  // keeps the framework's own fields as unknown ones
  if (!status.ParseFromString(*call.response) || status.errors().empty()) return {};
  const MonoTime deadline = Caller::LocalDeadline(call.fiber);
  const auto node = caller.group().Status(call.fiber, deadline);
  if (!node.ok()) return ToGrpcStatus(node.status());
  if (!node->divergence || node->divergence->is_conflict) return {};
  const Reply is_root =
      caller.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(AuthOp::kIsRoot, ""), deadline);
  if (is_root.ok()) return {};
  for (std::string& error : *status.mutable_errors()) {
    // The message may have changed since the response was made.
    if (error != node->divergence->message && !absl::StrContains(error, " diverged at ")) continue;
    error = absl::StrCat("replicas have diverged at index ", node->divergence->index.value(),
                         "; run lockstep doctor");
  }
  *call.response = status.SerializeAsString();
  return {};
}

}  // namespace

bool NeedsLeader(const Call& call) {
  const auto needs_leader = call.request.metadata.Find("hasleader");
  return needs_leader.has_value() && *needs_leader == "true";
}

Gate::Gate(Caller& caller, const ServiceOptions& options, Space* space)
    : access::Gate(
          caller.environment(),
          {.request_bytes = static_cast<int64_t>(options.request_bytes_max),
           .user_rate = options.user_rate_max,
           .audit_log = options.has_audit_log},
          options.keyspace.empty() ? access::kAuditLogFile : "audit-" + options.keyspace + ".log"),
      caller_(caller),
      space_(space),
      is_read_only_(options.is_read_only),
      fields_max_(RequestFieldsMax(options.txn_ops_max)) {}

void Gate::GuardOthers(edge::GrpcRegistry& registry) {
  if (const char* const status = "/lockstep.Group/Status"; registry.Find(status) != nullptr) {
    const auto hide = [this](Fiber& fiber, const edge::GrpcRequest& request, std::string* response,
                             const edge::UnaryHandler& next) {
      const edge::GrpcStatus answered = next(fiber, request, response);
      return answered.ok() ? HideDivergedKey(caller_, {fiber, request, response}) : answered;
    };
    registry.Intercept(status, hide, nullptr);
  }
  for (const auto& [name, method] : registry.methods()) {
    const auto is_it = [&other = name](const auto& own) { return own.first == other; };
    if (std::ranges::any_of(methods_, is_it) || std::ranges::any_of(streaming_, is_it)) continue;
    if (const auto policy = PolicyOf(name)) Guard(registry, name, *policy);
  }
}

void Gate::Register(edge::GrpcRegistry& registry) {
  const MethodPolicy unlisted{Need::kPermission};
  for (const auto& [name, method] : methods_) {
    registry.AddUnary(name, [&method = method](Fiber& fiber, const edge::GrpcRequest& request,
                                               std::string* response) {
      return method({fiber, request, response});
    });
    Guard(registry, name, PolicyOf(name).value_or(unlisted));
  }
  for (const auto& [name, method] : streaming_) {
    registry.AddStreaming(name, [&method = method](Fiber& fiber, const edge::GrpcRequest& request,
                                                   edge::GrpcServerStream& stream) {
      return method({fiber, request, nullptr}, stream);
    });
    Guard(registry, name, PolicyOf(name).value_or(unlisted));
  }
}

edge::GrpcStatus Gate::PreviewJson(Fiber& fiber, const edge::GrpcRequest& request) {
  // A small body is converted first, because etcd reports its mistakes to anybody.
  if (request.message.size() <= 4 * kAnonymousBytesMax) return {};
  MethodPolicy policy =
      PolicyOf(std::string(request.method)).value_or(MethodPolicy{Need::kPermission});
  // etcd's limits count the bytes of the converted message.
  policy.traits &= ~unsigned{MethodPolicy::kSized | MethodPolicy::kCharged};
  policy.traits |= MethodPolicy::kRawBytes;
  return Preview(fiber, request, policy);
}

bool Gate::HasTooManyFields(std::string_view message, MethodPolicy policy) const {
  return !policy.Has(MethodPolicy::kRawBytes) &&
         HasMoreFieldsThan(fields_max_, message, policy.Has(MethodPolicy::kNestsTxns));
}

edge::GrpcStatus Gate::Screen(const Call& call, MethodPolicy policy) {
  if (HasTooManyFields(call.message(), policy))
    return ToGrpcStatus(policy.Has(MethodPolicy::kNestsTxns) ? kTooManyOps : kRequestTooLarge);
  if (is_read_only_ && !policy.Has(MethodPolicy::kInReadOnly)) return ToGrpcStatus(kReadOnly);
  if (NeedsLeader(call) && !HasLeader(call.fiber)) return ToGrpcStatus(kNoLeader);
  return {};
}

edge::GrpcStatus Gate::Authorize(const Call& call, MethodPolicy policy) {
  const Need need = NeedOf(call.request, policy);
  if (need != Need::kNobody && need != Need::kPermission) {
    if (edge::GrpcStatus admitted = Admit(call, need); !admitted.ok()) return admitted;
  }
  if (space_ == nullptr || !policy.Has(MethodPolicy::kCharged)) return {};
  return space_->Admit(call, kChargedRowBytes + call.message().size());
}

bool Gate::PassesLocally(const Call& call, MethodPolicy policy) const {
  if (is_read_only_ && !policy.Has(MethodPolicy::kInReadOnly)) return false;
  if (has_rate_limit() || policy.Has(MethodPolicy::kSized) || policy.Has(MethodPolicy::kCharged))
    return false;
  return NeedOf(call.request, policy) == Need::kPermission &&
         !HasTooManyFields(call.message(), policy);
}

edge::GrpcStatus Gate::Admit(const Call& call, Need need) {
  if (need == Need::kRootNow) {
    const absl::Status caught_up =
        replica::CatchUpWithOwnSide(call.fiber, caller_.group(), caller_.Deadline(call));
    if (!caught_up.ok()) return ToGrpcStatus(caught_up);
  }
  const bool needs_root = need != Need::kUser;
  const AuthOp question = needs_root ? AuthOp::kIsRoot : AuthOp::kIsUser;
  const Reply reply = caller_.Query(call, CommandKind::kAuthFacts, EncodeAuthRequest(question, ""),
                                    Caller::LocalDeadline(call.fiber));
  if (reply.Is(kUserEmpty) && IsDiscovery(call.request)) return {};
  // A member whose state is lost knows no users, and has to say what ails it. Nothing after
  // this check protects the list of members.
  const bool is_refused = reply.Is(kUserEmpty) || reply.Is(kInvalidAuthToken) ||
                          reply.Is(kPermissionDenied) || needs_root ||
                          absl::EndsWith(call.request.method, "/MemberList");
  return reply.ok() || !is_refused ? edge::GrpcStatus() : reply.status();
}

std::string Gate::UserOf(Fiber& fiber, const Credentials& credentials, const std::string&) {
  Identities& identities = caller_.identities();
  // A call that is refused early has not told this member that authentication is enabled.
  if (!credentials.token.empty() && !identities.facts().is_on) identities.Refresh(fiber);
  Identity identity;
  identities.Recognize(fiber, credentials, Caller::LocalDeadline(fiber), &identity);
  runtime::NoteUser(fiber, identity.user);
  return identity.user;
}

void Gate::NoteUserOf(const Call& call) {
  const Credentials shown = EtcdCredentials(call.request);
  if (!shown.token.empty() || !shown.client_name.empty())
    UserOf(call.fiber, shown, call.request.peer);
}

bool Gate::IsOperator(const Call& call) { return Admit(call, Need::kRoot).ok(); }

edge::GrpcStatus Gate::TooManyRequests() const {
  return {edge::GrpcCode::kResourceExhausted,
          absl::StrCat(std::string(kTooManyRequests.text),
                       ": this user may make no more (--user-rate-limit)")};
}

std::string Gate::Summarize(std::string_view method, std::string_view message) {
  if (HasTooManyFields(message, PolicyOf(method).value_or(MethodPolicy()))) return "";
  if (!summary_) summary_.emplace();
  return summary_->Of(method, message, access::kAuditedRequestBytesMax);
}

// The framework's methods answer OK, and have the refusal in their response.
edge::GrpcStatus Gate::RefusalIn(const Call& call) const {
  if (absl::StartsWith(call.request.method, "/lockstep.Group/Propose"))
    return Reply(*call.response).status();
  if (call.request.method != "/lockstep.Group/ChangeMembers") return {};
  const auto refusal = replica::DecodeRefusal(*call.response);
  const Verdict verdict = refusal ? VerdictOf(*refusal) : nullptr;
  return verdict == nullptr ? edge::GrpcStatus() : ToGrpcStatus(*verdict);
}

bool Gate::LacksPermission(const edge::GrpcStatus& status) const {
  return access::Gate::LacksPermission(status) || status.message == kUserEmpty.text;
}

bool Gate::HasLeader(Fiber& fiber) {
  const auto status = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  return status.ok() && status->leader != NodeId(0) && !replica::GivesWay(fiber, caller_.group());
}

}  // namespace lockstep::kv
