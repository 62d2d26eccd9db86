#include "server/admin/admin_guard.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/access/credentials.h"
#include "framework/edge/host_names.h"
#include "framework/node/admin_service.h"
#include "framework/node/backup/backup_service.h"
#include "lockstep/module.h"

namespace lockstep::server {
namespace {

class AdminGuard final : public Module {
 public:
  AdminGuard(const ModuleHost& /*host*/, AdminAccess access) : access_(std::move(access)) {}

  void GuardMethods(edge::GrpcRegistry& registry) override {
    const auto guard = [this](Fiber&, const edge::GrpcRequest& call) {
      return edge::GrpcStatus::Of(access_.Check(
          call.peer, call.metadata.Find("authorization").value_or(""), call.client_name));
    };
    for (const char* const method : replica::kUnaryAdminMethods) registry.AddGuard(method, guard);
    registry.AddGuard(replica::kBackupMethod, guard);
  }

 private:
  const AdminAccess access_;
};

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
  AddModule<AdminGuard>(options, access);
  for (replica::GroupOptions& group : options.groups)
    group.modules.push_back(options.modules.back());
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
