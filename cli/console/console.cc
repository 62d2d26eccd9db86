#include "cli/console/console.h"

#include <memory>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/console/assets.h"
#include "cli/console/cluster_api.h"
#include "cli/console/origin.h"
#include "cli/console/sessions.h"
#include "cli/console/store_api.h"
#include "framework/access/credentials.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/edge/http/http_server.h"
#include "framework/gateway/answers.h"
#include "framework/runtime/offload.h"
#include "server/admin/admin.pb.h"
#include "server/tls_files.h"

namespace lockstep::console {
namespace {

using Answer = absl::StatusOr<edge::HttpResponse>;

constexpr std::string_view kApiPrefix = "/api";
constexpr std::string_view kStorePrefix = "/store/";
constexpr size_t kLoginBytesMax = 4096;

struct Asset final {
  std::string_view path;
  std::string_view type;
  std::string_view (*bytes)();
};
constexpr Asset kAssets[] = {
    {"/", "text/html; charset=utf-8", PageHtml},
    {"/main.js", "text/javascript; charset=utf-8", PageScript},
    {"/main.css", "text/css; charset=utf-8", PageStyle},
    {"/icon.svg", "image/svg+xml", PageIcon},
};

Answer ServeAsset(const edge::HttpRequest& request) {
  for (const Asset& asset : kAssets) {
    if (request.method != "GET" || request.path() != asset.path) continue;
    edge::HttpResponse response;
    response.headers.Add("Content-Type", asset.type);
    response.body = asset.bytes();
    return response;
  }
  return absl::NotFoundError("no such page: the console is at /");
}

Answer TokenAnswer(const absl::StatusOr<std::string>& token) {
  RETURN_IF_ERROR(token.status());
  return gateway::JsonAnswer(200, absl::StrCat(R"({"token":")", *token, "\"}"));
}

class Router final : public edge::HttpHandler {
 public:
  Router(const Options& options, Sessions& sessions, runtime::Offload& offload)
      : options_(options), sessions_(sessions), offload_(offload), api_(options) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    Answer answer = Route(fiber, request);
    if (!answer.ok()) answer = gateway::ErrorAnswer(edge::GrpcStatus::Of(answer.status()));
    return WithSecurityHeaders(*std::move(answer));
  }

  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    auto response = gateway::ErrorAnswer({edge::GrpcCode::kInvalidArgument, refusal.reason});
    response.status = refusal.status;
    return WithSecurityHeaders(std::move(response));
  }

 private:
  Answer Route(Fiber& fiber, const edge::HttpRequest& request) {
    RETURN_IF_ERROR(CheckOrigin(request));
    if (request.method != "POST" || !request.path().starts_with(kApiPrefix))
      return ServeAsset(request);
    const std::string_view name = request.path().substr(kApiPrefix.size());
    // A cookie would also go to the host's other ports, which other users may own.
    const std::string_view token = access::BearerToken(request);
    if (name == "/link") return TokenAnswer(sessions_.LogInWithLink(fiber, token));
    if (name == "/login") return LogIn(fiber, request.body);
    const std::shared_ptr<Session> session = sessions_.Find(token, fiber.now());
    if (session == nullptr) return absl::UnauthenticatedError("your session has expired");
    if (name == "/logout") session->expires = fiber.now();
    if (name == "/logout" || name == "/session") return Describe(*session);
    if (name.starts_with(kStorePrefix)) {
      return CallStore(fiber, *session, name.substr(kStorePrefix.size()), request.body);
    }
    return CallCluster(fiber, session, name, request);
  }

  Answer LogIn(Fiber& fiber, const std::string& body) {
    if (body.size() > kLoginBytesMax) return absl::InvalidArgumentError("the login is too long");
    ASSIGN_OR_RETURN(const auto bytes, api_.Parse("lockstep.adminpb.AuthenticateRequest", body));
    adminpb::AuthenticateRequest login;
    if (!login.ParseFromString(bytes)) return absl::InvalidArgumentError("the login is not UTF-8");
    return TokenAnswer(sessions_.LogInWithPassword(fiber, login.name(), login.password()));
  }

  // A store has no users: only its files' permissions protect it.
  bool HasStore(const Session& session) const {
    return options_.store != nullptr && session.is_owner;
  }

  edge::HttpResponse Describe(const Session& session) const {
    const auto flag = [](bool value) { return value ? "true" : "false"; };
    return gateway::JsonAnswer(
        200, absl::StrCat(R"({"user":)", JsonString(session.user), R"(,"cluster":)",
                          flag(options_.has_cluster), R"(,"store":)", flag(HasStore(session)),
                          R"(,"read_only":)", flag(options_.is_read_only), "}"));
  }

  Answer CallStore(Fiber& fiber, const Session& session, std::string_view name,
                   const std::string& body) {
    if (!HasStore(session)) {
      return absl::PermissionDeniedError("only the link of lockstep ui --store DIR opens a store");
    }
    absl::StatusOr<std::string> json;
    offload_.Run(fiber, runtime::Lane::kGeneral,
                 [&] { json = CallStoreBlocking(options_, name, body); });
    RETURN_IF_ERROR(json.status());
    return gateway::JsonAnswer(200, *std::move(json));
  }

  Answer CallCluster(Fiber& fiber, const std::shared_ptr<Session>& session, std::string_view name,
                     const edge::HttpRequest& request) {
    ASSIGN_OR_RETURN(const auto keyspace, request.Parameter("keyspace"));
    ASSIGN_OR_RETURN(Cluster* const cluster, session->Keyspace(fiber, keyspace.value_or("")));
    Answer answer = api_.Call(fiber, session, *cluster, name, request);
    if (keyspace.value_or("").empty() || !absl::IsUnauthenticated(answer.status())) return answer;
    return absl::PermissionDeniedError(
        "this keyspace has other users or passwords: start lockstep ui with its --endpoints");
  }

  const Options& options_;
  Sessions& sessions_;
  runtime::Offload& offload_;
  const ClusterApi api_;
};

