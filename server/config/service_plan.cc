#include "server/config/service_plan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"

namespace lockstep::server {
namespace {

constexpr size_t kAdminTokenBytesMin = 16;
constexpr char kServiceDirectoryEnding[] = ".lockstep";

absl::Status AdvertiseByDefault(const std::string& listen, const char* flag, std::string& urls) {
  if (!urls.empty()) return absl::OkStatus();
  for (const char* const wildcard : {"//0.0.0.0:", "//[::]:", "//:"}) {
    if (!absl::StrContains(listen, wildcard)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(flag, " is missing: other hosts cannot dial ", listen));
  }
  urls = listen;
  return absl::OkStatus();
}

absl::Status CheckAdmin(const AdminAccess& admin, const replica::NodeConfig& config) {
  const std::string& token = admin.token;
  if (!token.empty() &&
      (token.size() < kAdminTokenBytesMin || !std::ranges::all_of(token, absl::ascii_isgraph))) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the admin token needs at least ", kAdminTokenBytesMin,
        " ASCII characters without spaces: make one with `head -c 32 /dev/urandom | base64`"));
  }
  if (admin.common_names.empty() || (config.client_tls && config.client_tls->policy.names_clients))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--admin-cert-cn needs https client URLs, --trusted-ca-file and --client-cert-auth");
}

}  // namespace

absl::Status CheckServiceName(const std::string& service) {
  if (service.empty()) return absl::InvalidArgumentError("the service's name is empty");
  // `lockstep backup restore` would rewrite the rows as if they were that service's.
  if (service != "kv" && service != "hub" && service != replica::kUnnamedService)
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the service name '", service, "' is reserved by Lockstep: choose another"));
}

absl::StatusOr<ServePlan> ServicePlanOf(const std::string& service, ServeSettings settings,
                                        const AdminAccess& admin) {
  const HostFacts host = ReadHostFactsBlocking(settings, kServiceDirectoryEnding);
  return ServicePlanOf(service, std::move(settings), admin, host);
}

absl::StatusOr<ServePlan> ServicePlanOf(const std::string& service, ServeSettings settings,
                                        const AdminAccess& admin, const HostFacts& host) {
  RETURN_IF_ERROR(CheckServiceName(service));
  replica::NodeSettings& node = settings.node;
  if (node.initial_cluster_token.empty()) node.initial_cluster_token = service;
  RETURN_IF_ERROR(AdvertiseByDefault(node.listen_client_urls, "--advertise-client-urls",
                                     node.advertise_client_urls));
  RETURN_IF_ERROR(AdvertiseByDefault(node.listen_peer_urls, "--initial-advertise-peer-urls",
                                     node.initial_advertise_peer_urls));
  ASSIGN_OR_RETURN(ServePlan plan, PlanOf(settings, kServiceDirectoryEnding, host));
  RETURN_IF_ERROR(CheckAdmin(admin, plan.config));
  plan.admin = admin;
  if (plan.join) plan.join->token = admin.token;
  return plan;
}

}  // namespace lockstep::server
