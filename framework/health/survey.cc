#include "framework/health/survey.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "absl/strings/strip.h"
#include "framework/fiber/sync.h"

namespace lockstep::health {
namespace {

constexpr size_t kProbesMax = 256;
// The fastest answer counts, because the first one includes the handshake and the login.
constexpr int kRequestsPerProbe = 3;
// The leader takes a second census if the first one meets an election.
constexpr Duration kCensusTime = Seconds(6);

// Its first report is from before the rehearsal, and must not count as a healthy one.
Condition Outdated(const Probe& probe) {
  return {Condition::Severity::kUnknown,
          "not_examined",
          "it gave a first report, but no second one: " + probe.error,
          {{"Run lockstep doctor again, with a longer --command-timeout."}}};
}

class Surveyor final {
 public:
  Surveyor(Fiber& fiber, Reach& reach, runtime::Clock& clock)
      : reach_(reach), clock_(clock), scope_(fiber.scheduler()) {}

  std::deque<Probe> Run(Fiber& fiber, const std::vector<std::string>& endpoints) {
    for (const std::string& endpoint : endpoints) Start(endpoint, /*is_given=*/true);
    while (running_ > 0) finished_.Wait(fiber);
    return std::move(probes_);
  }

 private:
  void Start(const std::string& endpoint, bool is_given) {
    if (probes_.size() == kProbesMax || !addresses_.insert(WithoutScheme(endpoint)).second) return;
    Probe& probe = probes_.emplace_back();
    probe.endpoint = endpoint;
    probe.is_given = is_given;
    ++running_;
    scope_.Spawn("health.probe", [this, &probe](Fiber& fiber) {
      for (int i = 0; i < kRequestsPerProbe && probe.error.empty(); ++i) {
        // Not first, because a member that hangs would get the longer timeout.
        if (i == 1) reach_.Rehearse(fiber, probe.endpoint);
        probe.error = ReadReport(fiber, probe);
        if (i == 1 && !probe.error.empty()) probe.report->conditions.push_back(Outdated(probe));
      }
      --running_;
      finished_.WakeAll();
    });
  }

  // Returns the error, or an empty string.
  std::string ReadReport(Fiber& fiber, Probe& probe) {
    const int64_t committed = committed_;
    const WallTime sent = clock_.Wall();
    const edge::GrpcResult result = reach_.Diagnose(fiber, probe.endpoint, "", Duration(0));
    const Duration took = clock_.Wall() - sent;
    probe.is_reached |= result.outcome == edge::GrpcOutcome::kAnswered;
    if (!result.ok()) return result.message.empty() ? "the call failed" : result.message;
    absl::StatusOr<Report> report = ParseReport(result.response);
    if (!report.ok()) return std::string(report.status().message());
    if (!probe.report || took / Milliseconds(1) < probe.round_trip_ms) {
      probe.round_trip_ms = took / Milliseconds(1);
      probe.clock_offset_ms = report->time_ms - (sent + took / 2 - WallTime()) / Milliseconds(1);
    }
    probe.lag = std::max(committed, report->commit_index) - report->applied_index;
    committed_ = std::max(committed_, report->commit_index);
    probe.report = *std::move(report);
    answered_.insert(probe.report->id);
    for (const Report::Member& member : probe.report->members) {
      if (answered_.contains(member.id)) continue;
      for (const std::string& url : reach_.EndpointsOf(member, probe.endpoint))
        Start(url, /*is_given=*/false);
    }
    return "";
  }

