// lockstep docs token: makes and revokes tokens of a hub.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_hub.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "server/admin/command_loop.h"
#include "server/admin/token_file.h"

namespace lockstep::cli {
namespace {

constexpr Duration kTimeout = Seconds(10);

struct DocsTokenFlags final {
  HubFlags hub;
  docs::Claims claims;
  std::vector<std::string> permissions = {"push", "pull", "read"};
  std::string revoked_file;
  std::string reinstated_file;
  bool reinstates_all = false;
};

docs::Document RequestOf(const DocsTokenFlags& flags, const std::string& named) {
  if (flags.reinstates_all) return docs::Document{{"all", docs::Value(true)}};
  if (!named.empty()) return docs::Document{{"token", docs::Value(named)}};
  std::string bytes;
  docs::Writer writer(bytes);
  writer.AppendString("tenant", flags.claims.tenant);
  const auto list = [&](const char* name, const std::vector<std::string>& items) {
    const size_t inner = writer.Begin(name, docs::Type::kArray);
    for (size_t i = 0; i < items.size(); ++i) writer.AppendString(std::to_string(i), items[i]);
    writer.End(inner);
  };
  list("ns", flags.claims.spaces);
  list("perms", flags.permissions);
  writer.AppendInt64("not_after", flags.claims.not_after_ms);
  writer.AppendInt64("rate", flags.claims.rate);
  writer.Finish();
  return docs::Document::FromBytes(std::move(bytes));
}

absl::StatusOr<std::string> Ask(Fiber& fiber, runtime::Network& network,
                                const std::vector<runtime::Address>& hub,
                                const edge::HttpRequest& request) {
  absl::Status last;
  for (const runtime::Address& address : hub) {
    edge::HttpClient client(network, address);
    const auto response = client.Send(fiber, request, fiber.now() + kTimeout);
    last = response.status();
    if (!response.ok()) continue;
    ASSIGN_OR_RETURN(const docs::Document body,
                     docs::ParseEnvelope(response->body, docs::kJsonType));
    if (response->status != 200) {
      ASSIGN_OR_RETURN(const docs::WireError error,
                       docs::DecodeError(body.view(), response->status));
      last = absl::FailedPreconditionError(absl::StrCat(error.code, ": ", error.message));
      if (error.retryable) continue;
      return last;
    }
    const auto token = body.Find("token");
    return token ? std::string(token->string()) : std::string();
  }
  return last;
}

int Run(const DocsTokenFlags& flags) {
  bool is_tls = false;
  const auto hub = HubAddresses(flags.hub, &is_tls);
  const auto admin = server::ReadToken(flags.hub.token_file);
  auto named = absl::StatusOr<std::string>(std::string());
  if (!flags.revoked_file.empty()) named = server::ReadToken(flags.revoked_file);
  if (!flags.reinstated_file.empty()) named = server::ReadToken(flags.reinstated_file);
  for (const absl::Status& status : {hub.status(), admin.status(), named.status()}) {
    if (!status.ok()) return FailDocs("token", status);
  }
  edge::HttpRequest request;
  request.method = "POST";
  request.target = named->empty() ? "/v1/tokens" : "/v1/tokens/revoke";
  if (flags.reinstates_all || !flags.reinstated_file.empty())
    request.target = "/v1/tokens/reinstate";
  request.headers.Add(docs::kProtocolHeader, docs::kProtocolVersion);
  request.headers.Add("Authorization", absl::StrCat("Bearer ", *admin));
  request.headers.Add("Content-Type", docs::kBsonType);
  request.body = RequestOf(flags, *named).bytes();
  server::CommandLoop loop;
  std::unique_ptr<edge::TlsNetwork> tls;
  absl::StatusOr<std::string> token;
  loop.Run("token", [&](Fiber& fiber) {
    if (is_tls) {
      auto opened = edge::TlsNetwork::Open(fiber, loop.devices(), HubTls(flags.hub));
      if (!opened.ok()) {
        token = opened.status();
        return;
      }
      tls = *std::move(opened);
    }
    runtime::Network& plain = loop.devices().network;
    token = Ask(fiber, tls != nullptr ? *tls : plain, *hub, request);
  });
  if (!token.ok()) return FailDocs("token", token.status());
  if (!token->empty()) std::printf("%s\n", token->c_str());
  return kExitOk;
}

}  // namespace

Command AddDocsToken(CLI::App& docs) {
  CLI::App* const app = docs.add_subcommand("token", "Create or revoke a hub token");
  app->footer(R"(
Examples:
  lockstep docs token --hub http://127.0.0.1:2379 --token-file admin.token --tenant acme > laptop.token
  lockstep docs token --token-file admin.token --tenant acme --ns notes --perms pull
  lockstep docs token --token-file admin.token --revoke laptop.token

The token is shown only once; the hub stores only its hash.)");
  auto flags = std::make_shared<DocsTokenFlags>();
  flags->claims.spaces = {"*"};
  AddHubFlags(*app, flags->hub);
  app->add_option("--tenant", flags->claims.tenant, "Tenant that the token can access");
  app->add_option("--ns", flags->claims.spaces,
                  "Namespaces that the token can access; * for all of the tenant's")
      ->delimiter(',')
      ->capture_default_str();
  app->add_option("--perms", flags->permissions, "Permissions: push, pull, read, audit, admin")
      ->delimiter(',')
      ->capture_default_str();
  app->add_option("--not-after", flags->claims.not_after_ms,
                  "Expiry time in ms since 1970 (0: never)");
  app->add_option("--rate", flags->claims.rate, "Rate limit in requests per second (0: no limit)");
  app->add_option("--revoke", flags->revoked_file,
                  "Revoke the token in the first line of this file");
  app->add_option("--reinstate", flags->reinstated_file,
                  "After a restore: accept the token in this file again")
      ->excludes("--revoke");
  app->add_flag(
         "--reinstate-all", flags->reinstates_all,
         "After a restore: accept all tokens again; first repeat the revocations since the backup")
      ->excludes("--revoke", "--reinstate");
  return {app, [flags] { return Run(*flags); }};
}

}  // namespace lockstep::cli
