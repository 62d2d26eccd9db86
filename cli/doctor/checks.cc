#include "cli/doctor/checks.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "cli/table.h"
#include "framework/replica/time_jumps.h"

namespace lockstep::cli::doctor {
namespace {

using enum Severity;

constexpr int64_t kClockSkewMsMax = 1000;
constexpr int64_t kTimeStepMsMax = replica::kTimeStepMax / Milliseconds(1);
constexpr int64_t kRoundTripMsMax = 500;
constexpr int64_t kLagEntriesMax = 5000;
constexpr int64_t kQuotaPercentMax = 90;
constexpr int64_t kLongRevision = 100'000'000'000'000;
constexpr int64_t kDaySeconds = 86'400;

std::string ShellWord(const std::string& text) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("/.,:_-", c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
  return "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

std::string AheadOrBehind(int64_t ms) {
  return absl::StrCat(absl::FormatDuration(absl::Seconds(std::abs(ms) / 1000)),
                      ms > 0 ? " ahead of " : " behind ");
}

bool HasAlarm(const Report& report, const std::string& alarm) {
  return std::ranges::count(report.alarms, alarm) > 0;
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
  if (certificate.is_self_signed) {
    return {
        {"On its host, delete the self-signed certificate. The member makes a new one when you "
         "restart it.",
         absl::StrCat("rm ", file, " ", key)}};
  }
  return {
      {"Have your CA renew it and replace the file; the member reloads it within 10 s. If the CA's "
       "files are in $CA, this keeps the names and the key:",
       absl::StrCat("openssl x509 -x509toreq -copy_extensions copy -in ", file, " -key ", key,
                    " | openssl x509 -req -copy_extensions copy -days 365",
                    R"( -CA "$CA/ca.pem" -CAkey "$CA/ca-key.pem" -out )", file, ".new && mv ", file,
                    ".new ", file)}};
}

class Checks final {
 public:
  Checks(const Survey& survey, const CheckOptions& options) : survey_(survey), options_(options) {}

  std::vector<Finding> Run() {
    // All other advice assumes that the members belong together.
    if (CheckSecondCluster()) return std::move(findings_);
    CheckQuorum();
    CheckMembers();
    CheckEndpoints();
    CheckQuota();
    CheckRestore();
    CheckClocks();
    CheckDivergence();
    CheckPartitions();
    for (const Probe& probe : survey_.examined) {
      CheckDisk(*probe.report);
      CheckTime(*probe.report);
      CheckOutcomes(*probe.report);
      CheckCertificates(*probe.report);
      CheckModules(*probe.report);
      CheckSpeed(probe);
      CheckBackups(probe);
    }
    CheckCopies();
    std::ranges::stable_sort(findings_, {}, &Finding::severity);
    return std::move(findings_);
  }

 private:
  void Add(Finding finding) { findings_.push_back(std::move(finding)); }

  std::string Lockstep(const std::string& words) const {
    std::vector<std::string> endpoints;
    endpoints.reserve(survey_.examined.size());
    for (const Probe& probe : survey_.examined) endpoints.push_back(probe.endpoint);
    const ClientOptions& client = options_.client;
    const std::pair<const char*, std::string> flags[] = {
        {"endpoints", absl::StrJoin(endpoints, ",")},
        {"cacert", client.trusted_file},
        {"cert", client.certificate_file},
        {"key", client.key_file},
        {"token-file", client.token_file},
        {"user", client.user.substr(0, client.user.find(':'))}};
    std::string command = "lockstep " + words;
    for (const auto& [flag, value] : flags) {
      if (!value.empty()) absl::StrAppend(&command, " --", flag, " ", ShellWord(value));
    }
    if (client.skips_verification) command += " --insecure-skip-tls-verify";
    if (!client.is_plain) command += " --insecure-transport=false";
    return command;
  }

  bool IsConnected(const std::string& id) const {
    const auto is_it = [&](const Report::Member& member) {
      return member.id == id && member.is_connected;
    };
    return std::ranges::any_of(survey_.examined, [&](const Probe& probe) {
      return std::ranges::any_of(probe.report->members, is_it);
    });
  }

  bool HasLeader() const {
    const auto follows_unexamined = [&](const Probe& probe) {
      return survey_.Find(probe.report->leader) == nullptr && IsConnected(probe.report->leader);
    };
    return survey_.Leader() != nullptr || std::ranges::any_of(survey_.examined, follows_unexamined);
  }

  // Members without --initial-cluster-state auto do not look for a second cluster themselves.
  std::string SecondClusterOf(const Report& report) const {
    if (!report.second_cluster.empty() || report.leader != report.id) return report.second_cluster;
    const auto lists = [](const Report& one, const Report& other) {
      return std::ranges::count(one.members, other.id, &Report::Member::id) > 0;
    };
    for (const Probe& probe : survey_.examined) {
      const Report& other = *probe.report;
      if (other.id != report.id && other.leader == other.id && !lists(report, other) &&
          !lists(other, report))
        return "it and " + other.name +
               " lead different clusters; correct --endpoints if that is intended";
    }
    return "";
  }

  bool CheckSecondCluster() {
    for (const Probe& probe : survey_.examined) {
      const std::string problem = SecondClusterOf(*probe.report);
      if (problem.empty()) continue;
      Add({kCritical,
           "second_cluster",
           probe.report->name,
           problem,
           {{"Stop the member, and back it up on its host before you choose a cluster.",
             "lockstep backup create second.backup --data-dir " +
                 ShellWord(probe.report->data_dir)}}});
    }
    return !findings_.empty();
  }

  void CheckCopies() {
    const auto is_cause = [](const Finding& one) {
      return one.check == "divergence" || one.check == "disk_full" ||
             one.check == "member_isolated" || one.check == "slow_member";
    };
    if (survey_.missing_copies.empty() || std::ranges::any_of(findings_, is_cause)) return;
    Add({kWarning,
         "copies_missing",
         "",
         survey_.missing_copies,
         {{"Stop no member and replace no disk until this succeeds.",
           Lockstep("member check --wait")}}});
  }

  void CheckQuorum() {
    if (survey_.examined.empty() || HasLeader()) return;
    std::vector<std::string> missing;
    size_t voters = 0;
    for (const Report::Member& member : survey_.members) {
      if (!member.is_voter) continue;
      ++voters;
      const Probe* const failure = survey_.FailureOf(member);
      if (survey_.Find(member.id) == nullptr && (failure == nullptr || !failure->is_reached))
        missing.push_back(member.name.empty() ? member.id : member.name);
    }
    if (missing.empty() || 2 * missing.size() < voters) {
      return Add({kCritical,
                  "no_leader",
                  "",
                  "a majority is running, but has no leader",
                  {{"If this outlasts an election, check the peer URLs, the firewall and the peer "
                    "certificates.",
                    Lockstep("status")}}});
    }
    const Report& best = *std::ranges::max_element(survey_.examined, {}, [](const Probe& probe) {
                            return std::pair(probe.report->commit_index, probe.report->last_index);
                          })->report;
    const std::string directory = ShellWord(best.data_dir);
    Add({kCritical,
         "quorum_lost",
         "",
         absl::StrCat(missing.size(), " of ", voters,
                      " voters do not answer, and the others have no leader"),
         {{"Start or reconnect " + absl::StrJoin(missing, ", ") + ". That loses nothing."},
          {"Only if they are lost permanently: stop all members, and back up each, because they "
           "may have different partitions. On the host of " +
               best.name + ":",
           "lockstep backup create rescue.backup --data-dir " + directory},
          {"Then start it once with --force-new-cluster, and add new members "
           "(docs/operations/recovery.md). Writes that it has not received are lost."}}});
  }

  void CheckMembers() {
    for (const Report::Member& member : survey_.members) {
      const std::string& name = member.name.empty() ? member.id : member.name;
      if (const Probe* const probe = survey_.Find(member.id)) {
        if (!probe->report->leader.empty() || !HasLeader()) continue;
        Add({kWarning,
             "member_isolated",
             name,
             "it is running, but does not hear from the leader",
             {{"Check its peer URL, the firewall and its peer certificate.",
               Lockstep("member list")}}});
        continue;
      }
      const Probe* const failure = survey_.FailureOf(member);
      if (failure != nullptr && failure->is_reached) continue;
      const std::string cause =
          failure != nullptr ? failure->error : "it advertises no usable client URL";
      if (IsConnected(member.id)) {
        Add({kWarning,
             "member_unreachable",
             name,
             "its peers are connected to it, but it does not answer here: " + cause,
             {{"Restart it if it hangs. Otherwise add an address that reaches it to "
               "--endpoints."}}});
        continue;
      }
      Add({kWarning, "member_down", name, cause, {{"Start it again."}}});
      if (!HasLeader()) continue;
      findings_.back().repair.push_back(
          {"If it is lost permanently, remove it, and start a new member with --join.",
           Lockstep("member remove " + ShellWord(member.id))});
    }
  }

  void CheckEndpoints() {
    for (const Probe& probe : survey_.failed) {
      if (absl::StrContains(probe.error, "certificate has expired")) {
        Add({kCritical,
             "certificate_expiry",
             probe.endpoint,
             probe.error,
             {{"Renew the file of its --cert-file; the member reloads it within 10 s."}}});
      } else if (survey_.examined.empty() && probe.Metric("lockstep_has_leader") == 0) {
        Add({kCritical,
             "quorum_lost",
             probe.endpoint,
             "it has no leader, and gave no report: " + probe.error,
             {{"Start or reconnect the other members. That loses nothing."},
              {"If a majority is lost permanently, use --force-new-cluster as in "
               "docs/operations/recovery.md."}}});
      } else if (probe.is_reached) {
        Add({kUnknown,
             "not_examined",
             probe.endpoint,
             probe.error,
             {{"Pass --user root or --token-file if the member asks for it, or upgrade the "
               "member."}}});
      } else if (survey_.examined.empty()) {
        Add({kCritical,
             "member_unreachable",
             probe.endpoint,
             probe.error,
             {{"Start the member, or correct --endpoints and the TLS flags."}}});
      }
    }
  }

  void CheckDisk(const Report& report) {
    if (!report.is_disk_full) return;
    Add({kCritical,
         "disk_full",
         report.name,
         absl::StrCat("it is out of disk space: ", FormatBytes(report.disk_free_bytes),
                      " free, with a reserve of ", FormatBytes(report.disk_reserve_bytes)),
         {{"On its host, grow this file system or delete files outside the data directory. The "
           "member resumes by itself.",
           "df -h " + ShellWord(report.data_dir)}}});
  }

  void CheckModules(const Report& report) {
    for (const auto& [name, problem] : report.findings) {
      if (name != "type_mismatch") {
        Add({kWarning, name, report.name, problem});
        continue;
      }
      Add({kCritical,
           name,
           report.name,
           "its program does not match the stored schema: " + problem,
           {{"Restart it with the previous program, or with a corrected one. Then check again.",
             Lockstep("doctor")}}});
    }
  }

  void CheckQuota() {
    for (const Probe& probe : survey_.examined) {
      const int64_t used = probe.Metric("etcd_mvcc_db_total_size_in_bytes").value_or(0);
      const int64_t quota = probe.Metric("etcd_server_quota_backend_bytes").value_or(0);
      const bool has_alarm = HasAlarm(*probe.report, "NOSPACE");
      if (!has_alarm && (quota <= 0 || used <= quota / 100 * kQuotaPercentMax)) continue;
      Finding finding{has_alarm ? kCritical : kWarning, "quota", "",
                      has_alarm ? "the NOSPACE alarm blocks puts" : "the quota is nearly used up"};
      if (quota > 0)
        absl::StrAppend(&finding.problem, ": ", FormatBytes(used), " of ", FormatBytes(quota));
      if (const auto revision = probe.Metric("etcd_debugging_mvcc_current_revision");
          revision > probe.Metric("etcd_debugging_mvcc_compact_revision")) {
        finding.repair.push_back({"Discard the history of all keys.",
                                  Lockstep(absl::StrCat("compaction --physical ", *revision))});
      }
      finding.repair.push_back(
          {"Reclaim the space. If that is not enough, delete keys or raise --quota-backend-bytes.",
           Lockstep("defrag")});
      if (has_alarm) finding.repair.push_back({"Allow puts again.", Lockstep("alarm disarm")});
      return Add(std::move(finding));
    }
  }

  void CheckCertificates(const Report& report) {
    for (const Report::Certificate& certificate : report.certificates) {
      const std::string subject =
          absl::StrCat("its ", certificate.use, " certificate ", certificate.file);
      const int64_t left = certificate.expires - report.time_ms / 1000;
      if (!certificate.error.empty()) {
        Add({kWarning,
             "certificate_unusable",
             report.name,
             subject + " cannot be loaded: " + certificate.error,
             {{"Correct the files before the member restarts."}}});
      } else if (left < options_.certificate_days * kDaySeconds) {
        Add({left < kDaySeconds ? kCritical : kWarning, "certificate_expiry", report.name,
             absl::StrCat(subject, left < 0 ? " expired at " : " expires at ",
                          FormatUnixTime(certificate.expires)),
             RenewalSteps(certificate)});
      }
    }
  }

  // Compares with the median member. Of two middle ones, the nearer to this machine's clock counts.
  void CheckClocks() {
    if (survey_.examined.empty()) return;
    std::vector<Probe> sorted = survey_.examined;
    std::ranges::sort(sorted, {}, &Probe::clock_offset_ms);
    const Probe& median =
        std::ranges::min(sorted[(sorted.size() - 1) / 2], sorted[sorted.size() / 2], {},
                         [](const Probe& probe) { return std::abs(probe.clock_offset_ms); });
    for (const Probe& probe : sorted) {
      const int64_t skew = probe.clock_offset_ms - median.clock_offset_ms;
      if (std::abs(skew) <= kClockSkewMsMax + (probe.round_trip_ms + median.round_trip_ms) / 2)
        continue;
      Add({kWarning,
           "clock_skew",
           probe.report->name,
           absl::StrCat("its clock is ", absl::FormatDuration(absl::Milliseconds(std::abs(skew))),
                        skew > 0 ? " ahead of " : " behind ", median.report->name, "'s"),
           {{"On its host, turn on time synchronization.", "timedatectl set-ntp true"}}});
    }
    if (std::abs(median.clock_offset_ms) <= kTimeStepMsMax) return;
    Add({kWarning,
         "clock_skew",
         "",
         "the members' clocks are " + AheadOrBehind(median.clock_offset_ms) + "this machine's",
         {{"Where the clock is wrong, turn on time synchronization.",
           "timedatectl set-ntp true"}}});
  }

  void CheckTime(const Report& report) {
    const RepairStep compare{
        "Check the clock on each member's host, and correct it if it is wrong.", "date -u"};
    const RepairStep take{"If the clocks are right, make the cluster follow them.",
                          Lockstep("clock accept")};
    if (report.time_lead_ms > kTimeStepMsMax) {
      Add({kWarning,
           "time_ahead",
           "",
           "the cluster's time stands still, " + AheadOrBehind(report.time_lead_ms) +
               "the members' clocks",
           {compare,
            {"If an upgrade is under way, finish it. There is no downgrade afterwards.",
             Lockstep("upgrade finish")},
            take}});
    }
    if (std::abs(report.timestamp_lead_ms) <= kTimeStepMsMax) return;
    const RepairStep wait{
        "Timestamps cannot go back, but transactions stay correct. See docs/operations/clocks.md."};
    Add({kWarning,
         "timestamp_skew",
         "",
         "the partitions' timestamps are " + AheadOrBehind(report.timestamp_lead_ms) +
             "the members' clocks",
         {compare, report.timestamp_lead_ms > 0 ? wait : take}});
  }

  void CheckSpeed(const Probe& probe) {
    Finding finding{kWarning, "slow_member", probe.report->name, Slowness(probe)};
    if (finding.problem.empty()) return;
    const auto successor = std::ranges::find_if(survey_.members, [&](const Report::Member& member) {
      const Probe* const other = survey_.Find(member.id);
      return member.is_voter && other != nullptr && Slowness(*other).empty() &&
             !other->report->is_disk_full;
    });
    if (&probe == survey_.Leader() && successor != survey_.members.end()) {
      finding.repair.push_back({"Move the leadership to " + successor->name + ".",
                                Lockstep("leader transfer " + ShellWord(successor->id))});
    }
    finding.repair.push_back(
        {"On its host, find what else uses the disk or the CPU. --wal-dir gives the log a disk of "
         "its own.",
         "vmstat 1 5"});
    Add(std::move(finding));
  }

  void CheckOutcomes(const Report& report) {
    if (!report.lacks_outcomes || report.is_disk_full) return;
    Add({kWarning,
         "outcome_journal",
         report.name,
         "it cannot write its outcome journal, so a replay after a crash cannot be verified",
         {{"Remove the cause that replay.journal_failed names in its log; the member retries by "
           "itself (docs/operations/replay.md)."}}});
  }

  void CheckDivergence() {
    const auto any = [&](const auto& predicate) {
      return std::ranges::any_of(survey_.examined,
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
      Add({kCritical,
           "divergence",
           "",
           "the CORRUPT alarm blocks reads and writes",
           {{"Find the member whose keys differ, and replace it. Keep its data directory until the "
             "new member is ready.",
             Lockstep("alarm list")},
            {"Then disarm the alarm.", Lockstep("alarm disarm")}}});
    }
    for (const Probe& probe : survey_.examined) {
      const Report& report = *probe.report;
      if (report.divergences.empty()) continue;
      const std::string& message = report.divergences.front().message;
      if (!any(is_right) || !any(is_wrong)) {
        return Add({kCritical,
                    "divergence",
                    "",
                    message,
                    {{"Bring up all members and run this command again. If no majority agrees, "
                      "choose the state that counts, as in docs/operations/divergence.md."}}});
      }
      if (is_right(report)) continue;
      Add({kCritical,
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

  void CheckPartitions() {
    std::vector<std::string> problems = survey_.planner_problems;
    for (const LeaderlessPartition& partition : survey_.leaderless_partitions) {
      const std::string name = absl::StrCat("partition ", partition.id, " ");
      std::erase_if(problems, [&](const std::string& one) { return one.starts_with(name); });
      Add({kCritical,
           "partition_quorum_lost",
           "",
           absl::StrCat(name, "on ", absl::StrJoin(partition.voters, ", "),
                        " has no leader, so its keys are unavailable"),
           {{"If this outlasts an election, start a majority of these nodes and check their peer "
             "network. Do not remove them.",
             Lockstep("admin partitions list")},
            {"If their data is lost, restore a backup (docs/operations/recovery.md)."}}});
    }
    for (const std::string& problem : problems) {
      Add({kWarning,
           "partition_planner",
           "",
           problem,
           {{"The planner continues by itself once the cause is removed.",
             Lockstep("admin partitions explain")}}});
    }
  }

  void CheckRestore() {
    const Probe* const leader = survey_.Leader();
    if (leader == nullptr) return;
    if (leader->report->holds_outbox) {
      Add({kWarning,
           "outbox_held",
           "",
           "the cluster was restored with --hold-outbox, and delivers no messages",
           {{"If it replaces the original cluster, release them.", Lockstep("outbox release")}}});
    }
    if (leader->Metric("etcd_debugging_mvcc_current_revision") >= kLongRevision) {
      Add({kWarning,
           "long_revisions",
           "",
           "revisions have more than 14 digits, which Lua clients such as APISIX round",
           {{"If you have such clients, stop all clients, save a snapshot, and restore it with "
             "`lockstep snapshot restore --renumber-revisions`. A snapshot has only one keyspace "
             "and no partitions."}}});
    }
  }

  void CheckBackups(const Probe& probe) {
    const Probe* const leader = survey_.Leader();
    const Report& report = *probe.report;
    for (const Report::Schedule& schedule : report.schedules) {
      if (schedule.url.empty()) {
        Add({kWarning,
             "backup_misconfigured",
             report.name,
             "it cannot run the schedule " + schedule.name,
             {{schedule.error}}});
      } else if (&probe == leader) {
        CheckSchedule(report, schedule);
      }
      for (const Probe& other : survey_.examined) {
        if (schedule.source != "flag" ||
            std::ranges::count(other.report->schedules, schedule.name, &Report::Schedule::name) > 0)
          continue;
        Add({kWarning,
             "backup_misconfigured",
             other.report->name,
             absl::StrCat("it lacks ", report.name, "'s schedule ", schedule.name,
                          ", which stops while it leads"),
             {{"Start all members with the same --backup-schedule."}}});
      }
    }
  }

  void CheckSchedule(const Report& report, const Report::Schedule& schedule) {
    if (!schedule.is_stale && schedule.error.empty()) return;
    std::string problem = schedule.last_success == 0
                              ? "no backup of the schedule " + schedule.name + " is known"
                              : absl::StrCat("the last backup of the schedule ", schedule.name,
                                             " is from ", FormatUnixTime(schedule.last_success));
    if (!schedule.error.empty()) problem += ": " + schedule.error;
    Add({schedule.is_stale ? kCritical : kWarning,
         schedule.is_stale ? "backup_stale" : "backup_failing",
         report.name,
         problem,
         {{schedule.error.empty() ? "Backups take longer than the interval: check the target, or "
                                    "choose a longer interval."
                                  : "Make " + schedule.url +
                                        " reachable and writable, with room for a backup. The "
                                        "leader retries within 5 minutes."},
          {"Meanwhile, take a backup by hand.",
           Lockstep("backup create manual.backup") +
               (schedule.is_encrypted ? R"( --encrypt-key-file "${KEY_FILE:?}")" : "")}}});
  }

  const Survey& survey_;
  const CheckOptions& options_;
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> Diagnose(const Survey& survey, const CheckOptions& options) {
  return Checks(survey, options).Run();
}

}  // namespace lockstep::cli::doctor
