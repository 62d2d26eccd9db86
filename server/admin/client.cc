#include "server/admin/client.h"

#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "disk/system_trust.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "server/admin/token_file.h"
#include "server/tls_files.h"

namespace lockstep::server {

absl::StatusOr<Duration> ParseTimeout(const std::string& flag, const std::string& text) {
  absl::Duration duration;
  if (!absl::ParseDuration(text, &duration) && !absl::ParseDuration(text + "s", &duration)) {
    return absl::InvalidArgumentError(
        absl::StrCat(flag, " '", text, "' is not a duration such as 5s or 500ms"));
  }
  if (duration <= absl::ZeroDuration() || duration > absl::Hours(24)) {
    return absl::InvalidArgumentError(absl::StrCat(flag, " '", text, "' is out of range"));
  }
  return absl::ToChronoNanoseconds(duration);
}

namespace {

absl::StatusOr<edge::TlsCredentials> CredentialsOf(const ClientOptions& options) {
  const auto read = [&](const std::string& trusted) {
    return ReadCredentialsBlocking(options.certificate_file, options.key_file, trusted);
  };
  if (options.skips_verification) return read("");
  if (!options.trusted_file.empty()) return read(options.trusted_file);
  auto of_system = read(disk::SystemTrustFile());
  if (options.peer_trusted_file.empty()) return of_system;
  ASSIGN_OR_RETURN(edge::TlsCredentials credentials, read(options.peer_trusted_file));
  if (of_system.ok()) absl::StrAppend(&credentials.trusted, "\n", of_system->trusted);
  return credentials;
}

absl::StatusOr<edge::GrpcChannelOptions> ChannelOptionsOf(const ClientOptions& options) {
  edge::GrpcChannelOptions channel;
  ASSIGN_OR_RETURN(channel.dial_timeout, ParseTimeout("--dial-timeout", options.dial_timeout));
  ASSIGN_OR_RETURN(const Duration idle, ParseTimeout("--keepalive-time", options.keepalive_time));
  // (Servers take more frequent pings for an attack; etcd's client does not send them either.)
  channel.keepalive_interval = std::max(idle, Duration(Seconds(10)));
  ASSIGN_OR_RETURN(channel.keepalive_timeout,
                   ParseTimeout("--keepalive-timeout", options.keepalive_timeout));
  channel.limits.message_bytes_max = options.answer_bytes_max > 0
                                         ? static_cast<size_t>(options.answer_bytes_max)
                                         : std::numeric_limits<int32_t>::max();
  return channel;
}

absl::StatusOr<client::Settings> ConnectionSettingsOf(const ClientOptions& options) {
  client::Settings settings{.verifies_server = !options.skips_verification,
                            .user = options.user,
                            .password = options.password,
                            .names_endpoints = options.names_endpoints};
  ASSIGN_OR_RETURN(settings.channel, ChannelOptionsOf(options));
  if (options.endpoints.empty()) return absl::InvalidArgumentError("--endpoints is empty");
  for (const std::string& endpoint : options.endpoints) {
    const auto target = client::ParseTarget(endpoint, options.has_tls());
    if (!target) {
      return absl::InvalidArgumentError(absl::StrCat("--endpoints '", endpoint,
                                                     "' is neither HOST:PORT nor unix://PATH; "
                                                     "without the flag it is 127.0.0.1:2379"));
    }
    settings.targets.push_back(*target);
  }
  if (std::ranges::any_of(settings.targets, &client::Target::uses_tls)) {
    ASSIGN_OR_RETURN(settings.tls, CredentialsOf(options));
  }
  const size_t colon = options.user.find(':');
  if (options.password.empty() && colon != std::string::npos) {
    settings.user.resize(colon);
    settings.password = options.user.substr(colon + 1);
  }
  // etcd would take it for a user's token.
  if (settings.user.empty() && !options.token.empty())
    settings.metadata.Add("authorization", "Bearer " + options.token);
  // Or a cluster with users would list its members without their peer URLs.
  settings.metadata.Add("lockstep-login", "required");
  return settings;
}

std::string_view FrameworkMethodFor(std::string_view method) {
  if (method == "/etcdserverpb.Maintenance/Status") return replica::kStatusMethod;
  if (method == "/etcdserverpb.Cluster/MemberList") return replica::kMemberListMethod;
  if (method == "/etcdserverpb.Maintenance/MoveLeader") return replica::kMoveLeaderMethod;
  return method;
}

// Falls back from etcd's methods to the framework's, and from gRPC to HTTP/1.1.
class AdminEndpoint final : public client::Endpoint {
 public:
  AdminEndpoint(Client& owner, runtime::Network& network, const client::Target& where)
      : Endpoint(owner.scheduler(), network, where, owner.settings()), owner_(owner) {}

