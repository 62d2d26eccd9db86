// lockstep docs serve: a node of the hub that stores of documents are synced with.
#include <CLI/CLI.hpp>
#include <cstdlib>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/docs/docs_hub.h"
#include "cli/serve/etcd_serve_flags.h"
#include "disk/system_trust.h"
#include "disk/text_file.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "server/admin/token_file.h"
#include "server/process/serve_process.h"

namespace lockstep::cli {
namespace {

constexpr char kHubFooter[] = R"(
A hub is one node or a replicated cluster. It takes the member, URL and TLS flags of `lockstep
serve`. Stores connect to any node over HTTP/1.1. For TLS, use https:// in --listen-client-urls
with --cert-file and --key-file.

All access to data requires a token. The admin token is the first line of --admin-token-file and
must be the same on every node. Use it to create other tokens with `lockstep docs token`. With
--jwt-keys-url, the hub also accepts your application's JWTs, each for its user's namespace.

Programs without a store use POST /v1/find, /put, /update, /delete and /aggregate with plain JSON.
GET /v1/openapi.json describes them.

Examples:
  head -c 32 /dev/urandom | base64 > admin.token
  lockstep docs serve --name hub --data-dir /var/lib/hub --admin-token-file admin.token
  lockstep docs serve --name h1 --data-dir /var/lib/h1 --admin-token-file admin.token \
      --listen-client-urls https://0.0.0.0:7700 --advertise-client-urls https://10.0.0.1:7700 \
      --cert-file h1.pem --key-file h1-key.pem \
      --listen-peer-urls http://10.0.0.1:7701 --initial-advertise-peer-urls http://10.0.0.1:7701 \
      --initial-cluster h1=http://10.0.0.1:7701,h2=http://10.0.0.2:7701,h3=http://10.0.0.3:7701

Exit status: 0 stopped by SIGINT or SIGTERM, or removed from its cluster; 1 the node failed or
could not start; 2 usage error.)";

struct HubNodeService final : NodeService {
  std::string name() const override { return docs::kHubServiceName; }
  void Configure(replica::NodeOptions& node) const override { docs::ConfigureHub(node, options); }

