#include "server/admin/client.h"

#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "server/admin/admin.pb.h"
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

constexpr std::string_view kHttp = "http://";
constexpr std::string_view kHttps = "https://";
constexpr std::string_view kUnix = "unix://";
constexpr char kNotEnabled[] = "etcdserver: authentication is not enabled";
constexpr char kNoToken[] = "-";  // this server wants none

bool HasScheme(const std::string& endpoint, std::string_view scheme) {
  return endpoint.compare(0, scheme.size(), scheme) == 0;
}

std::string AddressOf(const std::string& endpoint) {
  if (HasScheme(endpoint, kUnix)) return "unix:" + endpoint.substr(kUnix.size());
  std::string address = endpoint;
  for (const std::string_view scheme : {kHttp, kHttps}) {
    if (HasScheme(endpoint, scheme)) address = endpoint.substr(scheme.size());
  }
  if (!address.empty() && address.back() == '/') address.pop_back();  // as browsers copy it
  return address;
}

bool IsHostAndPort(const std::string& address) {
  const size_t colon = address.rfind(':');
  int port = 0;
  return colon != std::string::npos && colon > 0 &&
         absl::SimpleAtoi(address.substr(colon + 1), &port) && port > 0 && port <= 65'535;
}

// As etcdctl: the scheme decides; without one, whether there are flags of TLS.
bool WantsTls(const std::string& endpoint, const ClientOptions& options) {
  const bool is_plain = HasScheme(endpoint, kHttp) || HasScheme(endpoint, kUnix);
  return HasScheme(endpoint, kHttps) || (!is_plain && options.has_tls());
}

edge::TlsOptions TlsOptionsOf(const ClientOptions& options, const std::string& protocol) {
  edge::TlsOptions tls;
  tls.policy.verifies_server = !options.skips_verification;
  tls.policy.protocols = {protocol};
  tls.load = [options](Fiber&) {
    const std::string trusted =
        options.trusted_file.empty() ? std::string(kSystemTrust) : options.trusted_file;
    return ReadCredentialsBlocking(options.certificate_file, options.key_file,
                                   options.skips_verification ? "" : trusted);
  };
  return tls;
}

constexpr char kAuthenticate[] = "/etcdserverpb.Auth/Authenticate";

struct Timeouts final {
  Duration dial;
  Duration command;
  Duration keepalive_time;
  Duration keepalive_timeout;
};

absl::StatusOr<Timeouts> TimeoutsOf(const ClientOptions& options) {
  Timeouts timeouts;
  ASSIGN_OR_RETURN(timeouts.dial, ParseTimeout("--dial-timeout", options.dial_timeout));
  ASSIGN_OR_RETURN(timeouts.command, ParseTimeout("--command-timeout", options.command_timeout));
  ASSIGN_OR_RETURN(timeouts.keepalive_time,
                   ParseTimeout("--keepalive-time", options.keepalive_time));
  ASSIGN_OR_RETURN(timeouts.keepalive_timeout,
                   ParseTimeout("--keepalive-timeout", options.keepalive_timeout));
  return timeouts;
}

edge::GrpcChannelOptions ChannelOptions(const ClientOptions& options, const Timeouts& timeouts) {
  edge::GrpcChannelOptions channel;
  channel.dial_timeout = timeouts.dial;
  // (Servers take more frequent pings for an attack; etcd's client does not send them either.)
  channel.keepalive_interval = std::max(timeouts.keepalive_time, Duration(Seconds(10)));
  channel.keepalive_timeout = timeouts.keepalive_timeout;
  channel.limits.message_bytes_max = options.answer_bytes_max > 0
                                         ? static_cast<size_t>(options.answer_bytes_max)
                                         : std::numeric_limits<int32_t>::max();
  return channel;
}

absl::Status CheckEndpoints(const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) {
    const bool is_socket = HasScheme(endpoint, kUnix) && endpoint.size() > kUnix.size();
    if (is_socket || IsHostAndPort(AddressOf(endpoint))) continue;
    return absl::InvalidArgumentError(absl::StrCat("--endpoints '", endpoint,
                                                   "' is neither HOST:PORT nor unix://PATH; "
                                                   "without the flag it is 127.0.0.1:2379"));
  }
  return absl::OkStatus();
}

