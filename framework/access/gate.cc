#include "framework/access/gate.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace lockstep::access {
namespace {

// A stream whose first message the gate has read.
class PeekedStream final : public edge::GrpcServerStream {
 public:
  PeekedStream(Fiber& fiber, edge::GrpcServerStream& stream)
      : stream_(stream), has_first_(stream.Read(fiber, &first_)) {}

  const std::string& first() const { return first_; }

  bool Read(Fiber& fiber, std::string* message) override {
    if (!std::exchange(has_first_, false)) return stream_.Read(fiber, message);
    *message = first_;
    return true;
  }
  void Write(Fiber& fiber, absl::string_view message) override { stream_.Write(fiber, message); }
  size_t queued_bytes() const override { return stream_.queued_bytes(); }
  void KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) override {
    stream_.KeepOpen(std::move(keeper));
  }

 private:
  edge::GrpcServerStream& stream_;
  std::string first_;
  bool has_first_;
};

// The gate makes no response.
class NoRoom final : public edge::ResponseRoom {
 public:
  bool Reserve(Fiber&, size_t) override { return false; }
  edge::GrpcStatus Busy() const override { return {edge::GrpcCode::kInternal, "no room"}; }
};

}  // namespace

Gate::Gate(runtime::Environment& environment, const ClientLimits& limits,
           const std::string& audit_file)
    : request_bytes_max_(limits.request_bytes > 0 ? static_cast<size_t>(limits.request_bytes)
                                                  : SIZE_MAX),
      rates_(limits.user_rate),
      audit_(limits.audit_log ? std::make_unique<AuditLog>(environment, audit_file) : nullptr) {}

void Gate::Guard(edge::GrpcRegistry& registry, const std::string& method, MethodPolicy policy) {
  if (registry.Find(method)->takes_one_message) policy.traits |= MethodPolicy::kOneRequest;
  const auto unary = [this, policy](Fiber& fiber, const edge::GrpcRequest& request,
                                    std::string* response, const edge::UnaryHandler& next) {
    return Run({fiber, request, response}, policy, [&] { return next(fiber, request, response); });
  };
  const auto streaming = [this, policy](Fiber& fiber, const edge::GrpcRequest& request,
                                        edge::GrpcServerStream& stream,
                                        const edge::StreamHandler& next) {
    if (!policy.Has(MethodPolicy::kOneRequest)) {
      return Run({fiber, request, nullptr}, policy, [&] { return next(fiber, request, stream); });
    }
    // The request comes first: a client could hold it back until it has lost its permission.
    PeekedStream peeked(fiber, stream);
    edge::GrpcRequest whole = request;
    whole.message = peeked.first();
    return Run({fiber, whole, nullptr}, policy, [&] { return next(fiber, request, peeked); });
  };
  registry.Intercept(method, unary, streaming);
}

edge::GrpcStatus Gate::Serve(Fiber& fiber, const edge::HttpRequest& request, std::string_view token,
                             MethodPolicy policy, absl::FunctionRef<edge::GrpcStatus()> serve) {
  edge::Metadata metadata;
  if (has_rate_limit() || has_audit_log())
    metadata.Add("authorization", "Bearer " + std::string(token));
  NoRoom room;
  const std::string path(request.path());
  const edge::GrpcRequest call{path, request.body, metadata, kNoDeadline, request.peer, room};
  return Run({fiber, call, nullptr}, policy, serve);
}

edge::GrpcStatus Gate::Preview(Fiber& fiber, const edge::GrpcRequest& request,
                               MethodPolicy policy) {
  edge::GrpcStatus passed = Pass({fiber, request, nullptr}, policy, /*counts=*/false);
  if (passed.ok() || audit_ == nullptr) return passed;
  edge::GrpcRequest unread = request;
  unread.message = {};
  return Audit({fiber, unread, nullptr}, policy, [&] { return passed; });
}

