#include "server/admin/diagnostics.h"

#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "disk/exhausted_resource.h"
#include "disk/file_thread.h"
#include "disk/rereading.h"
#include "framework/base/errno_status.h"
#include "framework/base/status_macros.h"
#include "framework/crypto/primitives.h"
#include "framework/diagnostics/health_module.h"
#include "framework/diagnostics/restart_module.h"
#include "framework/edge/tls/tls_expiry.h"
#include "server/admin/key_files.h"
#include "server/backups/archive_health.h"
#include "server/backups/offloaded.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

using health::AsUtf8;

// A report must still come within the 3 s that its readers wait.
constexpr Duration kReportFilePatience = Seconds(1);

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
        {"unexamined", state->is_to_examine},
        {"stale", state->IsStale(now)},
        {"last_success", state->last_success()},
        {"last_backup", state->last ? AsUtf8(state->url + state->last->ToString()) : ""},
        {"last_bytes", state->last_bytes},
        {"kept", state->kept},
        {"others", state->others},
        {"failures", state->failures},
        {"error", AsUtf8(state->error)}});
    if (state->schedule.archives_log) all.back().as_object()["archive"] = ArchiveAsJson(*state);
  }
  return all;
}

// Whichever member leads writes the backups, so another key or target shows only at a restore.
void AddBackupSettings(const backups::SchedulerOptions& options,
                       std::map<std::string, std::string>& settings) {
  if (options.targets.empty()) return;
  settings["backup-target"] = AsUtf8(absl::StrJoin(options.targets, ",", absl::PairFormatter("=")));
  std::string& key = settings["backup-key-file"];
  if (!options.key) return;
  const crypto::SecretKey digest =
      crypto::HmacSha256(*options.key, "lockstep backup key fingerprint");
  key = "a key with the fingerprint " +
        absl::BytesToHexString(std::string(digest.bytes().substr(0, 4)));
}

struct Expiry final {
  WallTime own;
  std::optional<WallTime> authority;
};

absl::StatusOr<Expiry> ReadExpiryBlocking(const replica::TlsPort& port) {
  ASSIGN_OR_RETURN(const edge::TlsCredentials credentials, ReadCredentialsBlocking(port));
  ASSIGN_OR_RETURN(const auto context, edge::TlsContext::Make(credentials, port.policy));
  return Expiry{context->valid_until(), edge::AuthorityValidUntil(credentials)};
}

boost::json::array ReadCertificatesBlocking(const std::map<std::string, replica::TlsPort>& ports) {
  boost::json::array all;
  for (const auto& entry : ports) {
    const std::string& use = entry.first;
    const replica::TlsPort& port = entry.second;
    const auto expiry = ReadExpiryBlocking(port);
    const auto add = [&](const std::string& name, const std::string& file, WallTime until) {
      all.push_back(boost::json::object{{"use", name},
                                        {"file", ShownPath(file)},
                                        {"key_file", ShownPath(port.key_file)},
                                        {"self_signed", port.self_signed.has_value()},
                                        {"expires", (until - WallTime()) / Seconds(1)},
                                        {"error", AsUtf8(std::string(expiry.status().message()))}});
    };
    add(use, port.certificate_file, expiry.ok() ? expiry->own : WallTime());
    if (!expiry.ok() || !expiry->authority) continue;
    add(use + " CA", port.trusted_file.empty() ? port.certificate_file : port.trusted_file,
        *expiry->authority);
  }
  return all;
}

struct FileFacts final {
  boost::json::array certificates;
  std::vector<Condition> conditions;
};

Condition FileHangs(const absl::Status& why) {
  return {Condition::Severity::kWarning,
          "file_hangs",
          AsUtf8(std::string(why.message())),
          {{"Keep it running. On its host, look for a disk or a network mount that does not "
            "answer."}}};
}

// Reports on the certificates and keys in the operator's files.
class FileExaminer final {
 public:
  FileExaminer(std::map<std::string, replica::TlsPort> ports, const ServePlan& plan)
      : ports_(std::move(ports)), keys_(plan) {}