// A server that has restarted, or where the token is too old.
bool HasForgottenLogin(const edge::GrpcResult& result) {
  return result.code == edge::GrpcCode::kUnauthenticated;
}

std::string_view FrameworkMethodFor(std::string_view method) {
  if (method == "/etcdserverpb.Maintenance/Status") return replica::kStatusMethod;
  if (method == "/etcdserverpb.Cluster/MemberList") return replica::kMemberListMethod;
  if (method == "/etcdserverpb.Maintenance/MoveLeader") return replica::kMoveLeaderMethod;
  return method;
}

}  // namespace

bool Client::Answer::may_pass() const {
  return last.outcome != edge::GrpcOutcome::kAnswered ||
         last.code == edge::GrpcCode::kUnavailable ||
         last.code == edge::GrpcCode::kDeadlineExceeded ||
         absl::StrContains(last.message, "too many requests");
}

Client::Client(CommandLoop& loop, const ClientOptions& options, Duration command_timeout,
               Duration dial_timeout)
    : loop_(loop),
      scheduler_(loop.devices().scheduler),
      options_(options),
      names_(options.endpoints),
      command_timeout_(command_timeout),
      dial_timeout_(dial_timeout),
      deadline_(scheduler_.now() + command_timeout),
      user_(options.user),
      password_(options.password) {
  const size_t colon = user_.find(':');
  if (!password_.empty() || colon == std::string::npos) return;
  password_ = user_.substr(colon + 1);
  user_.resize(colon);
}

absl::StatusOr<std::unique_ptr<Client>> Client::Open(Fiber& fiber, CommandLoop& loop,
                                                     const ClientOptions& options) {
  ASSIGN_OR_RETURN(const Timeouts timeouts, TimeoutsOf(options));
  RETURN_IF_ERROR(CheckEndpoints(options.endpoints));
  std::unique_ptr<Client> client(new Client(loop, options, timeouts.command, timeouts.dial));
  const edge::TlsDevices devices = loop.devices();
  for (const std::string& name : options.endpoints) {
    auto endpoint = std::make_unique<Endpoint>();
    runtime::Network* network = &devices.network;
    if (WantsTls(name, options)) {
      if (client->tls_ == nullptr) {
        ASSIGN_OR_RETURN(client->tls_,
                         edge::TlsNetwork::Open(fiber, devices, TlsOptionsOf(options, "h2")));
      }
      network = client->tls_.get();
    }
    endpoint->channel = std::make_unique<edge::GrpcChannel>(
        devices.scheduler, *network, AddressOf(name), ChannelOptions(options, timeouts));
    client->endpoints_.push_back(std::move(endpoint));
  }
  return client;
}

edge::GrpcResult Client::LogIn(Fiber& fiber, Endpoint& endpoint, MonoTime deadline) {
  edge::GrpcResult result;
  result.code = edge::GrpcCode::kOk;
  if (user_.empty() || !endpoint.token.empty()) return result;
  if (!endpoint.logging_in.Acquire(fiber, deadline)) {
    return {edge::GrpcCode::kDeadlineExceeded, "no time is left to log in",
            edge::GrpcOutcome::kNeverSent, ""};
  }
  struct Release {
    fiber::Semaphore& semaphore;
    ~Release() { semaphore.Release(); }
  } const release{endpoint.logging_in};
  if (!endpoint.token.empty()) return result;  // somebody else has, meanwhile
  adminpb::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(password_);
  edge::GrpcCallOptions call;
  call.deadline = deadline;
  result = endpoint.channel->Call(fiber, kAuthenticate, request.SerializeAsString(), call);
  if (result.code == edge::GrpcCode::kUnimplemented) {
    result.message +=
        " (this service has no users: leave out --user, or pass --token-file instead)";
  }
  if (result.message == kNotEnabled) {
    endpoint.token = kNoToken;
    result.code = edge::GrpcCode::kOk;
    return result;
  }
  adminpb::AuthenticateResponse response;
  if (result.ok() && response.ParseFromString(result.response)) endpoint.token = response.token();
  return result;
}

