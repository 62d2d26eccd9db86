#include "cli/client_command.h"

#include <google/protobuf/message_lite.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <utility>

#include "absl/strings/match.h"
#include "cli/client_settings.h"
#include "cli/command.h"
#include "cli/discovery.h"
#include "cli/password.h"
#include "cli/printed_text.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {

void AddClientFlags(CLI::App& app, ClientOptions& options) {
  const std::string other_group = app.option_defaults()->get_group();
  app.option_defaults()->group(kConnectionOptions);
  app.add_option("--endpoints", options.endpoints,
                 "Comma-separated host:port of the nodes, tried in turn")
      ->delimiter(',')
      ->capture_default_str();
  app.add_option("-d,--discovery-srv", options.discovery_domain,
                 "Domain whose DNS SRV records list the endpoints");
  app.add_option("--discovery-srv-name", options.discovery_service,
                 "Cluster name, if that domain has SRV records for several");
  app.add_flag("--insecure-discovery", options.trusts_plain_records,
               "Accept SRV records of endpoints without TLS; =false ignores them");
  app.add_option("--dial-timeout", options.dial_timeout, "Timeout for connecting to one endpoint")
      ->capture_default_str();
  app.add_option("--command-timeout", options.command_timeout, "Timeout for the whole command")
      ->capture_default_str();
  app.add_option("--keepalive-time", options.keepalive_time,
                 "Idle time during a call before a keepalive ping (at least 10s)")
      ->capture_default_str();
  app.add_option("--keepalive-timeout", options.keepalive_timeout,
                 "Timeout for the reply to a keepalive ping")
      ->capture_default_str();
  app.add_option("--max-request-bytes", options.request_bytes_max,
                 "Maximum request size (0: the server's limit)");
  app.add_option("--max-recv-bytes", options.answer_bytes_max,
                 "Maximum response size (0: no limit)");
  app.add_option("--user", options.user, "User to authenticate as: NAME or NAME:PASSWORD");
  app.add_option("--password", options.password, "Password for --user; prompted for if omitted");
  app.add_option("--token-file", options.token_file,
                 "File with the admin token of a hub or of your own service");
  app.add_option("--cacert", options.trusted_file,
                 "CA certificates for verifying servers, PEM (default: the system's)");
  app.add_option("--cert", options.certificate_file, "Client certificate, PEM");
  app.add_option("--key", options.key_file, "Private key for --cert, PEM");
  app.add_flag("--insecure-skip-tls-verify", options.skips_verification,
               "Skip server certificate verification (for tests only)");
  app.add_flag("--insecure-transport", options.is_plain,
               "Allow connections without TLS; =false always uses TLS");
  app.add_option(
      "--config", options.config_file,
      "YAML file with these options (default: $LOCKSTEP_CONFIG or ~/.config/lockstep/config.yaml)");
  app.add_flag("--debug", options.is_debug, "Log every call to standard error");
  app.option_defaults()->group(other_group);
}

void AcceptClientFlags(CLI::App& app, ClientOptions& unused) {
  AddClientFlags(app, unused);
  for (CLI::Option* const option : app.get_options()) {
    if (option->get_group() == kConnectionOptions) option->group("");
  }
}

int ExitCodeOf(const Client::Answer& answer) {
  if (answer.ok()) return kExitOk;
  return answer.is_seen ? kExitFailed : kExitUnreachable;
}

int CallOrReport(Fiber& fiber, Client& client, const std::string& what, std::string_view method,
                 const google::protobuf::MessageLite& request, Client::Retry retry,
                 google::protobuf::MessageLite& response) {
  std::string answer;
  const int code =
      CallOrReport(fiber, client, what, method, request.SerializeAsString(), retry, &answer);
  if (code != kExitOk || response.ParseFromString(answer)) return code;
  PrintError(what, "the answer is malformed");
  return kExitFailed;
}

int CallOrReport(Fiber& fiber, Client& client, const std::string& what, std::string_view method,
                 const std::string& request, Client::Retry retry, std::string* response) {
  Client::Answer answer = client.AskAll(fiber, method, request, retry, client.deadline());
  if (answer.ok()) {
    *response = std::move(answer.last.response);
  } else {
    if (answer.last.code == edge::GrpcCode::kUnimplemented &&
        method.starts_with("/lockstep.admin."))
      answer.failures += " (this needs a key-value store; for slots, run lockstep service slots)";
    PrintError(what, answer.failures);
  }
  return ExitCodeOf(answer);
}

Client::Answer AskLeader(Fiber& fiber, Client& client, std::string_view method,
                         const std::string& request, const edge::Metadata& metadata) {
  const auto ask = [&](Fiber& own, size_t at) {
    edge::GrpcResult result =
        client.endpoint(at).Call(own, method, request, client.deadline(), metadata);
    if (result.message == "etcdserver: not leader" || result.message == "this node does not lead")
      result.code = edge::GrpcCode::kUnavailable;
    return result;
  };
  Client::Answer answer = client.Try(fiber, Client::Retry::kUntilAnswer, client.deadline(), ask);
  // Beside the leader's refusal, those of its followers are noise.
  if (!answer.ok() && !answer.may_pass())
    answer.failures = client.endpoints()[answer.endpoint] + ": " + answer.last.message;
  return answer;
}

absl::Status AskForPassword(const std::string& prompt, ClientOptions& options) {
  const bool has_password = !options.password.empty() || absl::StrContains(options.user, ":");
  if (options.user.empty() || has_password) return absl::OkStatus();
  ASSIGN_OR_RETURN(options.password, AskPasswordBlocking(prompt));
  return absl::OkStatus();
}

absl::StatusOr<int> WithClient(const ClientOptions& given, server::Interrupts interrupts,
                               const std::function<int(Fiber&, Client&)>& work) {
  ClientOptions options = given;
  if (!options.discovery_domain.empty()) {
    ASSIGN_OR_RETURN(options.endpoints,
                     DiscoverBlocking(options.discovery_domain, options.discovery_service,
                                      !options.trusts_plain_records));
  }
  RETURN_IF_ERROR(AskForPassword("Password: ", options));
  if (options.is_debug) {
    options.on_call = [](const std::string& endpoint, std::string_view method,
                         const edge::GrpcResult& result) {
      std::fprintf(stderr, "%s %s: %s\n", endpoint.c_str(), std::string(method).c_str(),
                   result.ok() ? "OK" : ForTerminal(result.message).c_str());
    };
  }
  int exit_code = kExitOk;
  RETURN_IF_ERROR(server::RunWithClient(
      options, interrupts, [&](Fiber& fiber, Client& client) { exit_code = work(fiber, client); }));
  return exit_code;
}

int RunClient(const std::string& what, const ClientOptions& options,
              const std::function<int(Fiber&, Client&)>& work) {
  const absl::StatusOr<int> exit_code = WithClient(options, server::Interrupts::kEnd, work);
  if (exit_code.ok()) return *exit_code;
  PrintError(what, std::string(exit_code.status().message()));
  return kExitUsage;
}

}  // namespace lockstep::cli
