// What an operator has set up wrongly or left unfinished: settings, upgrades, backups and zones.
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/health/checks.h"

namespace lockstep::health {
namespace {

using enum Condition::Severity;

// From a value to the names of the members that have it.
using MembersByValue = std::map<std::string, std::vector<std::string>>;

std::string DescribeValues(const MembersByValue& values) {
  return absl::StrJoin(values, "; ", [](std::string* out, const auto& one) {
    absl::StrAppend(out, one.first.empty() ? "unset" : one.first, " on ",
                    absl::StrJoin(one.second, ", "));
  });
}

void CheckSchedule(const Report& report, const Report::Schedule& schedule, Findings& findings) {
  if (!schedule.is_stale && schedule.error.empty()) {
    if (schedule.last_success != 0 && !schedule.is_unexamined) return;
    return findings.push_back(
        {kUnknown,
         "backup_unconfirmed",
         report.name,
         "it has not yet found a backup of the schedule " + schedule.name + " that opens",
         {{"Wait for the target's answer, or for the first backup.",
           "lockstep backup schedule list"}}});
  }
  std::string problem = schedule.last_success == 0
                            ? "no backup of the schedule " + schedule.name + " is known"
                            : absl::StrCat("the last backup of the schedule ", schedule.name,
                                           " is from ", FormatUnixTime(schedule.last_success));
  if (!schedule.error.empty()) problem += ": " + schedule.error;
  findings.push_back(
      {schedule.is_stale ? kCritical : kWarning,
       schedule.is_stale ? "backup_stale" : "backup_failing",
       report.name,
       problem,
       {{schedule.error.empty() ? "Backups take longer than the interval: check the target, or "
                                  "choose a longer interval."
                                : "Make " + schedule.url +
                                      " reachable and writable, with room for a backup. The "
                                      "leader retries within 5 minutes."},
        {"Meanwhile, take a backup by hand.",
         "lockstep backup create manual.backup" + BackupKeyFlag(schedule)}}});
}

// "n1, n2"
std::string NamesInZone(const Survey& survey, const Report::Group& group, const std::string& zone) {
  std::vector<std::string> names;
  for (const std::string& id : group.voters) {
    if (survey.ZoneOf(id) == zone) names.push_back(survey.NameOf(id));
  }
  std::ranges::sort(names);
  return absl::StrJoin(names, ", ");
}

bool DependsOnZone(const Survey& survey, const Report::Group& group, const std::string& zone) {
  std::set<std::string> others;
  for (const std::string& id : group.voters) {
    if (survey.ZoneOf(id) != zone) others.insert(id);
  }
  return group.outgoing.empty() && SpareVoters(group, others) < 0;
}

}  // namespace

void CheckSettings(const Survey& survey, Findings& findings) {
  std::map<std::string, MembersByValue> settings;
  std::set<std::string> releases;
  for (const Probe& probe : survey.examined) {
    releases.insert(probe.report->release);
    for (const auto& [name, value] : probe.report->settings)
      settings[name][value].push_back(probe.report->name);
  }
  // Its default is each release's newest protocol, and CheckUpgrade reports the releases.
  if (releases.size() > 1) settings.erase("max-protocol-version");
  for (const auto& [name, values] : settings) {
    if (values.size() == 1) continue;
    findings.push_back(
        {kWarning,
         "settings_differ",
         "",
         absl::StrCat("the members differ in --", name, ": ", DescribeValues(values)),
         {{"Give all members the same value. Restart one at a time, each once lockstep member "
           "check NAME --wait succeeds."}}});
  }
}

void CheckUpgrade(const Survey& survey, Findings& findings) {
  MembersByValue releases;
  for (const Probe& probe : survey.examined) {
    const std::string& release = probe.report->release;
    releases[release.empty() ? "0.4.0" : release].push_back(probe.report->name);
  }
  if (releases.size() > 1) {
    return findings.push_back(
        {kWarning,
         "upgrade_unfinished",
         "",
         "the members run different releases: " + DescribeValues(releases),
         {{"Upgrade the others, one at a time (docs/operations/upgrade.md)."}}});
  }
  // The command needs all members.
  const auto can_upgrade = [](const Probe& probe) { return probe.report->can_upgrade; };
  if (survey.examined.size() < survey.members.size() || !survey.HasLeader() ||
      !std::ranges::all_of(survey.examined, can_upgrade))
    return;
  findings.push_back({kWarning,
                      "upgrade_unfinished",
                      "",
                      "all members run a newer program, but its features are still off",
                      {{"Once you will not go back to the older program, finish the upgrade.",
                        "lockstep upgrade finish"}}});
}

void CheckBackups(const Survey& survey, Findings& findings) {
  for (const Probe& probe : survey.examined) {
    const Report& report = *probe.report;
    for (const Report::Schedule& schedule : report.schedules) {
      if (schedule.url.empty()) {
        findings.push_back({kWarning,
                            "backup_misconfigured",
                            report.name,
                            "it cannot run the schedule " + schedule.name,
                            {{schedule.error, "", true}}});
      } else if (&probe == survey.Leader()) {
        CheckSchedule(report, schedule, findings);
      }
      for (const Probe& other : survey.examined) {
        if (schedule.source != "flag" ||
            std::ranges::count(other.report->schedules, schedule.name, &Report::Schedule::name) > 0)
          continue;
        findings.push_back({kWarning,
                            "backup_misconfigured",
                            other.report->name,
                            absl::StrCat("it lacks ", report.name, "'s schedule ", schedule.name,
                                         ", which stops while it leads"),
                            {{"Start all members with the same --backup-schedule.", "", true}}});
      }
    }
  }
}

// With two zones, one of them always has half of the voters.
void CheckZones(const Survey& survey, Findings& findings) {
  const std::set<std::string> zones = ZonesOf(survey);
  // A demotion would make an outage worse, and the voters may be about to change.
  if (zones.size() < 3 || survey.groups().empty() || HasFinding(findings, "member_down")) return;
  const Report::Group& main = survey.groups().front();
  for (const std::string& zone : zones) {
    if (!DependsOnZone(survey, main, zone)) continue;
    findings.push_back(
        {kWarning,
         "zone_majority",
         "",
         absl::StrCat("the loss of zone ", zone,
                      " would stop the whole cluster: it has the voters ",
                      NamesInZone(survey, main, zone), ", of ", main.voters.size(),
                      " that the main group and any timestamp oracle have"),
         {{"Demote voters of this zone with lockstep member demote, or add voters in others, until "
           "it has less than half of them. A learner keeps its partitions.",
           "lockstep member list"}}});
  }
}

}  // namespace lockstep::health
