#include "docs-memory/hub/hub_gate.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/token_list.h"
#include "framework/access/gate.h"
#include "framework/access/web_policy.h"
#include "framework/edge/host_names.h"
#include "framework/runtime/timeline.h"

namespace lockstep::docs {
namespace {

using access::MethodPolicy;

// Of one host in a second. Further ones are answered a second late.
constexpr int64_t kPromptAuthFailures = 50;

MethodPolicy PolicyOfRoute(const edge::HttpRequest& request) {
  const std::string_view path = request.path();
  MethodPolicy policy{MethodPolicy::Need::kPermission, MethodPolicy::kSized};
  if (request.method == "POST" ? !IsRepeatableRead(request) : path == "/v1/backup")
    policy.traits |= MethodPolicy::kAudited;
  // A sync starts over after a refusal, so its pull would always use up a low rate first.
  if (path == "/v1/catalog") policy.traits |= MethodPolicy::kOwnRate;
  return policy;
}

// For the audit log.
edge::GrpcStatus StatusOfResponse(const edge::HttpResponse& response) {
  if (const int http = response.status; http >= 400) {
    return {
        http == 401 || http == 403 ? edge::GrpcCodeOfHttpStatus(http) : edge::GrpcCode::kUnknown,
        absl::StrCat("HTTP ", http)};
  }
  const auto code = response.headers.Find("grpc-status");
  if (!code || code == "0") return {};
  return {edge::ParseGrpcCode(std::string(*code)), response.body};
}

class HubGate final : public access::Gate, public edge::HttpHandler {
 public:
  HubGate(Group group, runtime::Environment& environment, const HubServiceOptions& options,
          HubService& service, edge::HttpHandler& next)
      : Gate(environment, options.limits),
        group_(std::move(group)),
        options_(options),
        service_(service),
        next_(next) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (!access::AllowsHost(options_.limits.hosts, request))
      return Refuse({421, access::kUnknownHost});
    const std::string token = TokenOfHeaderOrQuery(request).value_or("");
    MethodPolicy policy = PolicyOfRoute(request);
    if (has_rate_limit() && options_.IsAdmin(token)) policy.traits |= MethodPolicy::kUncounted;
    std::optional<edge::HttpResponse> response;
    const edge::GrpcStatus status = Serve(fiber, request, token, policy, [&] {
      return StatusOfResponse(response.emplace(next_.Handle(fiber, request)));
    });
    if (!response) return RefuseForLimit(request, status);
    if (response->status == 401 &&
        !auth_failures_.Take(std::string(edge::WithoutPort(request.peer)), fiber.now())) {
      // Otherwise anybody could make the node look slow, or failing by hanging up.
      const runtime::StageTimer penalty(fiber, runtime::Stage::kWait);
      fiber.SleepFor(Seconds(1));
    }
    return *std::move(response);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return next_.Refuse(refusal);
  }

 private:
  std::string UserOf(Fiber& fiber, const access::Credentials& credentials,
                     const std::string&) override {
    const std::string token(credentials.token);
    if (token.empty()) return "";
    if (options_.IsAdmin(token)) return "administrator";
    const HubCall call = service_.Identify(fiber, token).Call("claims");
    const auto claims = DecodeReply(
        group_.QueryLocally(fiber, Encode(call), fiber.now() + options_.read_timeout).value_or(""));
    if (!claims.ok() || claims->status != 200) return "";
    std::string user = absl::StrCat(TenantIn(*claims), "/", TokenIdOf(call.token_hash));
    runtime::NoteUser(fiber, user);
    return user;
  }

  edge::HttpResponse RefuseForLimit(const edge::HttpRequest& request,
                                    const edge::GrpcStatus& status) {
    if (status.code != edge::GrpcCode::kResourceExhausted) return Refuse({413, status.message});
    edge::HttpResponse response = Refuse({429, status.message});
    if (!WantsEvents(request)) return response;
    response = RefuseListener(Fail(429, "E_RATE", status.message, true));
    access::AddCorsHeaders(options_.limits.origins, {}, request, response);
    return response;
  }

  const Group group_;
  const HubServiceOptions& options_;
  HubService& service_;
  edge::HttpHandler& next_;
  access::UserRates auth_failures_{kPromptAuthFailures};
};

}  // namespace

std::unique_ptr<edge::HttpHandler> MakeHubGate(Group group, runtime::Environment& environment,
                                               const HubServiceOptions& options,
                                               HubService& service, edge::HttpHandler& next) {
  return std::make_unique<HubGate>(std::move(group), environment, options, service, next);
}

}  // namespace lockstep::docs