  Reach& reach_;
  runtime::Clock& clock_;
  std::deque<Probe> probes_;
  std::set<std::string> addresses_;
  std::set<std::string> answered_;
  int64_t committed_ = 0;
  size_t running_ = 0;
  fiber::WaitQueue finished_;
  fiber::Scope scope_;
};

// Any member can take a census, but only the leader knows the state of the backups.
void ExamineGroups(Fiber& fiber, Reach& reach, Survey& survey) {
  const auto rank = [&](const Probe& probe) {
    return std::pair(!probe.report->release.empty() && !probe.report->leader.empty(),
                     &probe == survey.Leader());
  };
  const auto best = std::ranges::max_element(survey.examined, {}, rank);
  if (!survey.HasLeader() || !rank(*best).first) return;
  survey.examiner = best->report->id;
  const edge::GrpcResult result = reach.Diagnose(fiber, best->endpoint, "cluster", kCensusTime);
  absl::StatusOr<Report> report = absl::UnavailableError(result.message);
  if (result.ok()) report = ParseReport(result.response);
  if (report.ok() && report->id != survey.examiner)
    report = absl::UnavailableError("another member has answered at " + best->endpoint);
  if (!report.ok()) {
    best->report->census_error = std::string(report.status().message());
    return;
  }
  // The other members' reports are from before the census, and name the leader of that time.
  report->leader = best->report->leader;
  best->report = *std::move(report);
}

}  // namespace

std::string WithoutScheme(const std::string& endpoint) {
  return std::string(absl::StripSuffix(
      absl::StripPrefix(absl::StripPrefix(endpoint, "http://"), "https://"), "/"));
}

const Probe* Survey::Find(const std::string& id) const {
  const auto found =
      std::ranges::find_if(examined, [&](const Probe& probe) { return probe.report->id == id; });
  return found == examined.end() ? nullptr : &*found;
}

const Probe* Survey::FailureOf(const Report::Member& member) const {
  for (const Probe& probe : failed) {
    if (probe.endpoint == member.id ||
        std::ranges::count(member.client_urls, WithoutScheme(probe.endpoint), WithoutScheme) > 0)
      return &probe;
  }
  return nullptr;
}

const Probe* Survey::Leader() const {
  for (const Probe& probe : examined) {
    int margin = 0;
    for (const Report::Member& member : probe.report->members) {
      if (member.is_voter) margin += member.is_connected ? 1 : -1;
    }
    if (probe.report->leader == probe.report->id && margin > 0) return &probe;
  }
  return nullptr;
}

bool Survey::IsConnected(const std::string& id) const {
  const auto is_it = [&](const Report::Member& member) {
    return member.id == id && member.is_connected;
  };
  return std::ranges::any_of(examined, [&](const Probe& probe) {
    return std::ranges::any_of(probe.report->members, is_it);
  });
}

bool Survey::HasLeader() const {
  const auto follows_unexamined = [&](const Probe& probe) {
    return Find(probe.report->leader) == nullptr && IsConnected(probe.report->leader);
  };
  return Leader() != nullptr || std::ranges::any_of(examined, follows_unexamined);
}

std::string Survey::NameOf(const std::string& id) const {
  const auto found = std::ranges::find(members, id, &Report::Member::id);
  return found == members.end() || found->name.empty() ? id : found->name;
}

std::string Survey::ZoneOf(const std::string& id) const {
  const Probe* const stored = Find(examiner);
  if (stored != nullptr && stored->report->zones.contains(id)) return stored->report->zones.at(id);
  const Probe* const own = Find(id);
  return own == nullptr ? "" : own->report->zone;
}

const std::vector<Report::Group>& Survey::groups() const {
  static const std::vector<Report::Group> kNoGroups;
  const Probe* const probe = Find(examiner);
  return probe == nullptr ? kNoGroups : probe->report->groups;
}

const Report::Schedule* Survey::NewestBackup() const {
  const Report::Schedule* newest = nullptr;
  for (const Probe& probe : examined) {
    for (const Report::Schedule& one : probe.report->schedules) {
      if (!one.last_backup.empty() &&
          (newest == nullptr || one.last_success > newest->last_success))
        newest = &one;
    }
  }
  return newest;
}

bool Survey::is_reached() const {
  return !examined.empty() || std::ranges::any_of(failed, &Probe::is_reached);
}

Survey TakeSurvey(Fiber& fiber, Reach& reach, runtime::Clock& clock,
                  const std::vector<std::string>& endpoints) {
  Survey survey;
  int64_t newest = -1;
  for (Probe& probe : Surveyor(fiber, reach, clock).Run(fiber, endpoints)) {
    if (probe.report) {
      const Probe* const known = survey.Find(probe.report->id);
      if (known != nullptr && known->report->cluster == probe.report->cluster &&
          (known->report->history == probe.report->history || known->report->history.empty() ||
           probe.report->history.empty()))
        continue;
    }
    if (probe.report && probe.report->applied_index > newest) {
      newest = probe.report->applied_index;
      survey.members = probe.report->members;
    }
    std::vector<Probe>& list = probe.report ? survey.examined : survey.failed;
    list.push_back(std::move(probe));
  }
  ExamineGroups(fiber, reach, survey);
  return survey;
}

}  // namespace lockstep::health
