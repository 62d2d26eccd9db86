// Whether the members belong together, reach each other, and give every group a quorum.
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/health/checks.h"

namespace lockstep::health {
namespace {

using enum Condition::Severity;

constexpr size_t kGroupsNamedMax = 5;
constexpr char kHowToJoin[] =
    " --join replaces --initial-cluster, and needs --join-user while auth is enabled.";

// Clusters that do not know each other's addresses never meet.
std::string SecondClusterOf(const Survey& survey, const Report& report) {
  if (!report.second_cluster.empty()) return report.second_cluster;
  const auto differ = [](const std::string& one, const std::string& other) {
    return !one.empty() && !other.empty() && one != other;
  };
  const auto lists = [](const Report& one, const Report& other) {
    return std::ranges::count(one.members, other.id, &Report::Member::id) > 0;
  };
  for (const Probe& probe : survey.examined) {
    const Report& other = *probe.report;
    const bool has_other_id =
        differ(report.cluster, other.cluster) || differ(report.history, other.history);
    const bool leads_too = report.leader == report.id && other.id != report.id &&
                           other.leader == other.id && !lists(report, other) &&
                           !lists(other, report);
    if (has_other_id || leads_too) {
      return absl::StrCat("it and ", other.name, leads_too ? " lead" : " belong to",
                          " different clusters; correct --endpoints if that is intended");
    }
  }
  return "";
}

// Whether so many voters have lost log entries that no election can succeed (decision 11).
bool CheckLostVotes(const Survey& survey, Findings& findings) {
  std::vector<std::string> lost;
  std::vector<std::string> other_ids;
  for (const Report::Member& member : survey.members) {
    if (!member.is_voter) continue;
    const Probe* const probe = survey.Find(member.id);
    if (probe != nullptr &&
        std::ranges::count(probe->report->conditions, "vote_lost", &Condition::check) > 0) {
      lost.push_back(survey.NameOf(member.id));
    } else {
      other_ids.push_back(member.id);
    }
  }
  if (lost.empty() || lost.size() < other_ids.size()) return false;
  const bool is_pair = lost.size() == 1 && other_ids.size() == 1;
  const Probe* const intact = is_pair ? survey.Find(other_ids.front()) : nullptr;
  // Each shard has its own log, so the main group may have a leader while others cannot elect one.
  if (survey.HasLeader() && intact == nullptr) return false;
  Finding finding{kCritical, "quorum_lost", "",
                  "no leader can be elected, because voters have lost log entries: " +
                      absl::StrJoin(lost, ", ")};
  if (intact == nullptr) {
    finding.repair = {
        {"Start any member that is down, and run this command again."},
        {"If that changes nothing: stop all members, back up each with lockstep backup create "
         "--data-dir, and start the one with the latest entries once with --force-new-cluster "
         "(docs/operations/recovery.md). Writes that it lacks are lost."}};
  } else {
    const Report& report = *intact->report;
    finding.repair = {
        {"If this outlasts an election, stop all members. " + report.name +
             " has every acknowledged write, unless a voter was being added or removed: then see "
             "docs/operations/recovery.md. Back it up on its host.",
         OfflineBackup(report, "rescue.backup")},
        {"Start " + report.name + " once with its usual command and --force-new-cluster."},
        {"Start " + lost.front() + " with a new --data-dir and --join." + kHowToJoin}};
  }
  findings.push_back(std::move(finding));
  return true;
}

void CheckQuorum(const Survey& survey, Findings& findings) {
  if (CheckLostVotes(survey, findings) || survey.examined.empty() || survey.HasLeader()) return;
  std::vector<std::string> missing;
  size_t voters = 0;
  for (const Report::Member& member : survey.members) {
    if (!member.is_voter) continue;
    ++voters;
    const Probe* const failure = survey.FailureOf(member);
    if (survey.Find(member.id) == nullptr && (failure == nullptr || !failure->is_reached))
      missing.push_back(survey.NameOf(member.id));
  }
  if (missing.empty() || 2 * missing.size() < voters) {
    return findings.push_back(
        {kCritical,
         "no_leader",
         "",
         "a majority is running, but has no leader",
         {{"If this outlasts an election, check the peer URLs, the firewall and the peer "
           "certificates.",
           "lockstep status"}}});
  }
  const Report& best = *std::ranges::max_element(survey.examined, {}, [](const Probe& probe) {
                          return std::pair(probe.report->commit_index, probe.report->last_index);
                        })->report;
  findings.push_back(
      {kCritical,
       "quorum_lost",
       "",
       absl::StrCat(missing.size(), " of ", voters,
                    " voters do not answer, and the others have no leader"),
       {{"Start or reconnect " + absl::StrJoin(missing, ", ") + ". That loses nothing."},
        {"Only if they are lost permanently: stop all members, and back up each, because they "
         "may have different partitions. On the host of " +
             best.name + ":",
         OfflineBackup(best, "rescue.backup")},
        {"Then start it once with --force-new-cluster, and add new members "
         "(docs/operations/recovery.md). Writes that it has not received are lost."}}});
}

bool HasQuorum(const Report::Group& group) { return SpareVoters(group, group.current) >= 0; }

bool IsVoterOf(const Report::Group& group, const std::string& id) {
  return std::ranges::count(group.voters, id) > 0 || std::ranges::count(group.outgoing, id) > 0 ||
         std::ranges::count(group.planned, id) > 0;
}

// It may then have the last copy of some writes, and the group's own finding says what to do.
bool MayBeNeeded(const Survey& survey, const std::string& id) {
  if (!survey.HasLeader() || (!survey.examiner.empty() && survey.groups().empty())) return true;
  return std::ranges::any_of(survey.groups(), [&](const Report::Group& group) {
    return !HasQuorum(group) && IsVoterOf(group, id);
  });
}

void CheckAbsentMember(const Survey& survey, const Report::Member& member, Findings& findings) {
  const Probe* const failure = survey.FailureOf(member);
  if (failure != nullptr && failure->is_reached) return;
  const std::string name = survey.NameOf(member.id);
  std::string cause = failure != nullptr ? failure->error : "it advertises no usable client URL";
  if (failure == nullptr && member.name.empty()) cause = "it was added, but has never started";
  if (survey.IsConnected(member.id)) {
    return findings.push_back(
        {kWarning,
         "member_unreachable",
         name,
         "its peers are connected to it, but it does not answer here: " + cause,
         {{"If TLS fails, correct the certificate of its client port. Restart it if it hangs. "
           "Otherwise check the network to it, or add an address that "
           "reaches it to --endpoints."}}});
  }
  findings.push_back(
      {kWarning,
       "member_down",
       name,
       cause,
       {{"Start it. If it runs, read its log: it may hang, or wait for disk space."}}});
  if (MayBeNeeded(survey, member.id)) return;
  findings.back().repair.push_back(
      {"If it is lost permanently, remove it, and start a new member with --join and the flags of "
       "the others." +
           std::string(kHowToJoin),
       "lockstep member remove " + ShellWord(member.id)});
}

void CheckLinks(const Survey& survey, const Report& report, Findings& findings) {
  if (!survey.HasLeader()) return;
  std::vector<std::string> cut;
  for (const Report::Member& peer : report.members) {
    const Probe* const other = survey.Find(peer.id);
    if (!peer.is_connected && other != nullptr) cut.push_back(survey.NameOf(peer.id));
  }
  std::ranges::sort(cut);
  const std::string names = absl::StrJoin(cut, ", ");
  const RepairStep step{"Check its peer URL, the firewall and its peer certificate.",
                        "lockstep member list"};
  if (report.leader.empty()) {
    findings.push_back({kWarning,
                        "member_isolated",
                        report.name,
                        "it is running, but does not hear from the leader" +
                            (cut.empty() ? "" : ", and has no connection to " + names),
                        {step}});
  } else if (!cut.empty()) {
    findings.push_back({kWarning,
                        "link_down",
                        report.name,
                        "it has no peer connection to running members: " + names,
                        {step}});
  }
}

void CheckEndpoint(const Survey& survey, const Probe& probe, Findings& findings) {
  const auto is_its = [&](const Report::Member& member) {
    return survey.FailureOf(member) == &probe && survey.Find(member.id) == nullptr;
  };
  Finding finding{kCritical, "", probe.endpoint, probe.error};
  if (absl::StrContains(probe.error, "certificate has expired")) {
    finding.check = "certificate_expiry";
    finding.repair = {{"Renew the file of its --cert-file; the member reloads it within 10 s."}};
  } else if (probe.awaits_state) {
    // It cannot check a login without its state. That may be an ordinary snapshot transfer.
    if (!survey.examined.empty()) finding.severity = kUnknown;
    finding.check = "state_missing";
    finding.problem = "it waits for another member's state, and gives no report until then";
    finding.repair = {
        {"Start or reconnect the other members. One with an intact state repairs this one."},
        {"If all members log replica.state_malformed, start them with a corrected program, or all "
         "with --skip-entry and the entry in that event."},
        {"If no member has a state for another reason, see docs/operations/storage.md."}};
  } else if (survey.examined.empty() && probe.is_leaderless) {
    finding.check = "quorum_lost";
    finding.problem = "it has no leader, and gave no report: " + probe.error;
    finding.repair = {
        {"Start or reconnect the other members. That loses nothing."},
        {"Only if a majority is lost permanently: stop all members, back up each with "
         "lockstep backup create --data-dir, and then use --force-new-cluster as in "
         "docs/operations/recovery.md."},
        {"If /health?verbose of one of two voters says that it lost log entries, do that with the "
         "other one."}};
  } else if (probe.is_reached) {
    finding.severity = kUnknown;
    finding.check = "not_examined";
    finding.repair = {
        {"Pass --user root with its password, or a valid --token-file, if the member asks for a "
         "login. Upgrade a member that is older than 0.5.0."}};
  } else if (survey.examined.empty()) {
    finding.check = "member_unreachable";
    finding.repair = {{"Start the member, or correct --endpoints and the TLS flags."}};
  } else if (probe.is_given && std::ranges::none_of(survey.members, is_its)) {
    finding.severity = kWarning;
    finding.check = "endpoint_unreachable";
    finding.repair = {
        {"No current member is missing at this address. Correct --endpoints, here and in the "
         "cluster's clients, unless another finding says to start a removed node."}};
  } else {
    return;
  }
  findings.push_back(std::move(finding));
}

std::string NameSome(const std::vector<std::string>& all, const char* separator) {
  const size_t named = std::min(all.size(), kGroupsNamedMax);
  std::string text =
      absl::StrJoin(all.begin(), all.begin() + static_cast<ptrdiff_t>(named), separator);
  if (named < all.size()) absl::StrAppend(&text, separator, "and ", all.size() - named, " more");
  return text;
}

// The voters that are still members and do not run.
std::set<std::string> AbsentVoters(const Survey& survey, const Report::Group& group) {
  std::set<std::string> ids;
  for (const Report::Member& member : survey.members) {
    if (IsVoterOf(group, member.id) && survey.Find(member.id) == nullptr &&
        !survey.IsConnected(member.id))
      ids.insert(member.id);
  }
  return ids;
}

bool HasRunningMajority(const Survey& survey, const Report::Group& group) {
  std::set<std::string> running;
  for (const Report::Member& member : survey.members) running.insert(member.id);
  for (const std::string& id : AbsentVoters(survey, group)) running.erase(id);
  return group.voters.empty() || SpareVoters(group, running) >= 0;
}

// A member of 0.5.0 reports only the name.
Report::Group WithAdvice(Report::Group group) {
  if (!group.noun.empty()) return group;
  const bool is_slot = group.name.starts_with("slot ");
  group.noun = is_slot ? "slot" : "partition";
  if (!is_slot) group.rebuild_command = "lockstep admin partitions repair";
  return group;
}

void AddRebuildSteps(const Survey& survey, const Report::Group& kind,
                     const std::set<std::string>& absent, Finding& finding) {
  for (const std::string& id : absent) {
    finding.repair.push_back({"Only if " + survey.NameOf(id) + " is lost permanently, remove it.",
                              "lockstep member remove --force " + ShellWord(id)});
  }
  const std::string backup = NewestBackupFlags(survey);
  finding.repair.push_back(
      {absl::StrCat("Only if the nodes are lost permanently: rebuild the ", kind.noun,
                    "s from the survivors",
                    backup.empty() ? ". If you have a backup, add --backup FILE"
                                   : " and the newest backup, on a host that can read it",
                    ". This cannot be repeated; --dry-run names the writes that may be missing."),
       kind.rebuild_command + (backup.empty() ? "" : " " + backup)});
  finding.repair.push_back(
      {"Then start new members with --join and the flags of the others, in place of the removed "
       "ones." +
       std::string(kHowToJoin)});
}

void AddRestoreSteps(const Survey& survey, const std::string& noun, Finding& finding) {
  finding.repair.push_back(
      {"Only if the nodes are lost permanently: stop all members, and keep their directories."});
  for (const Probe& probe : survey.examined) {
    const Report& report = *probe.report;
    finding.repair.push_back({"Then back up " + report.name + " on its host.",
                              OfflineBackup(report, report.name + ".backup")});
  }
  finding.repair.push_back(
      {"Then run your program once on each member, with a new --data-dir, an --initial-cluster "
       "that lists the remaining members, and one --restore-from for each of these files. If it "
       "says that " +
       noun +
       "s are missing, add your newest backup. Start the members without "
       "--restore-from. Writes that no survivor has received are lost."});
}

// One finding for all of them, because one command repairs them together.
void CheckLostGroups(const Survey& survey, Findings& findings) {
  std::vector<std::string> lost;
  Report::Group kind;
  std::set<std::string> absent;
  for (const Report::Group& group : survey.groups()) {
    if (!group.is_partition || HasQuorum(group) || HasRunningMajority(survey, group)) continue;
    std::set<std::string> names;
    for (const std::string& id : group.voters) names.insert(survey.NameOf(id));
    lost.push_back(absl::StrCat(group.name, " on ", absl::StrJoin(names, ", ")));
    kind = WithAdvice(group);
    absent.merge(AbsentVoters(survey, group));
  }
  if (lost.empty()) return;
  Finding finding{
      kCritical, kind.noun + "_quorum_lost", "",
      "keys are unavailable, because half of the replicas are gone: " + NameSome(lost, "; ")};
  std::set<std::string> names;
  for (const std::string& id : absent) names.insert(survey.NameOf(id));
  finding.repair.push_back(
      {absent.empty()
           ? "If a removed node still has its data directory, start it: it hands over "
             "its replicas. That loses nothing."
           : "Start or reconnect " + absl::StrJoin(names, ", ") + ". That loses nothing."});
  if (kind.rebuild_command.empty()) {
    AddRestoreSteps(survey, kind.noun, finding);
  } else {
    AddRebuildSteps(survey, kind, absent, finding);
  }
  findings.push_back(std::move(finding));
}

void CheckStalledGroups(const Survey& survey, Findings& findings) {
  std::vector<std::string> leaderless;
  std::vector<std::string> stalled;
  for (const Report::Group& group : survey.groups()) {
    if (!HasQuorum(group) && (!group.is_partition || HasRunningMajority(survey, group)))
      leaderless.push_back(group.name);
    if (HasQuorum(group) && !group.has_committed) stalled.push_back(group.name);
  }
  const RepairStep step{
      findings.empty()
          ? "If this outlasts an election, check the peer network and the members' logs."
          : "Repair the other findings first, then run this command again."};
  if (!leaderless.empty()) {
    findings.push_back({kCritical,
                        "group_unavailable",
                        "",
                        "a majority of the replicas cannot be read: " + NameSome(leaderless, ", "),
                        {step}});
  }
  if (stalled.empty()) return;
  findings.push_back({kCritical,
                      "writes_stalled",
                      "",
                      "an empty write was not committed in time: " + NameSome(stalled, ", "),
                      {step}});
}

}  // namespace

std::string OfflineBackup(const Report& report, const std::string& file) {
  const auto key = report.settings.find("encryption-key-file");
  const bool is_encrypted = key != report.settings.end() && !key->second.empty();
  return absl::StrCat("lockstep backup create ", ShellWord(file), " --data-dir ",
                      ShellWord(report.data_dir),
                      is_encrypted ? R"( --encryption-key-file "${DISK_KEY_FILE:?}")" : "");
}

void CheckSecondCluster(const Survey& survey, Findings& findings) {
  for (const Probe& probe : survey.examined) {
    const std::string problem = SecondClusterOf(survey, *probe.report);
    if (problem.empty()) continue;
    findings.push_back(
        {kCritical,
         "second_cluster",
         probe.report->name,
         problem,
         {{"Stop the member, and back it up on its host before you choose a cluster.",
           OfflineBackup(*probe.report, "second.backup")}}});
    // Their commands stay in the text: the doctor's own endpoints may lead to the other side.
    const std::vector<std::string>& choices = probe.report->cluster_choices;
    if (choices.empty()) continue;
    std::vector<RepairStep>& repair = findings.back().repair;
    repair.front().text =
        "If you give up this member's cluster, this saves its writes once it is stopped.";
    for (const std::string& choice : choices) repair.insert(repair.end() - 1, {choice});
  }
}

void CheckMembership(const Survey& survey, Findings& findings) {
  CheckQuorum(survey, findings);
  for (const Report::Member& member : survey.members) {
    if (const Probe* const probe = survey.Find(member.id)) {
      CheckLinks(survey, *probe->report, findings);
    } else {
      CheckAbsentMember(survey, member, findings);
    }
  }
  for (const Probe& probe : survey.failed) CheckEndpoint(survey, probe, findings);
  if (!findings.empty() || std::ranges::count(survey.members, true, &Report::Member::is_voter) != 2)
    return;
  findings.push_back(
      {kWarning,
       "two_voters",
       "",
       "the cluster has two voters, so the loss of either one stops it",
       {{"Promote a learner, or start a new member with --join and the flags of the others." +
         std::string(kHowToJoin)}}});
}

void CheckGroups(const Survey& survey, Findings& findings) {
  const Probe* const examiner = survey.Find(survey.examiner);
  if (examiner != nullptr && examiner->report->has_tried_census && survey.groups().empty()) {
    return findings.push_back(
        {kCritical,
         "group_unavailable",
         examiner->report->name,
         "it cannot read the list of Raft groups: " + examiner->report->census_error,
         {{"If this outlasts an election, repair the other findings, or check the peer "
           "network."}}});
  }
  if (survey.HasLeader() && survey.groups().empty()) {
    return findings.push_back(
        {kUnknown,
         "groups_not_examined",
         "",
         "the Raft groups could not be examined: " +
             (examiner != nullptr ? examiner->report->census_error
                                  : "that needs a member of release 0.5.0 or later"),
         {{"Repair any other finding, or upgrade the members. Then run this command again."}}});
  }
  CheckLostGroups(survey, findings);
  CheckStalledGroups(survey, findings);
  std::vector<std::string> short_of_copies;
  for (const Report::Group& group : survey.groups()) {
    if (HasQuorum(group) && !group.missing_copies.empty())
      short_of_copies.push_back(group.missing_copies);
  }
  // The finding of that member says what to do.
  if (short_of_copies.empty() || HasFinding(findings, "divergence")) return;
  findings.push_back({kWarning,
                      "copies_missing",
                      "",
                      NameSome(short_of_copies, "; "),
                      {{"The copies return once the members are back or replaced. Stop no running "
                        "member for maintenance until this succeeds.",
                        "lockstep member check --wait"}}});
}

}  // namespace lockstep::health
