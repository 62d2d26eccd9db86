// `lockstep backup schedule`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/backup/backup_command.h"
#include "cli/doctor/cluster_survey.h"
#include "cli/doctor/commands.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "framework/backups/period_units.h"
#include "framework/backups/schedule.h"
#include "kv/cluster/proto/admin.pb.h"

namespace lockstep::cli::doctor {
namespace {

using health::FormatUnixTime;
using health::Probe;
using health::Report;
using health::Survey;

constexpr char kScheduleCommand[] = "backup schedule";
constexpr char kScheduleFooter[] = R"(
The leader takes each backup, reads it back, and then deletes the oldest. All members need
--backup-target, and --backup-key-file or --backup-unencrypted. A hub or your own service takes its
schedules from --backup-schedule instead of `set`. See docs/operations/backups.md.

Examples:
  lockstep serve --backup-target s3://backups/prod --backup-key-file backup.key
  lockstep backup schedule set nightly --every 24h --offset 3h --keep 14 --archive
  lockstep backup schedule list)";

struct ScheduleFlags final {
  ClientOptions client;
  std::string name;
  std::string every;
  std::string offset = "0s";
  std::string keep = absl::StrCat(backups::Schedule().keep);
  std::string target = backups::kDefaultTarget;
  bool archives_log = false;
  std::string format = "table";
};

// Whichever member leads writes the backups.
void WarnOfClearSchedules(const Survey& survey) {
  for (const Probe& probe : survey.examined) {
    const auto has = [&settings = probe.report->settings](const char* flag) {
      return settings.contains(flag) && !settings.at(flag).empty();
    };
    if (!has("encryption-key-file") || !has("backup-target") || has("backup-key-file")) continue;
    PrintError(kScheduleCommand,
               "warning: the data directory of " + probe.report->name +
                   " is encrypted, but its scheduled backups are not; restart it with "
                   "--backup-key-file instead of --backup-unencrypted");
  }
}

bool ArchivesLog(const Survey& survey, const std::string& name) {
  const Probe* const leader = survey.Leader();
  if (leader == nullptr || leader->report->schedules.empty()) return false;
  const boost::json::value schedules = boost::json::parse(leader->report->schedules_json);
  return std::ranges::any_of(schedules.as_array(), [&](const boost::json::value& schedule) {
    const boost::json::value* const archive = schedule.as_object().if_contains("archive");
    return archive != nullptr && archive->is_object() && schedule.at("name") == name.c_str();
  });
}

int StoreSchedule(const ScheduleFlags& flags, const std::string& settings) {
  const absl::Status valid = settings == "off"
                                 ? backups::CheckName(flags.name)
                                 : backups::ParseSchedule(flags.name, settings).status();
  if (!valid.ok()) return EndBackupCommand(kScheduleCommand, valid);
  admin::v1::SetConfigRequest request;
  request.set_name("backups/" + flags.name);
  request.set_value(settings);
  return RunClient(kScheduleCommand, flags.client, [&](Fiber& fiber, Client& client) -> int {
    const bool stops_archive = settings != "off" && !flags.archives_log &&
                               ArchivesLog(SurveyCluster(fiber, client), flags.name);
    const Client::Answer answer =
        client.Ask(fiber, "/lockstep.admin.v1.Admin/SetConfig", request, Client::Retry::kIfUnseen);
    if (answer.ok()) {
      WriteOutput("OK\n");
      if (stops_archive) {
        PrintError(kScheduleCommand, "warning: this stops the log archive of " + flags.name +
                                         "; to keep it, repeat the command with --archive");
      }
      if (settings != "off") WarnOfClearSchedules(SurveyCluster(fiber, client));
    } else if (answer.last.code == edge::GrpcCode::kUnimplemented ||
               absl::StrContains(answer.failures, "not gRPC")) {
      PrintError(kScheduleCommand,
                 "this service stores no schedules: start its members with --backup-schedule");
      return kExitFailed;
    } else if (absl::StrContains(answer.failures, "no whole number")) {
      PrintError(kScheduleCommand, "this member is too old for schedules: upgrade all members");
    } else {
      PrintError(kScheduleCommand, answer.failures);
    }
    return ExitCodeOf(answer);
  });
}

std::string ScheduleStatus(const Report::Schedule& schedule) {
  if (!schedule.error.empty()) return schedule.error;
  if (schedule.is_running) return "running";
  if (schedule.is_stale) return "stale";
  return schedule.last_success == 0 ? "waiting" : "ok";
}

// A line for each schedule that archives the log.
std::string DescribeArchives(const std::string& schedules_json) {
  std::string lines;
  const boost::json::value schedules = boost::json::parse(schedules_json);
  for (const boost::json::value& schedule : schedules.as_array()) {
    const boost::json::value* const archive = schedule.as_object().if_contains("archive");
    if (archive == nullptr || !archive->is_object()) continue;
    const auto text = [](const boost::json::value& object, const char* name) {
      const boost::json::value* const field = object.as_object().if_contains(name);
      return field != nullptr && field->is_string() ? ForTerminal(field->get_string().c_str()) : "";
    };
    const std::string until = text(*archive, "until");
    const std::string error = text(*archive, "error");
    absl::StrAppend(&lines, text(schedule, "name"), ": the log archive can restore ",
                    until.empty() ? "no current time" : text(*archive, "from") + " to " + until,
                    error.empty() ? "" : ": ", error, "\n");
  }
  return lines;
}

int ListSchedules(const std::string& format, Fiber& fiber, Client& client) {
  const Survey survey = SurveyCluster(fiber, client);
  const Probe* const leader = survey.Leader();
  if (leader == nullptr) {
    for (const Probe& probe : survey.failed)
      PrintError(kScheduleCommand, probe.endpoint + ": " + probe.error);
    PrintError(kScheduleCommand, "no leader has answered: run lockstep doctor");
    return survey.is_reached() ? kExitFailed : kExitUnreachable;
  }
  std::vector<std::vector<std::string>> rows;
  std::string notes = DescribeArchives(leader->report->schedules_json);
  for (const Report::Schedule& one : leader->report->schedules) {
    if (one.others > 0) {
      absl::StrAppend(&notes, one.name, ": ", one.others,
                      " more backups need another key or come from a copy of this cluster. "
                      "Retention leaves them alone.\n");
    }
    rows.push_back({one.name, one.source, absl::FormatDuration(absl::Seconds(one.every_seconds)),
                    one.url, absl::StrCat(one.kept, " of ", one.keep),
                    one.last_success == 0 ? "none" : FormatUnixTime(one.last_success),
                    ScheduleStatus(one)});
  }
  WriteOutput(format == "json" ? leader->report->schedules_json + "\n"
                               : FormatTable({"NAME", "SOURCE", "EVERY", "TARGET", "KEPT",
                                              "LAST BACKUP", "STATUS"},
                                             rows) +
                                     notes);
  if (!rows.empty()) WarnOfClearSchedules(survey);
  return kExitOk;
}

}  // namespace

