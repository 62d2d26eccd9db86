// lockstep docs token: makes, lists and revokes tokens of a hub.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "cli/docs/docs_hub.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/status_macros.h"
#include "server/admin/token_file.h"

namespace lockstep::cli {
namespace {

struct DocsTokenFlags final {
  HubFlags hub;
  docs::Claims claims;
  std::vector<std::string> permissions = {"push", "pull", "read"};
  std::string revoked_file;
  std::string reinstated_file;
  std::string revoked_id;
  bool reinstates_all = false;
  bool lists = false;
};

docs::Document RequestOf(const DocsTokenFlags& flags, const std::string& named) {
  if (flags.reinstates_all) return docs::Document{{"all", docs::Value(true)}};
  if (!flags.revoked_id.empty()) return docs::Document{{"id", flags.revoked_id}};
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

absl::Status PrintTokenLine(docs::ValueRef token) {
  ASSIGN_OR_RETURN(const docs::Claims claims, docs::DecodeClaims(token.bytes));
  docs::Fields fields(token.bytes);
  std::vector<std::string> permissions;
  fields.ForEach("perms", [&](docs::ValueRef name) {
    permissions.emplace_back(name.string());
    return absl::OkStatus();
  });
  const std::string expiry =
      claims.not_after_ms == 0
          ? "never"
          : absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(claims.not_after_ms),
                             absl::UTCTimeZone());
  std::printf("%s  tenant=%s ns=%s perms=%s expires=%s%s%s\n", fields.String("id").c_str(),
              claims.tenant.c_str(), absl::StrJoin(claims.spaces, ",").c_str(),
              absl::StrJoin(permissions, ",").c_str(), expiry.c_str(),
              claims.filters.empty() ? "" : " filtered",
              fields.BoolOr("suspended", false) ? " suspended" : "");
  return absl::OkStatus();
}

absl::Status PrintTokens(const DocsTokenFlags& flags, const std::string& admin) {
  if (flags.claims.spaces.size() != 1)
    return absl::InvalidArgumentError("--list takes at most one namespace in --ns");
  const std::string space = flags.claims.spaces[0] == "*" ? "" : flags.claims.spaces[0];
  std::string after;
  do {
    const docs::Document request{
        {"tenant", flags.claims.tenant}, {"ns", space}, {"after", after}, {"limit", 1000}};
    ASSIGN_OR_RETURN(const docs::Document page,
                     PostToHub(flags.hub, admin, "/v1/tokens/list", request));
    docs::Fields fields(page.view());
    fields.ForEach("tokens", [&](docs::ValueRef token) {
      if (flags.hub.format != "json") return PrintTokenLine(token);
      std::printf("%s\n",
                  docs::ToJson(docs::Document::FromBytes(std::string(token.bytes))).c_str());
      return absl::OkStatus();
    });
    after = fields.StringOr("next", "");
    RETURN_IF_ERROR(fields.status());
  } while (!after.empty());
  return absl::OkStatus();
}

absl::Status ChangeTokens(const DocsTokenFlags& flags, const std::string& admin) {
  const bool reinstates = flags.reinstates_all || !flags.reinstated_file.empty();
  const bool revokes = !flags.revoked_file.empty() || !flags.revoked_id.empty();
  const std::string& file = reinstates ? flags.reinstated_file : flags.revoked_file;
  std::string named;
  if (!file.empty()) {
    ASSIGN_OR_RETURN(named, server::ReadToken(file));
  }
  std::string path = "/v1/tokens";
  if (reinstates || revokes) path += reinstates ? "/reinstate" : "/revoke";
  ASSIGN_OR_RETURN(const docs::Document answer,
                   PostToHub(flags.hub, admin, path, RequestOf(flags, named)));
  const std::string token = docs::Fields(answer.view()).StringOr("token", "");
  if (!token.empty()) std::printf("%s\n", token.c_str());
  return absl::OkStatus();
}

int Run(const DocsTokenFlags& flags) {
  const auto admin = server::ReadToken(flags.hub.token_file);
  if (!admin.ok()) return FailDocs("token", admin.status());
  const absl::Status status =
      flags.lists ? PrintTokens(flags, *admin) : ChangeTokens(flags, *admin);
  return status.ok() ? kExitOk : FailDocs("token", status);
}

}  // namespace

Command AddDocsToken(CLI::App& docs) {
  CLI::App* const app = docs.add_subcommand("token", "Create, list or revoke hub tokens");
  app->footer(R"(
Examples:
  lockstep docs token --hub http://127.0.0.1:2379 --token-file admin.token --tenant acme > laptop.token
  lockstep docs token --token-file admin.token --tenant acme --ns notes --perms pull
  lockstep docs token --token-file admin.token --revoke laptop.token
  lockstep docs token --token-file admin.token --list --tenant acme
  lockstep docs token --token-file admin.token --revoke-id 3f9a0c5d71e2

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
  app->add_option("--revoke-id", flags->revoked_id, "Revoke the token with this id, from --list")
      ->excludes("--revoke", "--reinstate", "--reinstate-all");
  app->add_flag("--list", flags->lists, "List tokens: all, or those that reach --tenant and --ns")
      ->excludes("--revoke", "--reinstate", "--reinstate-all", "--revoke-id");
  return {app, [flags] { return Run(*flags); }};
}

}  // namespace lockstep::cli
