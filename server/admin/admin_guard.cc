#include "server/admin/admin_guard.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/access/credentials.h"
#include "framework/edge/host_names.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_service.h"

namespace lockstep::server {
namespace {

void GuardGroup(const AdminAccess& access, decltype(replica::GroupOptions::add_services)& add) {
  add = [access, add_own = std::move(add)](edge::GrpcRegistry& registry,
                                           replica::GroupClient& client,
                                           runtime::Environment& environment) {
    if (add_own) add_own(registry, client, environment);
    const auto guard = [access](Fiber&, const edge::GrpcRequest& call) {
      return edge::GrpcStatus::Of(access.Check(
          call.peer, call.metadata.Find("authorization").value_or(""), call.client_name));
    };
    for (const char* const method : replica::kUnaryAdminMethods) registry.AddGuard(method, guard);
    registry.AddGuard(replica::kBackupMethod, guard);
  };
}

}  // namespace

absl::Status AdminAccess::Check(const runtime::Address& peer, absl::string_view authorization,
                                absl::string_view common_name) const {
  if (token.empty() && common_names.empty()) {
    if (edge::IsOnThisHost(peer)) return absl::OkStatus();
    return absl::PermissionDeniedError(
        "this member accepts admin calls only over loopback or a Unix socket: start it with "
        "--admin-token-file or --admin-cert-cn");
  }
  if (access::MatchesSecret(std::string(access::BearerToken(authorization)), token))
    return absl::OkStatus();
  if (!common_name.empty() && std::ranges::count(common_names, std::string(common_name)) > 0)
    return absl::OkStatus();
  return absl::UnauthenticatedError(token.empty()
                                        ? "admin calls need a client certificate that "
                                          "--admin-cert-cn names: pass --cert and --key"
                                        : "the admin token is missing or wrong: pass --token-file");
}

void GuardAdminMethods(const AdminAccess& access, replica::NodeOptions& options) {
  GuardGroup(access, options.add_services);
  for (replica::GroupOptions& group : options.groups) GuardGroup(access, group.add_services);
  if (options.backup.authorize_http) return;
  // A web page can make a browser post to loopback, so HTTP/1.1 always needs the token.
  options.backup.authorize_http =
      [token = access.token](
          Fiber&, const edge::HttpRequest& request) -> std::optional<edge::HttpResponse> {
    if (access::MatchesSecret(access::BearerToken(request), token)) return std::nullopt;
    return access::Unauthorized("the admin token is missing or wrong\n");
  };
}

}  // namespace lockstep::server
