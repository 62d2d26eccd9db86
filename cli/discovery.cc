#include "cli/discovery.h"

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "server/bootstrap/srv_discovery.h"

namespace lockstep::cli {

absl::StatusOr<std::vector<std::string>> DiscoverBlocking(const std::string& domain,
                                                          const std::string& service,
                                                          bool only_tls) {
  const std::string suffix = absl::StrCat(service.empty() ? "" : "-" + service, "._tcp.", domain);
  std::vector<std::string> endpoints;
  for (const bool is_tls : {true, false}) {
    if (only_tls && !is_tls) continue;
    const auto found =
        server::LookUpSrvBlocking(absl::StrCat("_etcd-client", is_tls ? "-ssl" : "", suffix));
    if (absl::IsUnavailable(found.status())) continue;
    if (!found.ok()) return found.status();
    for (const std::string& address : *found) {
      endpoints.push_back(absl::StrCat(is_tls ? "https://" : "http://", address));
    }
  }
  if (!endpoints.empty()) return endpoints;
  return absl::NotFoundError(absl::StrCat("--discovery-srv: there is no SRV record _etcd-client",
                                          only_tls ? "-ssl" : "", suffix));
}

}  // namespace lockstep::cli
