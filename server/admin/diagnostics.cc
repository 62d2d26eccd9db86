#include "server/admin/diagnostics.h"

#include <boost/json.hpp>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/diagnostics/member_report.h"
#include "server/backups/offloaded.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

using diagnostics::AsUtf8;

std::string ShownPath(const std::string& path) {
  std::error_code ignored;
  return AsUtf8(std::filesystem::absolute(path, ignored));
}

boost::json::array SchedulesAsJson(backups::Scheduler& scheduler, const replica::GroupClient& group,
                                   WallTime now) {
  boost::json::array all;
  for (const auto& [name, state] : scheduler.Refresh(group)) {
    all.push_back(boost::json::object{
        {"name", AsUtf8(name)},
        {"source", scheduler.options().schedules.contains(name) ? "flag" : "cluster"},
        {"every_seconds", state->schedule.every / Seconds(1)},
        {"offset_seconds", state->schedule.offset / Seconds(1)},
        {"keep", state->schedule.keep},
        {"target", state->schedule.target},
        {"url", AsUtf8(state->url)},
        {"encrypted", scheduler.options().key.has_value()},
        {"running", state->is_running},
        {"stale", state->IsStale(now)},
        {"last_success", state->last_success()},
        {"last_backup", state->last ? AsUtf8(state->url + state->last->ToString()) : ""},
        {"last_bytes", state->last_bytes},
        {"kept", state->kept},
        {"others", state->others},
        {"failures", state->failures},
        {"error", AsUtf8(state->error)}});
  }
  return all;
}

absl::StatusOr<WallTime> ReadExpiryBlocking(const replica::TlsPort& port) {
  ASSIGN_OR_RETURN(const edge::TlsCredentials credentials, ReadCredentialsBlocking(port));
  ASSIGN_OR_RETURN(const auto context, edge::TlsContext::Make(credentials, port.policy));
  return context->valid_until();
}

boost::json::array CertificatesAsJson(Fiber& fiber, runtime::Offload& offload,
                                      const std::map<std::string, replica::TlsPort>& ports) {
  boost::json::array all;
  for (const auto& [use, port] : ports) {
    const auto expiry = Offloaded(fiber, offload, std::bind_front(ReadExpiryBlocking, port));
    all.push_back(
        boost::json::object{{"use", use},
                            {"file", ShownPath(port.certificate_file)},
                            {"key_file", ShownPath(port.key_file)},
                            {"self_signed", port.self_signed.has_value()},
                            {"expires", (expiry.value_or(WallTime()) - WallTime()) / Seconds(1)},
                            {"error", AsUtf8(std::string(expiry.status().message()))}});
  }
  return all;
}

struct Diagnostics final {
  absl::StatusOr<std::string> operator()(Fiber& fiber, replica::GroupClient& group,
                                         runtime::Environment& environment,
                                         const replica::NodeOptions& options) const {
    ASSIGN_OR_RETURN(boost::json::object report,
                     diagnostics::ReportMember(fiber, group, environment, options));
    report["data_dir"] = data_dir;
    report["certificates"] = CertificatesAsJson(fiber, environment.offload, ports);
    report["backups"] = SchedulesAsJson(*scheduler, group, environment.clock.Wall());
    return boost::json::serialize(report);
  }

  std::string data_dir;
  std::shared_ptr<backups::Scheduler> scheduler;
  std::map<std::string, replica::TlsPort> ports{};  // by use
};

}  // namespace

void AddDiagnostics(const ServePlan& plan, const std::shared_ptr<backups::Scheduler>& scheduler,
                    replica::NodeOptions& options) {
  Diagnostics diagnostics{ShownPath(plan.data_dir), scheduler};
  if (plan.config.client_tls) diagnostics.ports["client"] = *plan.config.client_tls;
  if (plan.config.peer_tls) diagnostics.ports["peer"] = *plan.config.peer_tls;
  options.diagnose = std::move(diagnostics);
}

}  // namespace lockstep::server
