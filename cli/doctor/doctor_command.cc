// `lockstep doctor`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/doctor/cluster_survey.h"
#include "cli/doctor/commands.h"
#include "cli/printed_text.h"
#include "framework/health/assessment.h"

namespace lockstep::cli::doctor {
namespace {

constexpr char kDoctorFooter[] = R"(
Asks all members at once, and changes no data. Every Raft group must read, commit an empty entry and
have all its copies. It also checks disks, quotas, certificates, clocks, settings, zones, upgrades and
scheduled backups. It needs root or the admin token.

Examples:
  lockstep doctor --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep doctor --endpoints https://hub:7700 --token-file admin.token -w json

Exit status: 0 healthy; 1 a problem was found; 2 usage error; 3 no endpoint is reachable; 4 no
problem was found, but something could not be examined.)";

struct DoctorFlags final {
  ClientOptions client;
  int certificate_days = health::AssessOptions().certificate_days;
  std::string format = "simple";
};

// A member's text must not pass for a line with a command.
std::string OneLine(const std::string& text) {
  return absl::StrReplaceAll(ForTerminal(text), {{"\n", "\\n"}, {"\r", "\\r"}});
}

// "Releases: 0.4.0 on n1; 0.5.0 on n2, n3."
std::string DescribeReleases(const health::Survey& survey) {
  std::map<std::string, std::set<std::string>> names;
  for (const health::Probe& probe : survey.examined)
    names[probe.report->release].insert(probe.report->name);
  std::vector<std::string> parts;
  parts.reserve(names.size());
  for (const auto& [release, members] : names) {
    parts.push_back(
        absl::StrCat(release.empty() ? "0.4.0" : release, " on ", absl::StrJoin(members, ", ")));
  }
  return "Release " + absl::StrJoin(parts, "; ") + ".";
}

// A learner may be meant to stay one, so this is no finding.
std::string DescribeLearners(const health::Survey& survey) {
  std::vector<std::string> names;
  for (const health::Report::Member& member : survey.members) {
    if (!member.is_voter) names.push_back(OneLine(survey.NameOf(member.id)));
  }
  if (names.empty()) return "";
  return "Without a vote: " + absl::StrJoin(names, ", ") +
         "; see lockstep member promote --help.\n";
}

std::string AssessmentAsText(const health::Survey& survey, const health::Assessment& assessment) {
  const std::vector<health::Finding>& findings = assessment.findings;
  std::string text;
  for (const health::Finding& finding : findings) {
    absl::StrAppend(&text, health::SeverityName(finding.severity), " [", finding.check, "] ",
                    OneLine(finding.member), finding.member.empty() ? "" : ": ",
                    OneLine(finding.problem), "\n");
    for (const RepairStep& step : finding.repair) {
      absl::StrAppend(&text, "  - ", OneLine(step.text), "\n");
      if (!step.command.empty()) absl::StrAppend(&text, "      ", OneLine(step.command), "\n");
    }
    text += "\n";
  }
  if (survey.examined.empty()) return text + "No member was examined.\n";
  if (!findings.empty() && findings.front().check == "second_cluster")
    return text + "Nothing else is examined while there is more than one cluster.\n";
  // A node that answers may have been removed, or be newer than the list.
  const auto examined = std::ranges::count_if(
      survey.members, [&](const auto& member) { return survey.Find(member.id) != nullptr; });
  absl::StrAppend(&text, "Examined ", examined, " of ", survey.members.size(), " members: ",
                  findings.empty() ? "no problems" : absl::StrCat(findings.size(), " finding(s)"),
                  ".\n", OneLine(DescribeReleases(survey)), "\n");
  if (assessment.tolerance) text += OneLine(DescribeTolerance(*assessment.tolerance)) + "\n";
  text += DescribeLearners(survey);
  if (findings.empty() && survey.examined.front().report->schedules.empty())
    text += "No backups are scheduled; see lockstep backup schedule --help.\n";
  return text;
}

int RunDoctor(const DoctorFlags& flags, Fiber& fiber, Client& client) {
  const health::Survey survey = SurveyCluster(fiber, client);
  const health::Assessment assessment =
      Assess(survey, {flags.certificate_days, ConnectionFlags(flags.client, survey)});
  WriteOutput(flags.format == "json" ? AssessmentAsJson(survey, assessment) + "\n"
                                     : AssessmentAsText(survey, assessment));
  if (!survey.is_reached()) return kExitUnreachable;
  if (assessment.findings.empty()) return kExitOk;
  return assessment.findings.front().severity == Condition::Severity::kUnknown ? kExitUndecided
                                                                               : kExitFailed;
}

}  // namespace

Command AddDoctor(CLI::App& root) {
  const auto flags = std::make_shared<DoctorFlags>();
  CLI::App* const app =
      root.add_subcommand("doctor", "Find what is wrong with a cluster, and how to repair it");
  app->footer(kDoctorFooter);
  flags->client.command_timeout = "3s";
  AddClientFlags(*app, flags->client);
  app->add_option("-w,--write-out", flags->format, "Output format: simple or json")
      ->check(CLI::IsMember({"simple", "json"}))
      ->capture_default_str();
  app->add_option("--certificate-days", flags->certificate_days,
                  "Report certificates that expire within this many days")
      ->check(CLI::Range(0, 36'500))
      ->capture_default_str();
  return {app, [flags] {
            return RunClient("doctor", flags->client, std::bind_front(RunDoctor, *flags));
          }};
}

}  // namespace lockstep::cli::doctor
