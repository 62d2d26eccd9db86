// The health model over generated clusters. Each trouble that a step plants names the findings and
// the advice that it must cause, and there must be no other finding.
#include <algorithm>
#include <array>
#include <bit>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/health/assessment.h"
#include "framework/health/zones.h"
#include "workloads/components/node/made_up_cluster.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class DoctorTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = DoctorTrial;
    Steps(220, [this] {
      wanted_.clear();
      phrases_.clear();
      cluster_ = MadeUpCluster(3 + Below(2));
      endpoints_ = {"n0:1"};
      (this->*Pick({&Self::AddSymptoms, &Self::AddSymptoms, &Self::StopMembers, &Self::StopMembers,
                    &Self::SplitHistory, &Self::LoseVotes, &Self::RefuseReports, &Self::MixReleases,
                    &Self::LeadTwice, &Self::ShareId}))();
    });
    Ok("a zone", health::CheckZone("A.b_-" + Word(58)));
    Expect("a malformed zone is refused",
           !health::CheckZone(Word(64)).ok() && !health::CheckZone("a b").ok());
  }

 private:
  using Member = MadeUpCluster::Member;
  using Group = health::Report::Group;

  Member& Any(size_t first = 0) {
    return cluster_.members[first + Below(cluster_.members.size() - first)];
  }
  // `finding` is the severity, the check and the member.
  void Finds(const std::string& finding, const std::string& phrase = "") {
    wanted_.insert(finding);
    Says(phrase, true);
  }
  void Says(const std::string& phrase, bool is_said) { phrases_[phrase] |= is_said; }

  health::Survey Survey() { return health::TakeSurvey(fiber_, cluster_, cluster_, endpoints_); }

  health::Assessment Judge(const health::Survey& survey) {
    health::Assessment assessment = health::Assess(survey, {30, " --flags"});
    std::multiset<std::string> found;
    for (const health::Finding& one : assessment.findings)
      found.insert(Text(health::SeverityName(one.severity), " ", one.check,
                        one.member.empty() ? "" : " ", one.member));
    Equal("the doctor's findings", absl::StrJoin(found, ", "), absl::StrJoin(wanted_, ", "));
    Expect("the worst finding comes first",
           std::ranges::is_sorted(assessment.findings, {}, &health::Finding::severity));
    const std::string json = health::AssessmentAsJson(survey, assessment);
    Given(absl::StrJoin(found, ", "));
    Says(R"("healthy":true,"status":"healthy")", wanted_.empty());
    for (const auto& [phrase, is_said] : phrases_)
      Expect(is_said ? "the doctor says it" : "the doctor does not say it",
             absl::StrContains(json, phrase) == is_said, phrase);
    return assessment;
  }

  void AddSymptoms() {
    using Self = DoctorTrial;
    for (const auto add :
         {&Self::FillDisk, &Self::AgeCertificate, OneIn(2) ? &Self::SlowDown : &Self::SkewClocks,
          &Self::ShiftTime, &Self::RaiseConditions, &Self::ScheduleBackups, &Self::Diverge,
          &Self::CutLink, &Self::StallGroups}) {
      if (OneIn(3)) (this->*add)();
    }
    Judge(Survey());
  }

  void FillDisk() {
    health::Report& report = Any().report;
    report.is_disk_full = OneIn(2);
    report.lacks_outcomes = true;
    const std::string directory = R"( '/ann'\\''s/)" + report.name.substr(1) + "'\"";
    const std::vector<std::pair<std::string, std::string>> advised = {
        {"", ""},
        {"open x: no inodes", "df -i" + directory},
        {"write x (its quota of blocks or inodes)", "raise the quota"},
        {"write x (ulimit -f or LimitFSIZE): File too large", "prlimit --fsize"},
        {"write x: File too large", "allows larger files"},
        {"sync x: No space left on device", "df -h" + directory}};
    const auto [error, advice] = PickFrom(advised);
    report.disk_error = error;
    const bool has_bytes = !error.empty() && OneIn(2);
    report.disk_free_bytes = has_bytes ? 2 << 20 : 1023;
    report.is_disk_full
        ? Finds("critical disk_full " + report.name,
                has_bytes ? "MiB free: " + error : "1023 B free, with a reserve of 1.5 MiB")
        : Finds("warning outcome_journal " + report.name);
    Says(has_bytes ? advice : "df -h" + directory, report.is_disk_full);
    health::Report alone = report;
    alone.leader = PickText({"", "a0"});
    alone.second_cluster = PickText({"", "rival"});
    Equal("a member's own findings", health::AssessAlone(alone).findings.size(),
          1 + int{alone.leader.empty()} + int{!alone.second_cluster.empty()});
  }

  void AgeCertificate() {
    health::Report& report = Any().report;
    const health::Report::Certificate one{PickText({"peer", "peer CA"}),
                                          "c.pem",
                                          "k.pem",
                                          OneIn(2),
                                          Pick({-1, 0, 86'399, 86'400, 2'591'999, 2'592'000}),
                                          OneIn(6) ? "broken" : ""};
    report.certificates = {one};
    if (!one.error.empty())
      return Finds("warning certificate_unusable " + report.name, "c.pem cannot be loaded: broken");
    if (one.expires == 2'592'000) return;
    Finds(Text(one.expires < 86'400 ? "critical" : "warning", " certificate_expiry ", report.name),
          one.expires < 0 ? "expired at 2027-" : "expires at 2027-");
    Says(one.use != "peer"    ? "Append a new CA"
         : one.is_self_signed ? "rm c.pem k.pem"
                              : "-in c.pem -key k.pem",
         true);
    Says("member check " + report.name + " --wait --flags",
         one.use == "peer" && one.is_self_signed);
  }

  void SlowDown() {
    Member& member = Any();
    const bool is_slow = !OneIn(3);
    const uint64_t how = Below(4);
    if (how == 0) member.report.has_slow_fsync = is_slow;
    if (how == 1) member.report.awaits_state = is_slow;
    if (how == 2) member.report.applied_index -= is_slow ? 5001 : 5000;
    if (how == 3) member.round_trip_ms = is_slow ? 501 : 500;
    if (is_slow)
      Finds("warning slow_member " + member.report.name,
            std::array{"an fsync", "is fetching", "5001 entries", "501 ms"}[how]);
    Says("leader transfer", is_slow && member.report.id == "a0");
    Says("leader transfer a0", false);
    if (cluster_.members[1].report.is_disk_full) Says("leader transfer a1", false);
  }

  void SkewClocks() {
    const int64_t common = Pick({0, 900'000, 900'001, -900'001});
    for (Member& member : cluster_.members) member.report.time_ms = common;
    if (std::abs(common) > 900'000)
      Finds("warning clock_skew", common > 0 ? "15m ahead of this" : "15m behind this");
    Member& member = Any();
    const int64_t skew = Pick({1100, -1100, 1101, -1101});
    member.report.time_ms += skew;
    member.round_trip_ms = 200;
    if (std::abs(skew) > 1100)
      Finds("warning clock_skew " + member.report.name,
            skew > 0 ? "1.101s ahead" : "1.101s behind");
  }

  void ShiftTime() {
    health::Report& report = cluster_.members[0].report;
    report.time_lead_ms = Pick({-900'001, 900'000, 900'001});
    report.timestamp_lead_ms = Pick({-900'001, 900'000, 900'001});
    if (report.time_lead_ms > 900'000) Finds("warning time_ahead");
    if (report.timestamp_lead_ms != 900'000) Finds("warning timestamp_skew");
    Says("clock accept --flags", report.time_lead_ms > 900'000 || report.timestamp_lead_ms < 0);
  }

  void RaiseConditions() {
    const uint64_t severity = Below(3);
    const std::string check = PickText({"own_9", Word(63), Word(64), "", "Own"});
    const std::string finding = Text(std::array{"critical ", "warning ", "unknown "}[severity],
                                     check.size() == 5 || check.size() == 63 ? check : "module");
    const bool is_of_cluster = OneIn(2);
    for (Member& member : cluster_.members) {
      health::Report& report = member.report;
      report.conditions = {{static_cast<Condition::Severity>(severity),
                            check,
                            "odd\xff: " + report.name,
                            {{"Act.", "lockstep act"}},
                            is_of_cluster}};
      report.holds_outbox = true;
      if (!is_of_cluster) Finds(finding + " " + report.name);
    }
    if (is_of_cluster) Finds(finding, R"(odd\\xff: n0)");
    if (is_of_cluster && OneIn(2)) {
      std::vector<Condition>& conditions = cluster_.members[1].report.conditions;
      conditions.push_back(conditions.front());
      conditions.back().problem = "another subject: n1";
      Finds(finding, "another subject");
    }
    Finds("warning outbox_held", "lockstep act --flags");
    const std::string alarm = PickText({"NOSPACE", "CORRUPT", "OTHER"});
    cluster_.members[0].report.alarms = {alarm};
    if (alarm != "OTHER") Any().report.alarms = {alarm};
    Finds(alarm == "NOSPACE" ? "critical quota n0"
          : alarm == "OTHER" ? "critical alarm n0"
                             : "critical divergence");
  }

  void ScheduleBackups() {
    const health::Report::Schedule one{"daily",
                                       PickText({"flag", "stored"}),
                                       1,
                                       1,
                                       1,
                                       "/nas",
                                       Pick({0, 60}),
                                       OneIn(2),
                                       false,
                                       OneIn(3),
                                       OneIn(3) ? "full" : "",
                                       OneIn(3),
                                       0,
                                       ""};
    for (Member& member : cluster_.members) member.report.schedules = {one};
    const bool fails = one.is_stale || !one.error.empty();
    if (fails)
      Finds(one.is_stale ? "critical backup_stale n0" : "warning backup_failing n0",
            Text(one.last_success == 0 ? "daily is known" : "1970-01-01T00:01:00Z",
                 one.error.empty() ? "\"" : ": full"));
    if (!fails && (one.last_success == 0 || one.is_unexamined))
      Finds("unknown backup_unconfirmed n0");
    Says("Make /nas reachable", !one.error.empty());
    Says("--backup-key-file", fails && one.is_encrypted);
    if (OneIn(2)) return;
    health::Report& odd = Any(1).report;
    OneIn(2) ? odd.schedules.clear() : odd.schedules[0].url.clear();
    const size_t count = !odd.schedules.empty() ? 1
                         : one.source == "flag" ? cluster_.members.size() - 1
                                                : 0;
    for (size_t i = 0; i < count; ++i)
      Finds("warning backup_misconfigured " + odd.name,
            "member check " + odd.name + " --wait --flags");
  }

  void Diverge() {
    const bool has_majority = OneIn(2);
    for (Member& member : cluster_.members)
      member.report.divergences = {{"differs", has_majority, false}};
    if (OneIn(2)) cluster_.members[0].report.divergences.clear();
    health::Report& odd = Any().report;
    const bool is_wrong = !OneIn(3);
    if (is_wrong) odd.divergences.push_back({"again", false, false});
    Finds(has_majority && is_wrong ? "critical divergence " + odd.name : "critical divergence");
    Says("move its state away", has_majority && is_wrong);
    cluster_.groups[0].missing_copies = "explained by the divergence";
  }

  void CutLink() {
    Member& member = cluster_.members[2];
    const bool is_isolated = !cluster_.members[1].report.is_disk_full && OneIn(2);
    if (is_isolated) member.report.leader.clear();
    if (!is_isolated || OneIn(2)) member.cut = {1};
    Finds(is_isolated ? "warning member_isolated n2" : "warning link_down n2",
          member.cut.empty() ? "from the leader\"" : " n1\"");
    endpoints_.push_back(PickText({"n9:1", "n0:2", "https://n0:1/"}));
    if (endpoints_.back() == "n9:1") Finds("warning endpoint_unreachable n9:1");
  }

  void StallGroups() {
    const uint64_t how = Below(4);
    const size_t count = 5 + Below(2);
    if (how == 0) {
      (OneIn(2) ? cluster_.refuses_census : cluster_.forwards_census) = true;
      return Finds("unknown groups_not_examined",
                   cluster_.refuses_census ? "examined: refused" : "examined: another member");
    }
    if (how == 1) cluster_.groups.clear();
    if (how == 1) return Finds("critical group_unavailable n0", "no list");
    Group group = cluster_.groups[0];
    group.is_partition = OneIn(2);
    group.has_committed = false;
    if (how == 2) group.current = {"a0"};
    Says("Repair the other findings first", !wanted_.empty());
    cluster_.groups.insert(cluster_.groups.end(), count, group);
    Finds(how == 2 ? "critical group_unavailable" : "critical writes_stalled",
          Text(": main, main, main, main, main", count == 5 ? "\"" : ", and 1 more"));
  }

  // Sets of members are bits here.
  static bool IsMajority(uint64_t running, uint64_t voters) {
    return 2 * std::popcount(running & voters) > std::popcount(voters);
  }
  static std::vector<std::string> Ids(uint64_t set) {
    std::vector<std::string> ids;
    for (; set != 0; set &= set - 1) ids.push_back(Text("a", std::countr_zero(set)));
    return ids;
  }

  struct Outage final {
    uint64_t all;
    uint64_t running;
    std::vector<uint64_t> quorums;  // each needs a majority; the main group's voters come first
    uint64_t needed = 0;            // the voters of groups without a quorum
    std::map<std::string, uint64_t> zones{};

    bool Survives(uint64_t lost) const {
      return std::ranges::all_of(
          quorums, [&](uint64_t voters) { return IsMajority(running & ~lost, voters); });
    }
  };

  void StopMembers() {
    cluster_ = MadeUpCluster(1 + Below(6));
    const uint64_t all = (uint64_t{1} << cluster_.members.size()) - 1;
    Outage outage{all, UpTo(all) | 1, {UpTo(all) | 1}};
    const bool has_majority = outage.Survives(0);
    const bool has_leader = has_majority && !OneIn(8);
    for (size_t i = 0; i < cluster_.members.size(); ++i) {
      Member& member = cluster_.members[i];
      member.is_voter = (outage.quorums[0] >> i & 1) != 0;
      member.is_down = (outage.running >> i & 1) == 0;
      member.report.last_index = static_cast<int64_t>(i);
      member.report.zone = PickText({"x", "y", "z"});
      outage.zones[member.report.zone] |= uint64_t{1} << i;
      if (!has_leader && (has_majority || OneIn(2))) member.report.leader.clear();
      if (!member.is_down) continue;
      member.has_url = !OneIn(3);
      const bool has_started = member.has_url || OneIn(2);
      if (!has_started) member.report.name.clear();
      Finds("warning member_down " + (has_started ? member.report.name : member.report.id),
            member.has_url ? ""
            : has_started  ? "no usable client URL"
                           : "has never started");
    }
    if (!has_majority)
      Finds("critical quorum_lost", Text("On the host of n", std::bit_width(outage.running) - 1));
    if (has_majority && !has_leader) Finds("critical no_leader");
    if (wanted_.empty() && std::popcount(outage.quorums[0]) == 2) Finds("warning two_voters");
    if (has_leader) PlaceGroups(outage);
    for (const std::string& id : Ids(all))
      Says("member remove " + id,
           has_leader && std::ranges::count(Ids(all & ~outage.running & ~outage.needed), id) > 0);
    const bool serves = has_leader && outage.needed == 0;
    Says(R"("can_lose":null)", !serves);
    if (serves) ExpectTolerance(outage);
    Judge(Survey());
  }

  void PlaceGroups(Outage& outage) {
    const std::string noun = PickText({"slot", "partition"});
    const bool is_old = OneIn(3);
    const std::vector<std::string> running = Ids(outage.running);
    cluster_.groups.clear();
    for (uint64_t count = 1 + Below(3), i = 0; i < count; ++i) {
      const uint64_t voters = i == 0 ? outage.quorums[0] : 1 + UpTo(outage.all - 1);
      const uint64_t outgoing = i > 0 && OneIn(4) ? Below(outage.all) : 0;
      const uint64_t planned = i > 0 && OneIn(4) ? Below(outage.all) : 0;
      const bool lacks_copies = (voters & ~outage.running) != 0;
      cluster_.groups.push_back({noun + " 1",
                                 i > 0,
                                 Ids(voters),
                                 Ids(outgoing),
                                 Ids(planned),
                                 {running.begin(), running.end()},
                                 true,
                                 lacks_copies ? "short" : "",
                                 is_old ? "" : noun,
                                 noun == "slot" ? "" : "lockstep admin partitions repair"});
      outage.quorums.insert(outage.quorums.end(),
                            {voters, outgoing == 0 ? voters : outgoing,
                             IsMajority(outage.running, planned) ? planned : voters});
      if (!IsMajority(outage.running, voters) ||
          (outgoing != 0 && !IsMajority(outage.running, outgoing))) {
        outage.needed |= voters | outgoing | planned;
      } else if (lacks_copies && !wanted_.contains("warning copies_missing")) {
        Finds("warning copies_missing");
      }
    }
    for (const auto& [zone, members] : outage.zones) {
      if (outage.zones.size() == 3 && outage.running == outage.all &&
          !IsMajority(~members, outage.quorums[0]))
        Finds("warning zone_majority", "the loss of zone " + zone);
    }
    if (outage.needed != 0) ExpectRebuild(outage, noun);
  }

  void ExpectRebuild(const Outage& outage, const std::string& noun) {
    const bool has_backup = OneIn(2);
    for (const int time : {5, 9, 7}) {
      if (has_backup)
        cluster_.members[0].report.schedules.push_back({Text("s", time), "stored", 1, 1, 1, "/nas",
                                                        time, false, false, time == 5, "", false, 0,
                                                        Text("/nas/", time)});
    }
    if (has_backup) {
      cluster_.members[0].report.schedules.push_back(
          {"new", "stored", 1, 1, 0, "/nas", 0, false, false, false, "no quorum", false, 0, ""});
      Finds("warning backup_failing n0");
      Says("Make /nas reachable", false);
    }
    if (has_backup) Finds("critical backup_stale n0", "Restore the lost quorum first");
    Finds(Text("critical ", noun, "_quorum_lost"), noun == "slot" ? "create n0.backup --data-dir"
                                                   : has_backup   ? "repair --backup /nas/9 --flags"
                                                                  : "partitions repair --flags");
    for (const std::string& id : Ids(outage.all))
      Says("remove --force " + id,
           noun != "slot" && std::ranges::count(Ids(outage.needed & ~outage.running), id) > 0);
    // The step that loses nothing names all who could bring a quorum back.
    std::set<std::string> absent;
    for (size_t i = 0; i < cluster_.members.size(); ++i) {
      const health::Report& report = cluster_.members[i].report;
      if (((outage.needed & ~outage.running) >> i & 1) != 0)
        absent.insert(report.name.empty() ? report.id : report.name);
    }
    Says("Start or reconnect " + absl::StrJoin(absent, ", ") + ". That loses nothing.", true);
  }

  // Tries every further loss.
  void ExpectTolerance(const Outage& outage) {
    int nodes = 99;
    for (uint64_t lost = 0; lost <= outage.all; ++lost) {
      if (!outage.Survives(lost)) nodes = std::min(nodes, std::popcount(lost) - 1);
    }
    std::map<std::string, std::vector<std::string>> zones;
    for (const auto& [zone, members] : outage.zones)
      zones[outage.Survives(members) ? "can" : "cannot"].push_back(zone);
    std::string text =
        nodes == 0 ? "one more node" : Text("any ", nodes, nodes == 1 ? " node" : " nodes");
    for (const auto& [verb, names] : zones)
      text += Text(". It ", verb, " lose zone ", absl::StrJoin(names, " or "));
    Says(text + ".\"", true);
  }

  // These findings hide all others.
  void SplitHistory() {
    Any().report.is_disk_full = true;
    health::Report& odd = Any().report;
    const std::string key = PickText({"", "set"});
    odd.settings["encryption-key-file"] = key;
    Says("DISK_KEY_FILE", !key.empty());
    Says("' --flags", false);
    if (OneIn(3)) {
      odd.divergences = {{"differs", false, false}, {"conflicts", false, true}};
      Finds("critical divergence " + odd.name, "member remove " + odd.id + " --flags");
    } else if (OneIn(2)) {
      odd.second_cluster = "rival";
      odd.cluster_choices = {"one", "two"};
      Finds("critical second_cluster " + odd.name,
            R"("two","command":""},{"text":"If you give up)");
    } else {
      (OneIn(2) ? odd.cluster : odd.history) = "2";
      for (const Member& member : cluster_.members)
        Finds("critical second_cluster " + member.report.name, "belong to different");
    }
    Judge(Survey());
  }

  // A deposed leader may not know it yet, but one of the two then lists the other.
  void LeadTwice() {
    cluster_ = MadeUpCluster(3);
    endpoints_.push_back("n2:1");
    cluster_.members[2].report.leader = "a2";
    const uint64_t strangers = Below(3);
    if (strangers > 0) cluster_.members[2].unknown = {0};
    if (strangers > 1) {
      cluster_.members[0].unknown = {2};
      for (const char* name : {"n0", "n2"})
        Finds(Text("critical second_cluster ", name), "lead different clusters");
    }
    Judge(Survey());
  }

  // Two endpoints with one id are one member, unless their clusters or histories differ.
  void ShareId() {
    cluster_ = MadeUpCluster(3);
    endpoints_.push_back("n2:1");
    health::Report& first = cluster_.members[0].report;
    health::Report& twin = cluster_.members[2].report;
    twin.id = first.id;
    twin.cluster = PickText({"1", "1", "2"});
    first.history = PickText({"", "1"});
    twin.history = PickText({"", "1", "2"});
    Equal("the examined members", Survey().examined.size(),
          twin.cluster == "2" || (first.history == "1" && twin.history == "2") ? 3 : 2);
  }

  void LoseVotes() {
    const size_t size = 2 + Below(3);
    const size_t lost = 1 + Below(size - 1);
    const bool has_leader = OneIn(3);
    cluster_ = MadeUpCluster(size);
    for (size_t i = 0; i < size; ++i) {
      health::Report& report = cluster_.members[i].report;
      if (!has_leader) report.leader.clear();
      if (i < size - lost) continue;
      report.conditions = {
          {Condition::Severity::kWarning, "vote_lost", "", {{"Restart.", "", true}}}};
      Finds("warning vote_lost " + report.name);
    }
    if (size == 2 || !has_leader)
      Finds(2 * lost >= size ? "critical quorum_lost" : "critical no_leader");
    Says("Start n0 once", size == 2);
    Says("member check", size > 2);
    Judge(Survey());
  }

  void RefuseReports() {
    const uint64_t how = Below(6);
    const bool is_alone = OneIn(3);
    Member& member = Any();
    const std::string endpoint = member.report.name + ":1";
    endpoints_ = {endpoint};
    if (!is_alone) endpoints_.insert(endpoints_.end(), {"n0:1", "n1:1"});
    member.refusal = {how == 2 ? edge::GrpcCode::kOk : edge::GrpcCode::kUnavailable,
                      how == 1 ? "certificate has expired" : "",
                      how < 2 ? edge::GrpcOutcome::kNeverSent : edge::GrpcOutcome::kAnswered, "{}"};
    health::Survey survey = Survey();
    Equal("whether the cluster is reached", survey.is_reached(), !is_alone || how >= 2);
    // The command learns these from /health.
    survey.failed.at(0).awaits_state = how == 3;
    survey.failed[0].is_leaderless = how == 4;
    survey.failed[0].has_conflict = how == 5;
    if (how < 2 && !is_alone) Finds("warning member_unreachable " + member.report.name);
    if (how == 0 && is_alone) Finds("critical member_unreachable " + endpoint, "the call failed");
    if (how == 1) Finds("critical certificate_expiry " + endpoint);
    if (how == 2) Finds("unknown not_examined " + endpoint, "malformed");
    if (how == 3) Finds(Text(is_alone ? "critical" : "unknown", " state_missing ", endpoint));
    if (how == 4) Finds((is_alone ? "critical quorum_lost " : "unknown not_examined ") + endpoint);
    if (how == 5) Finds("critical divergence " + (is_alone ? endpoint : member.report.name));
    Says("member remove", how == 5 && !is_alone);
    Judge(survey);
  }

  void MixReleases() {
    const std::string setting = PickText({"max-protocol-version", "shards"});
    const bool are_old = OneIn(6);
    for (Member& member : cluster_.members) {
      member.report.can_upgrade = true;
      member.report.settings[setting] = "1";
      if (are_old) member.report.release.clear();
      member.report.schedules = {
          {"daily", "stored", 1, 1, 1, "/nas", 60, false, false, false, "", false, 0, ""}};
    }
    health::Report& odd = Any().report;
    odd.release = are_old ? "" : PickText({"", "1", "1", "2"});
    odd.can_upgrade = OneIn(2);
    const bool differs = OneIn(2);
    if (differs) odd.settings[setting] = "";
    if (are_old) Finds("unknown groups_not_examined", "0.5.0 or later");
    if (!are_old && (odd.release != "1" || odd.can_upgrade))
      Finds("warning upgrade_unfinished", odd.release.empty() ? "0.4.0 on " + odd.name : "");
    Says("upgrade finish", odd.release == "1" && odd.can_upgrade);
    if (differs && (odd.release == "1" || (odd.release == "2" && setting == "shards")))
      Finds("warning settings_differ", "unset on " + odd.name);
    Judge(Survey());
  }

  MadeUpCluster cluster_{1};
  std::vector<std::string> endpoints_;
  std::multiset<std::string> wanted_;
  std::map<std::string, bool> phrases_;
};

}  // namespace

void TryDoctor(const Setup& setup) { DoctorTrial(setup).Run(); }

}  // namespace lockstep::components
