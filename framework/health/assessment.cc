#include "framework/health/assessment.h"

#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "framework/health/checks.h"

namespace lockstep::health {
namespace {

// An online backup reads every group, so none succeeds while one has no quorum.
void PostponeBackups(Findings& findings) {
  const auto is_loss = [](const Finding& one) { return one.check.ends_with("quorum_lost"); };
  if (std::ranges::none_of(findings, is_loss)) return;
  for (Finding& finding : findings) {
    if (finding.check == "backup_failing" || finding.check == "backup_stale")
      finding.repair = {{"Restore the lost quorum first: a backup needs every group."}};
  }
}

// No advice may take a quorum away that other advice is still restoring.
void GuardStops(const Survey& survey, Finding& finding) {
  const auto stop = std::ranges::find(finding.repair, true, &RepairStep::stops_member);
  if (stop == finding.repair.end() || finding.member.empty()) return;
  // With fewer voters, each restart is an outage, and the check would never pass.
  if (std::ranges::count(survey.members, true, &Report::Member::is_voter) < 3) return;
  finding.repair.insert(stop, {"The next step restarts the member. Wait until it is safe to stop.",
                               "lockstep member check " + ShellWord(finding.member) + " --wait"});
}

void AddConnectionFlags(const std::string& flags, Finding& finding) {
  for (RepairStep& step : finding.repair) {
    if (step.command.starts_with("lockstep ") && !absl::StrContains(step.command, " --data-dir "))
      step.command += flags;
  }
}

boost::json::array TextsAsJson(const std::vector<std::string>& texts) {
  boost::json::array all(texts.begin(), texts.end());
  return all;
}

boost::json::array NodesAsJson(const Survey& survey) {
  boost::json::array all;
  for (const Report::Member& member : survey.members) {
    const Probe* const probe = survey.Find(member.id);
    all.push_back(boost::json::object{{"id", member.id},
                                      {"name", member.name},
                                      {"examined", probe != nullptr},
                                      {"release", probe != nullptr ? probe->report->release : ""},
                                      {"zone", survey.ZoneOf(member.id)}});
  }
  return all;
}

}  // namespace

Assessment Assess(const Survey& survey, const AssessOptions& options) {
  Assessment assessment;
  Findings& findings = assessment.findings;
  // A standby has no leader and knows no other member, and the repairs for that would destroy it.
  for (const Probe& probe : survey.examined) {
    for (const Condition& one : probe.report->conditions) {
      if (one.check == "standby" && probe.report->leader.empty())
        findings.push_back({one.severity, one.check, probe.report->name, one.problem, one.repair});
    }
  }
  if (!findings.empty()) return assessment;
  CheckSecondCluster(survey, findings);
  // All other advice assumes that the members belong together.
  if (!findings.empty()) return assessment;
  // Nor may it lead anyone to discard a side of a conflict.
  CheckLogConflicts(survey, findings);
  for (Finding& finding : findings) AddConnectionFlags(options.connection_flags, finding);
  if (!findings.empty()) return assessment;
  CheckMembership(survey, findings);
  CheckClocks(survey, findings);
  CheckDivergence(survey, findings);
  for (const Probe& probe : survey.examined) CheckMember(*probe.report, options, findings);
  CheckSpeed(survey, findings);
  CheckBackups(survey, findings);
  CheckSettings(survey, findings);
  CheckUpgrade(survey, findings);
  CheckZones(survey, findings);
  CheckGroups(survey, findings);
  PostponeBackups(findings);
  std::ranges::stable_sort(findings, {}, &Finding::severity);
  for (Finding& finding : findings) {
    GuardStops(survey, finding);
    AddConnectionFlags(options.connection_flags, finding);
  }
  assessment.tolerance = MeasureTolerance(survey);
  return assessment;
}

Assessment AssessAlone(const Report& report) {
  using enum Condition::Severity;
  Assessment assessment;
  Findings& findings = assessment.findings;
  if (report.leader.empty())
    findings.push_back({kCritical, "no_leader", report.name, "it knows no leader"});
  if (!report.second_cluster.empty())
    findings.push_back({kCritical, "second_cluster", report.name, report.second_cluster});
  CheckMember(report, {}, findings);
  std::ranges::stable_sort(findings, {}, &Finding::severity);
  return assessment;
}

std::string AssessmentAsJson(const Survey& survey, const Assessment& assessment) {
  boost::json::array all;
  for (const Finding& finding : assessment.findings) {
    boost::json::array repair;
    for (const RepairStep& step : finding.repair) {
      repair.push_back(
          boost::json::object{{"text", AsUtf8(step.text)}, {"command", AsUtf8(step.command)}});
    }
    all.push_back(boost::json::object{{"check", finding.check},
                                      {"severity", SeverityName(finding.severity)},
                                      {"member", AsUtf8(finding.member)},
                                      {"problem", AsUtf8(finding.problem)},
                                      {"repair", std::move(repair)}});
  }
  boost::json::object result{
      {"healthy", assessment.findings.empty()}, {"status", assessment.status()},
      {"members", survey.members.size()},       {"examined", survey.examined.size()},
      {"groups", survey.groups().size()},       {"can_lose", nullptr},
      {"nodes", NodesAsJson(survey)},           {"findings", std::move(all)}};
  if (const std::optional<Tolerance>& tolerance = assessment.tolerance) {
    result["can_lose"] = boost::json::object{{"nodes", tolerance->nodes},
                                             {"zones", TextsAsJson(tolerance->zones)},
                                             {"vital_zones", TextsAsJson(tolerance->vital_zones)},
                                             {"text", DescribeTolerance(*tolerance)}};
  }
  return boost::json::serialize(result);
}

std::string DescribeTolerance(const Tolerance& tolerance) {
  std::string text = tolerance.nodes == 0
                         ? "The cluster may not survive the loss of one more node"
                         : absl::StrCat("The cluster can lose any ", tolerance.nodes,
                                        tolerance.nodes == 1 ? " node" : " nodes");
  if (!tolerance.zones.empty())
    absl::StrAppend(&text, ". It can lose zone ", absl::StrJoin(tolerance.zones, " or "));
  if (!tolerance.vital_zones.empty())
    absl::StrAppend(&text, ". It cannot lose zone ", absl::StrJoin(tolerance.vital_zones, " or "));
  return text + ".";
}

std::string NewestBackupFlags(const Survey& survey) {
  const Report::Schedule* const schedule = survey.NewestBackup();
  if (schedule == nullptr) return "";
  return "--backup " + ShellWord(schedule->last_backup) + BackupKeyFlag(*schedule);
}

std::string ShellWord(const std::string& text) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("/.,:_-", c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
  return "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

}  // namespace lockstep::health