std::vector<Command> AddBackupSchedule(CLI::App& backup) {
  const auto flags = std::make_shared<ScheduleFlags>();
  CLI::App* const group =
      backup.add_subcommand("schedule", "Set, remove and list backup schedules");
  group->require_subcommand(1)->footer(kScheduleFooter);
  CLI::App* const set = group->add_subcommand("set", "Create or replace a schedule");
  CLI::App* const remove =
      group->add_subcommand("remove", "Remove a schedule, and keep its backups");
  CLI::App* const list = group->add_subcommand("list", "List the schedules and their results");
  for (CLI::App* const app : {set, remove})
    app->add_option("NAME", flags->name, "Name of the schedule")->required();
  set->add_option("--every", flags->every, "Interval, such as 15m, 12h, 1d or 1w")->required();
  set->add_option("--offset", flags->offset,
                  "Start within the interval: 3h is 03:00 UTC with --every 24h")
      ->capture_default_str();
  set->add_option("--keep", flags->keep, "Number of verified backups to retain")
      ->capture_default_str();
  set->add_option("--target", flags->target, "Name of a --backup-target of the members")
      ->capture_default_str();
  set->add_flag("--archive", flags->archives_log,
                "Also send the log to the target every second, for `backup restore --at`");
  list->add_option("-w,--write-out", flags->format, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  for (CLI::App* const app : {set, remove, list}) AddClientFlags(*app, flags->client);
  const auto run_set = [flags] {
    return StoreSchedule(
        *flags, backups::WithPeriodsInHours(absl::StrCat(
                    "every=", flags->every, ":offset=", flags->offset, ":keep=", flags->keep,
                    ":target=", flags->target, flags->archives_log ? ":archive=on" : "")));
  };
  const auto run_list = [flags] {
    return RunClient(kScheduleCommand, flags->client,
                     std::bind_front(ListSchedules, flags->format));
  };
  return {
      {set, run_set}, {remove, [flags] { return StoreSchedule(*flags, "off"); }}, {list, run_list}};
}

}  // namespace lockstep::cli::doctor
