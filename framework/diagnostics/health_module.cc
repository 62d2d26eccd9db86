#include "framework/diagnostics/health_module.h"

#include <algorithm>
#include <boost/json.hpp>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/numbers.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/group_evidence.h"
#include "framework/diagnostics/member_report.h"
#include "framework/diagnostics/warning_module.h"
#include "framework/health/assessment.h"
#include "framework/node/admin_service.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/peers/node_methods.h"
#include "lockstep/module.h"

namespace lockstep::diagnostics {
namespace {

constexpr uint32_t kReportCallVersion = 8;  // of the peer protocol
constexpr Duration kPeerReportTimeout = Seconds(3);
// An assessment wakes every group, and adds an entry to its log.
constexpr Duration kAssessmentPause = Seconds(10);
// Twice the longest interval at which Prometheus still keeps a series alive.
constexpr Duration kAssessmentLasts = Seconds(600);
constexpr Duration kMonitoredBackupAge = Seconds(300);

absl::StatusOr<boost::json::object> MakeReport(const HealthOptions& health, Fiber& fiber,
                                               replica::GroupClient& group,
                                               runtime::Environment& environment,
                                               const replica::NodeOptions& node) {
  ASSIGN_OR_RETURN(boost::json::object report, ReportMember(fiber, group, environment, node));
  boost::json::object& settings = report["settings"].emplace_object();
  for (const auto& [name, value] : health.settings) settings[name] = health::AsUtf8(value);
  report["data_dir"] = "";
  report["certificates"].emplace_array();
  report["backups"].emplace_array();
  if (health.add_facts) health.add_facts(fiber, group, environment, report);
  return report;
}

// Its endpoints are the ids of the members.
class HealthModule final : public Module, private health::Reach {
 public:
  HealthModule(const ModuleHost& host, std::shared_ptr<const HealthOptions> options)
      : options_(std::move(options)),
        group_(host.group.client()),
        environment_(host.environment),
        modules_(replica::GroupModules::OfNode(group_)) {
    modules_.examine_cluster = [this](Fiber& fiber) { return ReportCluster(fiber, Duration(0)); };
  }

  void Spawn(fiber::Scope& work) override {
    work.Spawn("health.reports", [this](Fiber& fiber) {
      group_.node_calls().Serve(
          fiber, replica::kHealthReportMethod, [this](Fiber& own, auto, MonoTime) {
            return modules_.node().diagnose(own, group_, environment_, modules_.node());
          });
    });
    work.Spawn("health.monitor", [this](Fiber& fiber) {
      for (;; fiber.SleepFor(kAssessmentPause)) {
        while (!std::exchange(is_wanted_, false)) wanted_.Wait(fiber);
        assessment_ = AssessNow(fiber);
        assessed_at_ = fiber.now();
      }
    });
  }

  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    is_wanted_ = true;
    wanted_.WakeOne();
    text.Gauge("lockstep_build_info", "The release of this program", 1, {{"release", Release()}});
    const bool is_known = assessment_ && fiber.now() - assessed_at_ < kAssessmentLasts;
    const std::string status = is_known ? assessment_->status() : "unknown";
    for (const char* const one : {"healthy", "unknown", "warning", "critical"}) {
      text.Gauge("lockstep_health_status",
                 "1 for the status of the cluster on its leader, and of the member elsewhere",
                 status == one, {{"status", one}});
    }
    if (is_known) WriteAssessment(*assessment_, text);
  }

