// What is wrong with single members: disks, certificates, clocks, speed and their modules.
#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "framework/health/checks.h"
#include "framework/replica/time_jumps.h"

namespace lockstep::health {
namespace {

using enum Condition::Severity;

constexpr int64_t kClockSkewMsMax = 1000;
constexpr int64_t kTimeStepMsMax = replica::kTimeStepMax / Milliseconds(1);
constexpr int64_t kRoundTripMsMax = 500;
constexpr int64_t kLagEntriesMax = 5000;
constexpr int64_t kDaySeconds = 86'400;

std::string AheadOrBehind(int64_t ms) {
  return absl::StrCat(absl::FormatDuration(absl::Seconds(std::abs(ms) / 1000)),
                      ms > 0 ? " ahead of " : " behind ");
}

bool HasAlarm(const Report& report, const std::string& alarm) {
  return std::ranges::count(report.alarms, alarm) > 0;
}

Finding ConflictFinding(const std::string& name, const std::string& id, const std::string& cause,
                        const std::string& backup) {
  return {kCritical,
          "divergence",
          name,
          "it has stopped serving, and keeps its data: " + cause,
          {{"Stop the member, and save its side on its host.", backup},
           {"To keep the leader's side, remove the member. Then start it with a new --data-dir and "
            "--join.",
            id.empty() ? "" : "lockstep member remove " + ShellWord(id)},
           {"To keep this member's side instead, stop all others and start it with "
            "--force-new-cluster (docs/operations/storage.md, \"Conflicting logs\")."}}};
}

// Empty if the member keeps up.
std::string Slowness(const Probe& probe) {
  if (probe.report->has_slow_fsync)
    return "an fsync of its log took a second or more in the last minute";
  if (probe.report->awaits_state) return "it is fetching the leader's state";
  if (probe.lag > kLagEntriesMax) return absl::StrCat("it is ", probe.lag, " entries behind");
  if (probe.round_trip_ms > kRoundTripMsMax)
    return absl::StrCat("its fastest answer took ", probe.round_trip_ms, " ms");
  return "";
}

std::vector<RepairStep> RenewalSteps(const Report::Certificate& certificate) {
  const std::string file = ShellWord(certificate.file);
  const std::string key = ShellWord(certificate.key_file);
  if (absl::EndsWith(certificate.use, " CA")) {
    return {
        {"Append a new CA to this file on all members and clients. Then replace the "
         "certificates that the old one has signed, and remove it (docs/operations/tls.md)."}};
  }
  if (certificate.is_self_signed) {
    return {
        {"On its host, delete the self-signed certificate. The member makes a new one when you "
         "restart it.",
         absl::StrCat("rm ", file, " ", key), true}};
  }
  return {
      {"Have your CA renew it and replace the file; the member reloads it within 10 s. If the CA's "
       "files are in $CA, this keeps the names and the key:",
       absl::StrCat("openssl x509 -x509toreq -copy_extensions copy -in ", file, " -key ", key,
                    " | openssl x509 -req -copy_extensions copy -days 365",
                    R"( -CA "$CA/ca.pem" -CAkey "$CA/ca-key.pem" -out )", file, ".new && mv ", file,
                    ".new ", file)}};
}

// The error is worded by disk/exhausted_resource.cc and the C library.
RepairStep StepAgainstLimit(const std::string& error, const std::string& directory) {
  const std::string resumes = " The member resumes by itself.";
  if (absl::StrContains(error, "quota")) {
    return {
        "On its host, raise the quota of the member's user, group or project, or delete other "
        "files that count against it." +
        resumes};
  }
  if (absl::StrContains(error, "LimitFSIZE")) {
    return {
        "On its host, lift the limit with `prlimit --fsize=unlimited --pid PID`, and also where "
        "the member is started." +
        resumes};
  }
  if (absl::StrContains(error, "File too large"))
    return {"Stop the member, and move its data to a file system that allows larger files."};
  if (absl::StrContains(error, "inodes"))
    return {"On its host, delete files outside the data directory." + resumes,
            "df -i " + directory};
  return {
      "On its host, check the pool or server behind this file system, which may be full." + resumes,
      "df -h " + directory};
}

void CheckDisk(const Report& report, Findings& findings) {
  if (!report.is_disk_full) return;
  const std::string directory = ShellWord(report.data_dir);
  // With a reserve of 0, the last blocks of a full disk may still count as free.
  constexpr int64_t kFewBytes = int64_t{1} << 20;
  if (!report.disk_error.empty() &&
      report.disk_free_bytes >= std::max(report.disk_reserve_bytes, kFewBytes)) {
    findings.push_back(
        {kCritical,
         "disk_full",
         report.name,
         absl::StrCat("it cannot write, although its disk has ", ShownBytes(report.disk_free_bytes),
                      " free: ", report.disk_error),
         {StepAgainstLimit(report.disk_error, directory)}});
    return;
  }
  findings.push_back(
      {kCritical,
       "disk_full",
       report.name,
       absl::StrCat("it is out of disk space: ", ShownBytes(report.disk_free_bytes),
                    " free, with a reserve of ", ShownBytes(report.disk_reserve_bytes),
                    report.disk_error.empty() ? "" : "; ", report.disk_error),
       {{"On its host, grow this file system or delete files outside the data directory. The "
         "member resumes by itself.",
         "df -h " + directory}}});
}

void CheckCertificates(const Report& report, const AssessOptions& options, Findings& findings) {
  for (const Report::Certificate& certificate : report.certificates) {
    const std::string subject =
        absl::StrCat("its ", certificate.use, " certificate ", certificate.file);
    const int64_t left = certificate.expires - report.time_ms / 1000;
    if (!certificate.error.empty()) {
      findings.push_back({kWarning,
                          "certificate_unusable",
                          report.name,
                          subject + " cannot be loaded: " + certificate.error,
                          {{"Correct the files before the member restarts."}}});
    } else if (left < options.certificate_days * kDaySeconds) {
      findings.push_back({left < kDaySeconds ? kCritical : kWarning, "certificate_expiry",
                          report.name,
                          absl::StrCat(subject, left < 0 ? " expired at " : " expires at ",
                                       FormatUnixTime(certificate.expires)),
                          RenewalSteps(certificate)});
    }
  }
}

void CheckTime(const Report& report, Findings& findings) {
  const RepairStep compare{"Check the clock on each member's host, and correct it if it is wrong.",
                           "date -u"};
  const RepairStep take{"If the clocks are right, make the cluster follow them.",
                        "lockstep clock accept"};
  if (report.time_lead_ms > kTimeStepMsMax) {
    findings.push_back(
        {kWarning,
         "time_ahead",
         "",
         "the cluster's time stands still, " + AheadOrBehind(report.time_lead_ms) +
             "the members' clocks",
         {compare,
          {"If an upgrade is under way, finish it. There is no downgrade afterwards.",
           "lockstep upgrade finish"},
          take}});
  }
  if (std::abs(report.timestamp_lead_ms) <= kTimeStepMsMax) return;
  const RepairStep wait{
      "Timestamps cannot go back, but transactions stay correct. See docs/operations/clocks.md."};
  findings.push_back({kWarning,
                      "timestamp_skew",
                      "",
                      "the partitions' timestamps are " + AheadOrBehind(report.timestamp_lead_ms) +
                          "the members' clocks",
                      {compare, report.timestamp_lead_ms > 0 ? wait : take}});
}

void CheckOutcomes(const Report& report, Findings& findings) {
  if (!report.lacks_outcomes || report.is_disk_full) return;
  findings.push_back(
      {kWarning,
       "outcome_journal",
       report.name,
       "it cannot write its outcome journal, so a replay after a crash cannot be verified",
       {{"Remove the cause that replay.journal_failed names in its log; the member retries by "
         "itself (docs/operations/replay.md)."}}});
}

void CheckConditions(const Report& report, Findings& findings) {
  for (const Condition& one : report.conditions) {
    Finding finding{one.severity, one.check, one.is_of_cluster ? "" : report.name, one.problem,
                    one.repair};
    // Members differ in the figures that follow the colon.
    const auto subject = [](const Finding& of) {
      return of.problem.substr(0, of.problem.find(':'));
    };
    const auto is_same = [&](const Finding& other) {
      return other.member.empty() && other.check == one.check && subject(other) == subject(finding);
    };
    if (!one.is_of_cluster || std::ranges::none_of(findings, is_same))
      findings.push_back(std::move(finding));
  }
  for (const std::string& alarm : report.alarms) {
    // The quota and the divergence checks explain these.
    if (alarm == "CORRUPT" || (alarm == "NOSPACE" && HasFinding(findings, "quota"))) continue;
    findings.push_back({kCritical, alarm == "NOSPACE" ? "quota" : "alarm", report.name,
                        "it has raised the alarm " + alarm});
  }
}

}  // namespace

void CheckMember(const Report& report, const AssessOptions& options, Findings& findings) {
  CheckDisk(report, findings);
  CheckTime(report, findings);
  CheckOutcomes(report, findings);
  CheckCertificates(report, options, findings);
  CheckConditions(report, findings);
  if (!report.holds_outbox || HasFinding(findings, "outbox_held")) return;
  findings.push_back(
      {kWarning,
       "outbox_held",
       "",
       "the cluster was restored with --hold-outbox or to an earlier instant, and delivers no "
       "messages",
       {{"If it replaces the original cluster, release them.", "lockstep outbox release"}}});
}

void CheckSpeed(const Survey& survey, Findings& findings) {
  const auto successor = std::ranges::find_if(survey.members, [&](const Report::Member& member) {
    const Probe* const other = survey.Find(member.id);
    return member.is_voter && other != nullptr && Slowness(*other).empty() &&
           !other->report->is_disk_full && !other->report->leader.empty();
  });
  for (const Probe& probe : survey.examined) {
    Finding finding{kWarning, "slow_member", probe.report->name, Slowness(probe)};
    if (finding.problem.empty()) continue;
    if (&probe == survey.Leader() && successor != survey.members.end()) {
      finding.repair.push_back({"Move the leadership to " + successor->name + ".",
                                "lockstep leader transfer " + ShellWord(successor->id)});
    }
    finding.repair.push_back(
        {"On its host, find what else uses the disk or the CPU. --wal-dir gives the log a disk of "
         "its own.",
         "vmstat 1 5"});
    findings.push_back(std::move(finding));
  }
}

// Compares with the median member. Of two middle ones, the nearer to this machine's clock counts.
void CheckClocks(const Survey& survey, Findings& findings) {
  if (survey.examined.empty()) return;
  std::vector<Probe> sorted = survey.examined;
  std::ranges::sort(sorted, {}, &Probe::clock_offset_ms);
  const Probe& median =
      std::ranges::min(sorted[(sorted.size() - 1) / 2], sorted[sorted.size() / 2], {},
                       [](const Probe& probe) { return std::abs(probe.clock_offset_ms); });
  for (const Probe& probe : sorted) {
    const int64_t skew = probe.clock_offset_ms - median.clock_offset_ms;
    if (std::abs(skew) <= kClockSkewMsMax + (probe.round_trip_ms + median.round_trip_ms) / 2)
      continue;
    findings.push_back(
        {kWarning,
         "clock_skew",
         probe.report->name,
         absl::StrCat("its clock is ", absl::FormatDuration(absl::Milliseconds(std::abs(skew))),
                      skew > 0 ? " ahead of " : " behind ", median.report->name, "'s"),
         {{"On its host, turn on time synchronization.", "timedatectl set-ntp true"}}});
  }
  if (std::abs(median.clock_offset_ms) <= kTimeStepMsMax) return;
  findings.push_back(
      {kWarning,
       "clock_skew",
       "",
       "the members' clocks are " + AheadOrBehind(median.clock_offset_ms) + "this machine's",
       {{"Where the clock is wrong, turn on time synchronization.", "timedatectl set-ntp true"}}});
}

void CheckLogConflicts(const Survey& survey, Findings& findings) {
  for (const Probe& probe : survey.examined) {
    const Report& report = *probe.report;
    const auto conflict =
        std::ranges::find_if(report.divergences, &Report::Divergence::is_conflict);
    if (conflict == report.divergences.end()) continue;
    findings.push_back(ConflictFinding(report.name, report.id, conflict->message,
                                       OfflineBackup(report, "conflict.backup")));
  }
  // A member whose main group does not serve cannot check a login, and so gives no report.
  for (const Probe& probe : survey.failed) {
    if (!probe.has_conflict) continue;
    std::string id;
    for (const Report::Member& member : survey.members) {
      if (survey.FailureOf(member) == &probe) id = member.id;
    }
    findings.push_back(
        ConflictFinding(id.empty() ? probe.endpoint : survey.NameOf(id), id,
                        "its log conflicts with the leader's, and each side may have acknowledged "
                        "writes that the other lacks; see replica.conflict in its log",
                        R"(lockstep backup create conflict.backup --data-dir "${DATA_DIR:?}")"));
  }
}

void CheckDivergence(const Survey& survey, Findings& findings) {
  const auto any = [&](const auto& predicate) {
    return std::ranges::any_of(survey.examined,
                               [&](const Probe& probe) { return predicate(*probe.report); });
  };
  const auto is_right = [](const Report& report) {
    return !report.divergences.empty() &&
           std::ranges::all_of(report.divergences, &Report::Divergence::is_in_majority);
  };
  const auto is_wrong = [&](const Report& report) {
    return !report.divergences.empty() && !is_right(report);
  };
  if (any([](const Report& report) { return HasAlarm(report, "CORRUPT"); })) {
    findings.push_back(
        {kCritical,
         "divergence",
         "",
         "the CORRUPT alarm blocks reads and writes",
         {{"Find the member whose keys differ, and replace it. Keep its data directory until the "
           "new member is ready.",
           "lockstep alarm list"},
          {"Then disarm the alarm.", "lockstep alarm disarm"}}});
  }
  for (const Probe& probe : survey.examined) {
    const Report& report = *probe.report;
    if (report.divergences.empty()) continue;
    const std::string& message = report.divergences.front().message;
    if (!any(is_right) || !any(is_wrong)) {
      return findings.push_back(
          {kCritical,
           "divergence",
           "",
           message,
           {{"Bring up all members and run this command again. If no majority agrees, "
             "choose the state that counts, as in docs/operations/divergence.md."}}});
    }
    if (is_right(report)) continue;
    findings.push_back(
        {kCritical,
         "divergence",
         report.name,
         "its state differs from the one that a majority confirmed: " + message,
         {{"Remove the cause (docs/operations/divergence.md), and stop the member."},
          {"On its host, move its state away.",
           absl::StrCat("for shard in ", ShellWord(report.data_dir),
                        R"(/shard-*/; do mv "$shard/state" "$shard/diverged-)", report.time_ms,
                        R"("; done)")},
          {"Start it again. Delete the diverged-* directories once it has caught up."}}});
  }
}

}  // namespace lockstep::health
