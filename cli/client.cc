#include "cli/client.h"

#include <google/protobuf/message_lite.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <limits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/client_settings.h"
#include "cli/command.h"
#include "cli/discovery.h"
#include "cli/password.h"
#include "cli/printed_text.h"
#include "cli/tls_files.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {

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

}  // namespace

void AddClientFlags(CLI::App& app, ClientOptions& options) {
  const std::string other_group = app.option_defaults()->get_group();
  app.option_defaults()->group(kConnectionOptions);
  app.add_option("--endpoints", options.endpoints,
                 "host:port of the nodes to ask, in turn, separated by commas")
      ->delimiter(',')
      ->capture_default_str();
  app.add_option("-d,--discovery-srv", options.discovery_domain,
                 "A domain whose SRV records name the endpoints");
  app.add_option("--discovery-srv-name", options.discovery_service,
                 "Of several clusters of that domain, the one of this name");
  app.add_flag("--insecure-discovery", options.trusts_plain_records,
               "With =false: only records of endpoints with TLS");
  app.add_option("--dial-timeout", options.dial_timeout, "For a connection to one endpoint")
      ->capture_default_str();
  app.add_option("--command-timeout", options.command_timeout, "For the whole command")
      ->capture_default_str();
  app.add_option("--keepalive-time", options.keepalive_time,
                 "A server that is silent so long during a call is asked whether it lives (10s or "
                 "more)")
      ->capture_default_str();
  app.add_option("--keepalive-timeout", options.keepalive_timeout, "How long it has to answer that")
      ->capture_default_str();
  app.add_option("--max-request-bytes", options.request_bytes_max,
                 "Send no larger request (0: as much as the servers take)");
  app.add_option("--max-recv-bytes", options.answer_bytes_max,
                 "Take no larger answer (0: no limit)");
  app.add_option("--user", options.user, "Who asks: NAME, or NAME:PASSWORD");
  app.add_option("--password", options.password, "Of --user; without one it is asked for");
  app.add_option("--cacert", options.trusted_file,
                 "PEM: who signs the servers' certificates (the system's list)");
  app.add_option("--cert", options.certificate_file, "PEM: this client's certificate");
  app.add_option("--key", options.key_file, "PEM: its private key");
  app.add_flag("--insecure-skip-tls-verify", options.skips_verification,
               "Believe any server: for tests only");
  app.add_flag("--insecure-transport", options.is_plain,
               "With =false: TLS also where neither an endpoint nor a flag asks for it");
  app.add_option("--config", options.config_file,
                 "YAML with these options (LOCKSTEP_CONFIG, ~/.config/lockstep/config.yaml)");
  app.add_flag("--debug", options.is_debug, "Say every call on standard error");
  app.option_defaults()->group(other_group);
}

void AcceptClientFlags(CLI::App& app, ClientOptions& unused) {
  AddClientFlags(app, unused);
  for (CLI::Option* const option : app.get_options()) {
    if (option->get_group() == kConnectionOptions) option->group("");
  }
}

int Client::Answer::exit_code() const {
  if (ok()) return kExitOk;
  return is_seen ? kExitFailed : kExitUnreachable;
}

bool Client::Answer::may_pass() const {
  return last.outcome != edge::GrpcOutcome::kAnswered ||
         last.code == edge::GrpcCode::kUnavailable ||
         last.code == edge::GrpcCode::kDeadlineExceeded ||
         absl::StrContains(last.message, "too many requests");
}

Client::Client(CommandLoop& loop, const ClientOptions& options, Duration command_timeout)
    : loop_(loop),
      scheduler_(loop.devices().scheduler),
      options_(options),
      names_(options.endpoints),
      command_timeout_(command_timeout),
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
  std::unique_ptr<Client> client(new Client(loop, options, timeouts.command));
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
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(password_);
  edge::GrpcCallOptions call;
  call.deadline = deadline;
  result = endpoint.channel->Call(fiber, kAuthenticate, request.SerializeAsString(), call);
  if (result.message == kNotEnabled) {
    endpoint.token = kNoToken;
    result.code = edge::GrpcCode::kOk;
    return result;
  }
  etcdserverpb::AuthenticateResponse response;
  if (result.ok() && response.ParseFromString(result.response)) endpoint.token = response.token();
  return result;
}