 private:
  static void WriteAssessment(const health::Assessment& assessment, edge::MetricText& text) {
    std::set<std::tuple<std::string, std::string, std::string>> series;
    for (const health::Finding& one : assessment.findings)
      series.emplace(one.check, health::SeverityName(one.severity), one.member);
    for (const auto& [check, severity, member] : series) {
      text.Gauge("lockstep_health_condition", "1 for each finding of lockstep doctor", 1,
                 {{"check", check}, {"severity", severity}, {"member", member}});
    }
    if (!assessment.tolerance) return;
    text.Gauge("lockstep_health_spare_nodes", "How many nodes the cluster can lose now",
               assessment.tolerance->nodes);
    for (const auto* zones : {&assessment.tolerance->zones, &assessment.tolerance->vital_zones}) {
      for (const std::string& zone : *zones) {
        text.Gauge("lockstep_health_zone_is_spare", "1 if the cluster can lose the zone now",
                   zones == &assessment.tolerance->zones, {{"zone", zone}});
      }
    }
  }

  absl::StatusOr<std::string> ReportCluster(Fiber& fiber, Duration backup_age) {
    if (options_->examine_backups) options_->examine_backups(fiber, group_, backup_age);
    ASSIGN_OR_RETURN(boost::json::object report,
                     MakeReport(*options_, fiber, group_, environment_, modules_.node()));
    AddGroupEvidence(fiber, group_, report);
    return boost::json::serialize(report);
  }

  std::optional<health::Assessment> AssessNow(Fiber& fiber) {
    const std::string self = ShownId(environment_.node);
    const auto own = health::ParseReport(Diagnose(fiber, self, "", Duration(0)).response);
    if (!own.ok()) return std::nullopt;
    if (own->leader != self) return health::AssessAlone(*own);
    const health::Survey survey = health::TakeSurvey(fiber, *this, environment_.clock, {self});
    health::Assessment assessment = health::Assess(survey, {});
    for (health::Finding& one : assessment.findings) one.member = survey.NameOf(one.member);
    return assessment;
  }

  edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint, const std::string& request,
                            Duration /*extra_time*/) override {
    uint64_t id = 0;
    if (!absl::SimpleHexAtoi(endpoint, &id)) return {};
    const NodeId node(id);
    replica::NodeCalls& calls = group_.node_calls();
    const uint32_t version = node == environment_.node ? kReportCallVersion : calls.VersionOf(node);
    if (version > 0 && version < kReportCallVersion)
      return {edge::GrpcCode::kUnimplemented, "it is older", edge::GrpcOutcome::kAnswered, ""};
    absl::StatusOr<std::string> report;
    if (node != environment_.node) {
      report = calls.Call(fiber, node, replica::kHealthReportMethod, "",
                          fiber.now() + kPeerReportTimeout);
    } else if (request == replica::kExamineCluster) {
      report = ReportCluster(fiber, kMonitoredBackupAge);
    } else {
      report = modules_.node().diagnose(fiber, group_, environment_, modules_.node());
    }
    if (report.ok()) return {edge::GrpcCode::kOk, "", edge::GrpcOutcome::kAnswered, *report};
    return {edge::GrpcCode::kUnavailable, std::string(report.status().message()),
            edge::GrpcOutcome::kUnknown, ""};
  }

  std::vector<std::string> EndpointsOf(const health::Report::Member& member,
                                       const std::string& /*via*/) override {
    return {member.id};
  }

  const std::shared_ptr<const HealthOptions> options_;
  replica::GroupClient& group_;
  runtime::Environment& environment_;
  replica::GroupModules& modules_;
  std::optional<health::Assessment> assessment_;
  MonoTime assessed_at_;
  bool is_wanted_ = false;  // since the last assessment began
  fiber::WaitQueue wanted_;
};

}  // namespace

void AddHealthModel(replica::NodeOptions& node, HealthOptions options) {
  const auto shared = std::make_shared<const HealthOptions>(std::move(options));
  node.diagnose = [shared](auto&... arguments) -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(const boost::json::object report, MakeReport(*shared, arguments...));
    return boost::json::serialize(report);
  };
  AddModule(node, {.start = [shared](const ModuleHost& host) {
              if (!host.is_first_group) return;
              host.Start<HealthModule>(shared);
              StartWarningModule(host);
            }});
}

}  // namespace lockstep::diagnostics
