// `lockstep doctor`.
#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cli/doctor/checks.h"
#include "cli/doctor/commands.h"
#include "cli/printed_text.h"

namespace lockstep::cli::doctor {
namespace {

constexpr char kDoctorFooter[] = R"(
Asks all members at once, and changes nothing. It checks the quorum, disks, the quota, certificates,
clocks, slow members, divergence and scheduled backups. It needs root or the admin token.

Examples:
  lockstep doctor --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep doctor --endpoints https://hub:7700 --token-file admin.token -w json

Exit status: 0 healthy; 1 a problem was found; 2 usage error; 3 no endpoint is reachable; 4 no
problem was found, but a member could not be examined.)";

struct DoctorFlags final {
  CheckOptions checks;
  std::string format = "simple";
};

const char* SeverityName(Severity severity) {
  if (severity == Severity::kCritical) return "critical";
  return severity == Severity::kWarning ? "warning" : "unknown";
}

// A member's text must not pass for a line with a command.
std::string OneLine(const std::string& text) {
  return absl::StrReplaceAll(ForTerminal(text), {{"\n", "\\n"}, {"\r", "\\r"}});
}

std::string FindingsAsText(const Survey& survey, const std::vector<Finding>& findings) {
  std::string text;
  for (const Finding& finding : findings) {
    absl::StrAppend(&text, SeverityName(finding.severity), " [", finding.check, "] ",
                    OneLine(finding.member), finding.member.empty() ? "" : ": ",
                    OneLine(finding.problem), "\n");
    for (const RepairStep& step : finding.repair) {
      absl::StrAppend(&text, "  - ", OneLine(step.text), "\n");
      if (!step.command.empty()) absl::StrAppend(&text, "      ", OneLine(step.command), "\n");
    }
    text += "\n";
  }
  if (survey.examined.empty()) return text + "No member was examined.\n";
  absl::StrAppend(
      &text, "Examined ", survey.examined.size(), " of ", survey.members.size(),
      " members: ", findings.empty() ? "no problems" : absl::StrCat(findings.size(), " finding(s)"),
      ".\n");
  if (findings.empty() && survey.examined.front().report->schedules.empty())
    text += "No backups are scheduled; see lockstep backup schedule --help.\n";
  return text;
}

std::string FindingsAsJson(const Survey& survey, const std::vector<Finding>& findings) {
  boost::json::array all;
  for (const Finding& finding : findings) {
    boost::json::array repair;
    for (const RepairStep& step : finding.repair)
      repair.push_back(boost::json::object{{"text", ForTerminal(step.text)},
                                           {"command", ForTerminal(step.command)}});
    all.push_back(boost::json::object{{"check", finding.check},
                                      {"severity", SeverityName(finding.severity)},
                                      {"member", ForTerminal(finding.member)},
                                      {"problem", ForTerminal(finding.problem)},
                                      {"repair", std::move(repair)}});
  }
  const boost::json::object result{{"healthy", findings.empty()},
                                   {"members", survey.members.size()},
                                   {"examined", survey.examined.size()},
                                   {"findings", std::move(all)}};
  return boost::json::serialize(result) + "\n";
}

int RunDoctor(const DoctorFlags& flags, Fiber& fiber, Client& client) {
  const Survey survey = TakeSurvey(fiber, client);
  const std::vector<Finding> findings = Diagnose(survey, flags.checks);
  WriteOutput(flags.format == "json" ? FindingsAsJson(survey, findings)
                                     : FindingsAsText(survey, findings));
  if (!survey.is_reached()) return kExitUnreachable;
  if (findings.empty()) return kExitOk;
  return findings.front().severity == Severity::kUnknown ? kExitUndecided : kExitFailed;
}

}  // namespace

Command AddDoctor(CLI::App& root) {
  const auto flags = std::make_shared<DoctorFlags>();
  CLI::App* const app =
      root.add_subcommand("doctor", "Find what is wrong with a cluster, and how to repair it");
  app->footer(kDoctorFooter);
  flags->checks.client.command_timeout = "3s";
  AddClientFlags(*app, flags->checks.client);
  app->add_option("-w,--write-out", flags->format, "Output format: simple or json")
      ->check(CLI::IsMember({"simple", "json"}))
      ->capture_default_str();
  app->add_option("--certificate-days", flags->checks.certificate_days,
                  "Report certificates that expire within this many days")
      ->check(CLI::Range(0, 36'500))
      ->capture_default_str();
  return {app, [flags] {
            return RunClient("doctor", flags->checks.client, std::bind_front(RunDoctor, *flags));
          }};
}

}  // namespace lockstep::cli::doctor