edge::Metadata Client::MetadataFor(const Endpoint& endpoint) const {
  edge::Metadata metadata = metadata_;
  if (!endpoint.token.empty() && endpoint.token != kNoToken) metadata.Add("token", endpoint.token);
  // etcd would take it for a user's token.
  if (user_.empty() && !options_.token.empty())
    metadata.Add("authorization", "Bearer " + options_.token);
  return metadata;
}

edge::GrpcResult Client::Send(Fiber& fiber, size_t at, std::string_view method,
                              const std::string& request, MonoTime deadline) {
  Endpoint& endpoint = *endpoints_.at(at);
  const std::string_view own = FrameworkMethodFor(method);
  if (endpoint.speaks_only_http) return SendByHttp(fiber, at, own, request, deadline);
  const edge::Metadata metadata = MetadataFor(endpoint);
  const edge::GrpcCallOptions options{deadline, metadata.size() > 0 ? &metadata : nullptr};
  const MonoTime dial_deadline = std::min(deadline, fiber.now() + dial_timeout_);
  edge::GrpcResult result =
      endpoint.channel->Call(fiber, {method.data(), method.size()}, request, options);
  if (result.code == edge::GrpcCode::kUnimplemented && own != method) {
    return endpoint.channel->Call(fiber, {own.data(), own.size()}, request, options);
  }
  if (result.outcome != edge::GrpcOutcome::kNeverSent || !replica::IsUnaryAdminMethod(own) ||
      fiber.now() >= dial_deadline) {
    return result;
  }
  // The probe changes nothing, so the request still counts as never sent if it fails.
  const edge::GrpcResult probe = SendByHttp(fiber, at, replica::kStatusMethod, "", dial_deadline);
  endpoint.speaks_only_http = probe.outcome == edge::GrpcOutcome::kAnswered;
  return endpoint.speaks_only_http ? SendByHttp(fiber, at, own, request, deadline) : result;
}

edge::GrpcResult Client::SendByHttp(Fiber& fiber, size_t at, std::string_view method,
                                    const std::string& request, MonoTime deadline) {
  const auto failure = [](absl::string_view text) {
    return edge::GrpcResult{edge::GrpcCode::kUnavailable, std::string(text),
                            edge::GrpcOutcome::kUnknown, ""};
  };
  const absl::StatusOr<HttpRoute> route = RouteOfHttp(fiber, at);
  if (!route.ok()) return failure(route.status().message());
  edge::HttpRequest post{"POST", std::string(method), {}, request};
  const edge::Metadata metadata = MetadataFor(*endpoints_[at]);
  for (size_t i = 0; i < metadata.size(); ++i) {
    post.headers.Add(std::string(metadata.name(i)), std::string(metadata.value(i)));
  }
  // HttpClient never repeats a request on a new connection.
  auto response = edge::HttpClient(*route->network, route->address).Send(fiber, post, deadline);
  if (!response.ok()) return failure(response.status().message());
  const auto code = response->headers.Find("grpc-status");
  if (!code) return failure(absl::StrCat("the answer is HTTP status ", response->status));
  edge::GrpcResult result{edge::ParseGrpcCode(std::string(*code)), "", edge::GrpcOutcome::kAnswered,
                          ""};
  (result.ok() ? result.response : result.message) = std::move(response->body);
  return result;
}

edge::GrpcResult Client::AskOneUntil(Fiber& fiber, size_t at, std::string_view method,
                                     const std::string& request, MonoTime deadline) {
  Endpoint& endpoint = *endpoints_.at(at);
  edge::GrpcResult result;
  for (const bool is_last : {false, true}) {
    result = LogIn(fiber, endpoint, deadline);
    if (!result.ok()) break;
    result = Send(fiber, at, method, request, deadline);
    if (is_last || user_.empty() || !HasForgottenLogin(result)) break;
    endpoint.token.clear();
  }
  if (options_.on_call) options_.on_call(names_[at], method, result);
  return result;
}