  docs::HubServiceOptions options;
};

struct HubServeFlags final {
  EtcdServeFlags node;
  HubNodeService hub;
  std::string admin_token_file;
  bool is_insecure = false;
  docs::AppTokenOptions jwt;
  std::string jwt_keys_url;
  std::string jwt_ca_file;
};

std::vector<lockstep::Setting> HubTable(HubServeFlags& flags) {
  return {
      {"admin-token-file", &flags.admin_token_file,
       "File whose first line is the admin token, which creates and revokes other tokens"},
      {"insecure", &flags.is_insecure,
       "Allow listening without TLS on addresses that other machines can reach"},
      {"user-space-limit", &flags.hub.options.tenant_bytes_max,
       "Storage quota of each tenant in bytes; 0: none",
       lockstep::Setting::NotNegative("use 0 for no limit")},
      {"namespace-space-limit", &flags.hub.options.space_bytes_max,
       "Storage quota of each namespace, such as one user's, in bytes; 0: none",
       lockstep::Setting::NotNegative("use 0 for no limit")},
  };
}

// Supabase, Auth0 and Clerk sign whatever a user writes into these objects.
absl::Status CheckClaimName(const lockstep::Setting& row) {
  for (const char* const editable : {"user_metadata.", "unsafe_metadata."}) {
    if (!absl::StrContains(row.text(), editable)) continue;
    return row.Invalid(
        "is a claim that users can edit, so they could act as each other: use one that only your "
        "backend sets, such as app_metadata.NAME");
  }
  return absl::OkStatus();
}

absl::Status CheckSharedSpaces(const lockstep::Setting& row) {
  for (const std::string& pattern : *std::get<std::vector<std::string>*>(row.value)) {
    if (docs::IsSharedSpacePattern(pattern)) continue;
    return row.Invalid(
        absl::StrCat("has '", pattern, "', which is not NAME, PREFIX*, !NAME or !PREFIX*"));
  }
  return absl::OkStatus();
}

std::vector<lockstep::Setting> JwtTable(HubServeFlags& flags) {
  return {
      {"jwt-keys-url", &flags.jwt_keys_url,
       "URL of the JWKS with the keys of the application's JWTs"},
      {"jwt-issuer", &flags.jwt.issuer.name, "Required value of the claim iss"},
      {"jwt-audience", &flags.jwt.issuer.audience,
       "Required value of the audience claim; unless that is aud, several with commas"},
      {"jwt-audience-claim", &flags.jwt.issuer.audience_claim,
       "Claim that names the audience, such as client_id or azp", CheckClaimName},
      {"jwt-tenant", &flags.jwt.tenant, "Tenant of all users with a JWT"},
      {"jwt-tenant-claim", &flags.jwt.tenant_claim,
       "Claim that names the tenant, instead of --jwt-tenant; a.b is b inside a", CheckClaimName},
      {"jwt-namespace-claim", &flags.jwt.space_claim,
       "Claim that names the user, and so the namespace", CheckClaimName},
      {"jwt-shared-namespaces", &flags.jwt.shared_spaces,
       "Namespaces that no JWT opens, besides default: NAME or PREFIX*, with ! for an exception",
       CheckSharedSpaces},
      {"jwt-allow-unverified", &flags.jwt.allows_unverified,
       "Accept a namespace claim such as email although email_verified is false"},
      {"jwt-keys-refresh", &flags.jwt.issuer.refresh,
       "How often to fetch the keys again, so that withdrawn ones stop working",
       lockstep::Setting::NotNegative()},
      {"jwt-ca-file", &flags.jwt_ca_file,
       "CA certificates of the key server, instead of the system's"},
  };
}

absl::Status SettleJwt(HubServeFlags& flags) {
  docs::AppTokenOptions& jwt = flags.jwt;
  if (flags.jwt_keys_url.empty()) {
    const bool is_unused =
        (jwt.issuer.name + jwt.issuer.audience + jwt.tenant + jwt.tenant_claim).empty() &&
        jwt.shared_spaces.empty();
    return is_unused ? absl::OkStatus()
                     : absl::InvalidArgumentError("the --jwt flags need --jwt-keys-url");
  }
  const std::optional<edge::HttpUrl> url = edge::ParseHttpUrl(flags.jwt_keys_url);
  if (!url) return absl::InvalidArgumentError("--jwt-keys-url is not an http:// or https:// URL");
  if (!url->is_https && !edge::IsLoopbackHost(url->host) && !flags.is_insecure) {
    return absl::InvalidArgumentError(
        "--jwt-keys-url: anybody on the network could replace the keys: use https, or say "
        "--insecure");
  }
  if (jwt.issuer.name.empty() || jwt.issuer.audience.empty()) {
    return absl::InvalidArgumentError(
        "--jwt-keys-url needs --jwt-issuer and --jwt-audience, or tokens for other applications "
        "would pass");
  }
  if (jwt.issuer.audience_claim.empty()) {
    return absl::InvalidArgumentError(
        "--jwt-audience-claim is empty: the audience is always checked, so name its claim");
  }
  if (jwt.tenant.empty() == jwt.tenant_claim.empty())
    return absl::InvalidArgumentError("give either --jwt-tenant or --jwt-tenant-claim");
  if (!jwt.tenant.empty()) RETURN_IF_ERROR(docs::CheckName("--jwt-tenant", jwt.tenant));
  jwt.issuer.keys = *url;
  jwt.issuer.proxies = edge::ProxySettingsOf([](const char* name) { return std::getenv(name); });
  RETURN_IF_ERROR(edge::ChooseProxy(jwt.issuer.proxies, *url).status());
  if (url->is_https) {
    const std::string& file = flags.jwt_ca_file;
    ASSIGN_OR_RETURN(jwt.issuer.trusted_pem,
                     disk::ReadTextFileBlocking(file.empty() ? disk::SystemTrustFile() : file));
  }
  flags.hub.options.app_tokens = jwt;
  return absl::OkStatus();
}

absl::StatusOr<server::ServePlan> HubPlanOf(HubServeFlags& flags) {
  // (The variables are etcd's, and this is not.)
  ASSIGN_OR_RETURN(server::ServePlan plan, flags.node.Plan({}, ".hub"));
  std::vector<runtime::Address> in_the_clear = plan.config.node.client_listen_plain;
  if (!plan.config.client_tls) in_the_clear = plan.config.node.client_listen;
  for (const runtime::Address& address : in_the_clear) {
    if (flags.is_insecure || edge::IsLoopback(address)) continue;
    return absl::InvalidArgumentError(absl::StrCat("--listen-client-urls '", address,
                                                   "': tokens would cross the network in the ",
                                                   "clear: use https, or say --insecure"));
  }
  if (!flags.admin_token_file.empty()) {
    const auto token = server::ReadToken(flags.admin_token_file);
    if (!token.ok()) return token.status();
    flags.hub.options.admin_token_hash = docs::TokenHash(*token);
    if (plan.join) plan.join->token = *token;
  }
  RETURN_IF_ERROR(SettleJwt(flags));
  // Erased users must not stay in a standby's files.
  plan.standby_purges_files = true;
  return plan;
}

void DeclareHubFlags(HubServeFlags& flags) {
  flags.node.Add("Hub", HubTable(flags));
  flags.node.Add("JWTs", JwtTable(flags));
  flags.node.Add("Client limits", server::LimitTable(flags.hub.options.limits));
  flags.node.flag("admin-token-file").overrides_file = true;
  flags.node.flag("insecure").overrides_file = true;
  flags.node.flag("data-dir").row.default_text = "NAME.hub";
  flags.node.flag("disk-reserve-bytes").row.help = "Free disk space below which this node warns";
}

absl::StatusOr<server::ServePlan> PlanHubAgain(const HubServeFlags& running,
                                               server::NextProgram next) {
  HubServeFlags flags;
  DeclareHubFlags(flags);
  flags.node.Retype(running.node, next);
  return HubPlanOf(flags);
}

int RunServe(HubServeFlags& flags) {
  auto plan = HubPlanOf(flags);
  if (plan.ok())
    plan->plan_again = [&flags](server::NextProgram next) { return PlanHubAgain(flags, next); };
  return server::ServeProcess(plan, flags.hub,
                              [](const std::string& text) { PrintError("docs serve", text); });
}

}  // namespace

Command AddDocsServe(CLI::App& docs) {
  CLI::App* const app = docs.add_subcommand("serve", "Run a node of the sync hub");
  app->footer(kHubFooter);
  auto flags = std::make_shared<HubServeFlags>();
  DeclareHubFlags(*flags);
  flags->node.AddTo(*app);
  return {app, [flags] { return RunServe(*flags); }};
}

}  // namespace lockstep::cli