  void AddFacts(Fiber& fiber, runtime::Offload& offload, boost::json::object& report) const {
    const bool cannot_restart =
        std::ranges::any_of(report["conditions"].as_array(), [](const boost::json::value& one) {
          return one.at("check").as_string() == diagnostics::kCannotRestart;
        });
    const auto read = [ports = ports_, keys = keys_,
                       cannot_restart]() -> absl::StatusOr<FileFacts> {
      const disk::Rereading rereading;
      return FileFacts{ReadCertificatesBlocking(ports), keys.ExamineBlocking(cannot_restart)};
    };
    const auto facts = ports_.empty() && !keys_.has_files() ? Offloaded(fiber, offload, read)
                                                            : thread_.Run(fiber, offload, read);
    if (!facts.ok()) return health::AddCondition(FileHangs(facts.status()), report);
    report["certificates"] = facts->certificates;
    for (const Condition& one : facts->conditions) health::AddCondition(one, report);
  }

 private:
  std::map<std::string, replica::TlsPort> ports_;  // by use
  KeyFiles keys_;
  disk::FileThread thread_{kReportFilePatience};
};

// RocksDB's errors have only the errno's words.
void NameResource(Fiber& fiber, runtime::Offload& offload, const std::string& data_dir,
                  boost::json::object& report) {
  if (!report.contains("disk_error")) return;
  const std::string error = report["disk_error"].as_string().c_str();
  const std::string resource = Offloaded(fiber, offload, [&] {
    return disk::ExhaustedResourceBlocking(base::ErrnoIn(error), data_dir);
  });
  if (error.find(resource) == std::string::npos) report["disk_error"] = error + "; " + resource;
}

Condition ForceIsLeftOn() {
  return {Condition::Severity::kWarning,
          "force_left_on",
          "it runs with --force-new-cluster, so it cannot start before the other members, and a "
          "snapshot of its volume would start no new history",
          {{"Remove the flag from its configuration, and restart it.", "", true},
           {"Until you add members with --join, it has the only copy of the data."}}};
}

}  // namespace

void AddDiagnostics(const ServePlan& plan, const std::shared_ptr<backups::Scheduler>& scheduler,
                    replica::NodeOptions& options) {
  std::map<std::string, replica::TlsPort> ports;  // by use
  if (plan.config.client_tls) ports["client"] = *plan.config.client_tls;
  if (plan.config.peer_tls) ports["peer"] = *plan.config.peer_tls;
  if (plan.config.metrics_tls) ports["metrics"] = *plan.config.metrics_tls;
  if (const auto& own = plan.config.peer_dial_tls;
      own && !own->certificate_file.empty() &&
      (!plan.config.peer_tls || own->certificate_file != plan.config.peer_tls->certificate_file))
    ports["peer-client"] = *own;
  diagnostics::HealthOptions health{.settings = plan.shared_settings};
  health.settings["encryption-key-file"] = plan.is_encrypted ? "set" : "";
  AddBackupSettings(scheduler->options(), health.settings);
  health.add_facts = [scheduler, files = FileExaminer(ports, plan),
                      data_dir = ShownPath(plan.data_dir), is_forced = plan.forces_new_cluster](
                         Fiber& fiber, replica::GroupClient& group,
                         runtime::Environment& environment, boost::json::object& report) {
    report["data_dir"] = data_dir;
    NameResource(fiber, environment.offload, data_dir, report);
    files.AddFacts(fiber, environment.offload, report);
    report["backups"] = SchedulesAsJson(*scheduler, group, environment.clock.Wall());
    for (const Condition& one : ExamineArchives(scheduler->Refresh(group)))
      health::AddCondition(one, report);
    if (is_forced) health::AddCondition(ForceIsLeftOn(), report);
  };
  health.examine_backups = std::bind_front(&backups::Scheduler::Examine, scheduler);
  diagnostics::AddHealthModel(options, std::move(health));
}

}  // namespace lockstep::server