edge::Metadata Client::MetadataFor(const Endpoint& endpoint) const {
  edge::Metadata metadata = metadata_;
  if (!endpoint.token.empty() && endpoint.token != kNoToken) metadata.Add("token", endpoint.token);
  return metadata;
}

edge::GrpcResult Client::AskOneUntil(Fiber& fiber, size_t at, std::string_view method,
                                     const std::string& request, MonoTime deadline) {
  Endpoint& endpoint = *endpoints_.at(at);
  edge::GrpcResult result;
  for (const bool is_last : {false, true}) {
    result = LogIn(fiber, endpoint, deadline);
    if (!result.ok()) break;
    const edge::Metadata metadata = MetadataFor(endpoint);
    edge::GrpcCallOptions options;
    options.deadline = deadline;
    if (metadata.size() > 0) options.metadata = &metadata;
    result = endpoint.channel->Call(fiber, {method.data(), method.size()}, request, options);
    if (is_last || user_.empty() || !HasForgottenLogin(result)) break;
    endpoint.token.clear();
  }
  if (options_.is_debug) {
    std::fprintf(stderr, "%s %s: %s\n", names_[at].c_str(), std::string(method).c_str(),
                 result.ok() ? "OK" : ForTerminal(result.message).c_str());
  }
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

int Client::Call(Fiber& fiber, const std::string& what, std::string_view method,
                 const google::protobuf::MessageLite& request, Retry retry,
                 google::protobuf::MessageLite& response) {
  std::string bytes;
  CHECK(request.SerializeToString(&bytes));
  std::string answer;
  const int code = CallBytes(fiber, what, method, bytes, retry, &answer);
  if (code != kExitOk || response.ParseFromString(answer)) return code;
  PrintError(what, "the answer is malformed");
  return kExitFailed;
}

int Client::CallBytes(Fiber& fiber, const std::string& what, std::string_view method,
                      const std::string& request, Retry retry, std::string* response) {
  Answer answer = AskAll(fiber, method, request, retry, deadline_);
  if (answer.ok()) {
    *response = std::move(answer.last.response);
  } else {
    PrintError(what, answer.failures);
  }
  return answer.exit_code();
}

absl::Status AskForPassword(const std::string& prompt, ClientOptions& options) {
  const bool has_password = !options.password.empty() || absl::StrContains(options.user, ":");
  if (options.user.empty() || has_password) return absl::OkStatus();
  ASSIGN_OR_RETURN(options.password, AskPasswordBlocking(prompt));
  return absl::OkStatus();
}

absl::StatusOr<int> WithClient(const ClientOptions& given, Interrupts interrupts,
                               const std::function<int(Fiber&, Client&)>& work) {
  ClientOptions options = given;
  if (!options.discovery_domain.empty()) {
    ASSIGN_OR_RETURN(options.endpoints,
                     DiscoverBlocking(options.discovery_domain, options.discovery_service,
                                      !options.trusts_plain_records));
  }
  RETURN_IF_ERROR(AskForPassword("Password: ", options));
  CommandLoop loop(options.is_debug ? runtime::TraceLevel::kDebug : runtime::TraceLevel::kError,
                   NodeId(), interrupts);
  absl::StatusOr<std::unique_ptr<Client>> client = absl::InternalError("");
  int exit_code = kExitOk;
  loop.Run("command", [&](Fiber& fiber) {
    client = Client::Open(fiber, loop, options);
    if (client.ok()) exit_code = work(fiber, **client);
  });
  if (!client.ok()) return client.status();
  return exit_code;
}

int RunClient(const std::string& what, const ClientOptions& options,
              const std::function<int(Fiber&, Client&)>& work) {
  const absl::StatusOr<int> exit_code = WithClient(options, Interrupts::kEnd, work);
  if (exit_code.ok()) return *exit_code;
  PrintError(what, std::string(exit_code.status().message()));
  return kExitUsage;
}

}  // namespace lockstep::cli