absl::StatusOr<std::unique_ptr<edge::GrpcClientStream>> Client::OpenStream(
    Fiber& fiber, size_t at, std::string_view method, const edge::Metadata& metadata,
    MonoTime deadline) {
  Endpoint& endpoint = *endpoints_.at(at);
  const edge::GrpcResult login = LogIn(fiber, endpoint, deadline);
  if (!login.ok()) return absl::Status(static_cast<absl::StatusCode>(login.code), login.message);
  edge::Metadata all = MetadataFor(endpoint);
  for (size_t i = 0; i < metadata.size(); ++i) all.Add(metadata.name(i), metadata.value(i));
  edge::GrpcCallOptions options;
  if (all.size() > 0) options.metadata = &all;
  return endpoint.channel->OpenStream(fiber, {method.data(), method.size()}, options);
}

absl::StatusOr<Client::HttpRoute> Client::RouteOfHttp(Fiber& fiber, size_t at) {
  const edge::TlsDevices devices = loop_.devices();
  HttpRoute route{nullptr, &devices.network, AddressOf(names_.at(at))};
  if (!WantsTls(names_[at], options_)) return route;
  ASSIGN_OR_RETURN(route.tls,
                   edge::TlsNetwork::Open(fiber, devices, TlsOptionsOf(options_, "http/1.1")));
  route.network = route.tls.get();
  return route;
}

absl::StatusOr<std::string> Client::GetPage(Fiber& fiber, size_t at, const std::string& path) {
  ASSIGN_OR_RETURN(const HttpRoute route, RouteOfHttp(fiber, at));
  edge::HttpClient http(*route.network, route.address);
  edge::HttpRequest request;
  request.target = path;
  ASSIGN_OR_RETURN(edge::HttpResponse response,
                   http.Send(fiber, request, fiber.now() + command_timeout_));
  if (response.status == 200) return std::move(response.body);
  return absl::NotFoundError(
      absl::StrCat(names_[at], path, ": the answer is HTTP status ", response.status));
}

edge::GrpcResult Client::CallOne(Fiber& fiber, size_t endpoint, std::string_view method,
                                 const google::protobuf::MessageLite& request) {
  std::string bytes;
  CHECK(request.SerializeToString(&bytes));
  return AskOne(fiber, endpoint, method, bytes);
}

edge::GrpcResult Client::AskOne(Fiber& fiber, size_t endpoint, std::string_view method,
                                const std::string& request) {
  return AskOneUntil(fiber, endpoint, method, request, deadline_);
}

Client::Answer Client::AskAll(Fiber& fiber, std::string_view method, const std::string& request,
                              Retry retry, MonoTime deadline) {
  Answer answer;
  const auto size = static_cast<int64_t>(request.size());
  if (options_.request_bytes_max > 0 && size > options_.request_bytes_max) {
    answer.last.code = edge::GrpcCode::kResourceExhausted;
    answer.last.message = answer.failures =
        absl::StrCat("the request has ", size, " bytes, more than --max-request-bytes");
    answer.is_seen = true;  // (It would be refused everywhere.)
    return answer;
  }
  for (size_t i = 0; i < endpoints_.size(); ++i) {
    answer.last = AskOneUntil(fiber, i, method, request, deadline);
    if (answer.ok()) {
      answer.failures.clear();
      return answer;
    }
    absl::StrAppend(&answer.failures, answer.failures.empty() ? "" : "; ",
                    options_.names_endpoints ? names_[i] + ": " : "", answer.last.message);
    const bool is_unseen = answer.last.outcome == edge::GrpcOutcome::kNeverSent;
    answer.is_seen = answer.is_seen || !is_unseen;
    const bool is_passing =
        retry == Retry::kUntilAnswer && (answer.last.outcome == edge::GrpcOutcome::kUnknown ||
                                         answer.last.code == edge::GrpcCode::kUnavailable);
    if (!is_unseen && !is_passing) break;
  }
  return answer;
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