edge::GrpcStatus Gate::Run(const Call& call, MethodPolicy policy,
                           absl::FunctionRef<edge::GrpcStatus()> serve) {
  const auto guarded = [&] {
    edge::GrpcStatus passed = Pass(call, policy, /*counts=*/true);
    return passed.ok() ? serve() : passed;
  };
  return audit_ == nullptr ? guarded() : Audit(call, policy, guarded);
}

edge::GrpcStatus Gate::Pass(const Call& call, MethodPolicy policy, bool counts) {
  if (edge::GrpcStatus screened = Screen(call, policy); !screened.ok()) return screened;
  if (rates_.is_on() && !IsWithinRate(call, policy, counts)) return TooManyRequests();
  const size_t bytes = call.request.message.size();
  if (policy.Has(MethodPolicy::kSized) && bytes > request_bytes_max_) return TooLarge(bytes);
  return Authorize(call, policy);
}

bool Gate::IsWithinRate(const Call& call, MethodPolicy policy, bool counts) {
  if (policy.Has(MethodPolicy::kUncounted)) return true;
  std::string user = UserOf(call.fiber, CredentialsOf(call.request), call.request.peer);
  if (user.empty()) return true;
  if (policy.Has(MethodPolicy::kOwnRate)) absl::StrAppend(&user, call.request.method);
  const MonoTime now = call.fiber.now();
  if (counts ? rates_.Take(user, now) : rates_.Allows(user, now)) return true;
  return policy.Has(MethodPolicy::kDiagnosis) && IsOperator(call);
}

edge::GrpcStatus Gate::Audit(const Call& call, MethodPolicy policy,
                             absl::FunctionRef<edge::GrpcStatus()> serve) {
  const bool is_always_noted = policy.Has(MethodPolicy::kAudited);
  edge::GrpcStatus status{edge::GrpcCode::kCancelled, "the client gave up; it may have been done"};
  if (!is_always_noted) {
    status = serve();
    if (!LacksPermission(status)) return status;
  }
  const edge::GrpcRequest& request = call.request;
  AuditLog::Asked asked =
      Describe(call.method(), call.message(), request.peer, CredentialsOf(request));
  audit_->Note(call.fiber, std::move(asked), request.deadline, status,
               [&](AuditLog::Outcome& noted) {
                 if (is_always_noted) status = serve();
                 noted.status = status.ok() ? RefusalIn(call) : status;
                 if (noted.status.ok()) noted.revision = RevisionIn(call);
               });
  return status;
}

void Gate::NoteRefusal(Fiber& fiber, std::string_view method, std::string_view message,
                       const std::string& peer, const Credentials& credentials,
                       const edge::GrpcStatus& status) {
  if (audit_ == nullptr || !LacksPermission(status)) return;
  audit_->Note(fiber, Describe(method, message, peer, credentials), fiber.now(), status,
               [](AuditLog::Outcome&) {});
}

AuditLog::Asked Gate::Describe(std::string_view method, std::string_view message,
                               const std::string& peer, const Credentials& credentials) {
  return {std::string(method), message.empty() ? "" : Summarize(method, message), peer,
          [this, peer, token = std::string(credentials.token),
           name = std::string(credentials.client_name)](Fiber& fiber) {
            return UserOf(fiber, {token, name}, peer);
          }};
}

Credentials Gate::CredentialsOf(const edge::GrpcRequest& request) const {
  return {BearerToken(request.metadata.Find("authorization").value_or("")), request.client_name};
}

edge::GrpcStatus Gate::TooManyRequests() const {
  return {edge::GrpcCode::kResourceExhausted,
          "too many requests of this user (--user-rate-limit): try again in a moment"};
}

edge::GrpcStatus Gate::TooLarge(size_t bytes) const {
  return {edge::GrpcCode::kInvalidArgument,
          absl::StrCat("the request is too large: it has ", bytes,
                       " bytes, and --max-request-bytes is ", request_bytes_max_)};
}

bool Gate::LacksPermission(const edge::GrpcStatus& status) const {
  return status.code == edge::GrpcCode::kPermissionDenied ||
         status.code == edge::GrpcCode::kUnauthenticated;
}

}  // namespace lockstep::access