// Null unless the console is shared.
absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenTls(Fiber& fiber,
                                                          const edge::TlsDevices& devices,
                                                          const Options& options) {
  if (!options.is_shared()) return nullptr;
  edge::TlsOptions tls;
  tls.policy.protocols = {"http/1.1"};
  tls.load = [&options](Fiber&) {
    return server::ReadCredentialsBlocking(options.certificate_file, options.key_file, "");
  };
  return edge::TlsNetwork::Open(fiber, devices, std::move(tls));
}

}  // namespace

absl::Status CheckOptions(const Options& options) {
  if (PageScript().empty()) {
    return absl::UnimplementedError(
        "this program was built without the console: install Node 26 or later and npm, run "
        "cmake -DLOCKSTEP_CONSOLE=ON BUILD_DIRECTORY, and build again");
  }
  if (!options.is_shared() && !edge::IsLoopback(options.listen)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--listen '", options.listen,
        "' is not a loopback HOST:PORT; other addresses need --cert-file and --key-file"));
  }
  return absl::OkStatus();
}

absl::Status Serve(Fiber& fiber, server::CommandLoop& loop, const Options& options,
                   absl::FunctionRef<void(const std::string& url)> on_ready) {
  const edge::TlsDevices devices = loop.devices();
  ASSIGN_OR_RETURN(const auto tls, OpenTls(fiber, devices, options));
  const auto listener = (tls ? *tls : devices.network).Listen(options.listen);
  if (!listener.ok()) {
    return {listener.status().code(),
            absl::StrCat(listener.status().message(), "; choose another --listen")};
  }
  Sessions sessions(loop, options);
  Router router(options, sessions, loop.offload());
  edge::HttpServer http(devices.scheduler, devices.trace, router);
  fiber::Scope scope(devices.scheduler);
  scope.Spawn("console.accept", [&](Fiber& own) { http.Serve(own, **listener); });
  if (tls) scope.Spawn("console.tls", [&](Fiber& own) { tls->Run(own); });
  const std::string& address = (*listener)->address();
  on_ready(tls ? absl::StrCat("https://", address, "/")
               : absl::StrCat("http://", address, "/#token=", sessions.link_token()));
  while (!loop.interrupted().Wait(fiber, fiber.now() + Seconds(60)))
    sessions.DropExpired(fiber.now());
  http.Shutdown(fiber, fiber.now() + Seconds(2));
  return absl::OkStatus();
}

}  // namespace lockstep::console