 private:
  edge::GrpcResult Send(Fiber& fiber, std::string_view method, std::string_view request,
                        const edge::GrpcCallOptions& options) override {
    edge::GrpcResult result = SendWithFallbacks(fiber, method, request, options);
    if (result.code == edge::GrpcCode::kUnimplemented && method.ends_with("/Authenticate")) {
      result.message +=
          " (this service has no users: leave out --user, or pass --token-file instead)";
    }
    if (owner_.options().on_call) owner_.options().on_call(target().name, method, result);
    return result;
  }

  edge::GrpcResult SendWithFallbacks(Fiber& fiber, std::string_view method,
                                     std::string_view request,
                                     const edge::GrpcCallOptions& options) {
    const std::string_view own = FrameworkMethodFor(method);
    if (speaks_only_http_) return SendByHttp(fiber, own, request, options);
    const MonoTime dial_deadline =
        std::min(options.deadline, fiber.now() + owner_.settings().channel.dial_timeout);
    edge::GrpcResult result = Endpoint::Send(fiber, method, request, options);
    if (result.code == edge::GrpcCode::kUnimplemented && own != method) {
      return Endpoint::Send(fiber, own, request, options);
    }
    if (result.outcome != edge::GrpcOutcome::kNeverSent || !replica::IsUnaryAdminMethod(own) ||
        fiber.now() >= dial_deadline) {
      return result;
    }
    // The probe changes nothing, so the request still counts as never sent if it fails.
    const edge::GrpcResult probe =
        SendByHttp(fiber, replica::kStatusMethod, "", {dial_deadline, options.metadata});
    speaks_only_http_ = probe.outcome == edge::GrpcOutcome::kAnswered;
    return speaks_only_http_ ? SendByHttp(fiber, own, request, options) : result;
  }

  edge::GrpcResult SendByHttp(Fiber& fiber, std::string_view method, std::string_view request,
                              const edge::GrpcCallOptions& options) {
    const auto failure = [](absl::string_view text) {
      return edge::GrpcResult{edge::GrpcCode::kUnavailable, std::string(text),
                              edge::GrpcOutcome::kUnknown, ""};
    };
    const auto route = owner_.RouteOfHttp(fiber, target());
    if (!route.ok()) return failure(route.status().message());
    edge::HttpRequest post{"POST", std::string(method), {}, std::string(request)};
    const edge::Metadata& metadata = *options.metadata;
    for (size_t i = 0; i < metadata.size(); ++i) {
      post.headers.Add(std::string(metadata.name(i)), std::string(metadata.value(i)));
    }
    // HttpClient never repeats a request on a new connection.
    auto response =
        edge::HttpClient(*route->network, route->address).Send(fiber, post, options.deadline);
    if (!response.ok()) return failure(response.status().message());
    const auto code = response->headers.Find("grpc-status");
    if (!code) return failure(absl::StrCat("the answer is HTTP status ", response->status));
    edge::GrpcResult result{edge::ParseGrpcCode(std::string(*code)), "",
                            edge::GrpcOutcome::kAnswered, ""};
    (result.ok() ? result.response : result.message) = std::move(response->body);
    return result;
  }

  Client& owner_;
  bool speaks_only_http_ = false;
};

}  // namespace

Client::Client(CommandLoop& loop, const ClientOptions& options, client::Settings resolved,
               Duration command_timeout)
    : Connection(std::move(resolved)),
      loop_(loop),
      options_(options),
      command_timeout_(command_timeout),
      deadline_(scheduler().now() + command_timeout) {}

absl::StatusOr<std::unique_ptr<Client>> Client::Open(Fiber& fiber, CommandLoop& loop,
                                                     const ClientOptions& options) {
  ASSIGN_OR_RETURN(const Duration timeout,
                   ParseTimeout("--command-timeout", options.command_timeout));
  ASSIGN_OR_RETURN(client::Settings resolved, ConnectionSettingsOf(options));
  std::unique_ptr<Client> opened(new Client(loop, options, std::move(resolved), timeout));
  RETURN_IF_ERROR(opened->Prepare(fiber, loop.devices()));
  return opened;
}

std::shared_ptr<client::Endpoint> Client::MakeEndpoint(fiber::Scheduler&, runtime::Network& network,
                                                       const client::Target& target) {
  return std::make_shared<AdminEndpoint>(*this, network, target);
}

absl::StatusOr<Client::HttpRoute> Client::RouteOfHttp(Fiber& fiber, const client::Target& target) {
  const edge::TlsDevices devices = loop_.devices();
  HttpRoute route{nullptr, &devices.network, target.address};
  if (!target.uses_tls) return route;
  ASSIGN_OR_RETURN(route.tls, client::OpenTls(fiber, devices, settings(), "http/1.1"));
  route.network = route.tls.get();
  return route;
}

absl::StatusOr<std::string> Client::GetPage(Fiber& fiber, size_t at, const std::string& path) {
  ASSIGN_OR_RETURN(const HttpRoute route, RouteOfHttp(fiber, endpoint(at).target()));
  edge::HttpClient http(*route.network, route.address);
  edge::HttpRequest request;
  request.target = path;
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   http.Send(fiber, request, fiber.now() + command_timeout_));
  if (response.status == 200) return std::move(response.body);
  return absl::NotFoundError(
      absl::StrCat(endpoints()[at], path, ": the answer is HTTP status ", response.status));
}

Client::Answer Client::AskAll(Fiber& fiber, std::string_view method, const std::string& request,
                              Retry retry, MonoTime deadline) {
  if (options_.request_bytes_max <= 0 || std::ssize(request) <= options_.request_bytes_max) {
    return Call(fiber, method, request, retry, deadline);
  }
  const std::string refusal =
      absl::StrCat("the request has ", request.size(), " bytes, more than --max-request-bytes");
  return {.last = {edge::GrpcCode::kResourceExhausted, refusal, edge::GrpcOutcome::kAnswered, ""},
          .failures = refusal,
          .is_seen = true};  // (It would be refused everywhere.)
}

Client::Answer Client::Ask(Fiber& fiber, std::string_view method,
                           const google::protobuf::MessageLite& request, Retry retry) {
  std::string bytes;
  CHECK(request.SerializeToString(&bytes));
  return AskAll(fiber, method, bytes, retry, fiber.now() + command_timeout_);
}

absl::Status RunWithClient(const ClientOptions& options, Interrupts interrupts,
                           const std::function<void(Fiber&, Client&)>& work) {
  ClientOptions complete = options;
  if (!options.token_file.empty()) {
    ASSIGN_OR_RETURN(complete.token, ReadToken(options.token_file));
  }
  CommandLoop loop(options.is_debug ? runtime::TraceLevel::kDebug : runtime::TraceLevel::kError,
                   NodeId(), interrupts);
  absl::StatusOr<std::unique_ptr<Client>> client = absl::InternalError("");
  loop.Run("command", [&](Fiber& fiber) {
    client = Client::Open(fiber, loop, complete);
    if (client.ok()) work(fiber, **client);
  });
  return client.status();
}

}  // namespace lockstep::server
