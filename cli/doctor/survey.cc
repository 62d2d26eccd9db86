#include "cli/doctor/survey.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "framework/node/admin_service.h"
#include "kv/cluster/proto/admin.pb.h"

namespace lockstep::cli::doctor {
namespace {

constexpr size_t kProbesMax = 256;
// The fastest answer counts, because the first one includes the handshake and the login.
constexpr int kRequestsPerProbe = 3;

class Surveyor final {
 public:
  explicit Surveyor(Client& given) : given_(given), scope_(given.scheduler()) {}

  std::deque<Probe> Run(Fiber& fiber) {
    for (const std::string& endpoint : given_.endpoints()) Start(endpoint);
    while (running_ > 0) finished_.Wait(fiber);
    return std::move(probes_);
  }

 private:
  void Start(const std::string& endpoint) {
    if (probes_.size() == kProbesMax || !addresses_.insert(WithoutScheme(endpoint)).second) return;
    Probe& probe = probes_.emplace_back();
    probe.endpoint = endpoint;
    Spawn(probe, &Surveyor::ReadReports);
    Spawn(probe, &Surveyor::ReadMetrics);
  }

  void Spawn(Probe& probe, void (Surveyor::*read)(Fiber&, Client&, Probe&)) {
    ++running_;
    scope_.Spawn("doctor.probe", [this, &probe, read](Fiber& fiber) {
      ClientOptions options = given_.options();
      options.endpoints = {probe.endpoint};
      if (const auto client = Client::Open(fiber, given_.loop(), options); client.ok()) {
        (this->*read)(fiber, **client, probe);
      } else {
        probe.error = std::string(client.status().message());
      }
      --running_;
      finished_.WakeAll();
    });
  }

  void ReadMetrics(Fiber& fiber, Client& client, Probe& probe) {
    probe.metrics = client.GetPage(fiber, 0, "/metrics").value_or("");
    probe.is_reached |= !probe.metrics.empty();
  }

  void ReadReports(Fiber& fiber, Client& client, Probe& probe) {
    for (int i = 0; i < kRequestsPerProbe; ++i) {
      probe.error = ReadReport(fiber, client, probe);
      if (!probe.error.empty()) return;
      Discover(probe);
    }
  }

  // Returns the error, or an empty string.
  std::string ReadReport(Fiber& fiber, Client& client, Probe& probe) {
    runtime::Clock& clock = given_.loop().devices().clock;
    const int64_t committed = committed_;
    const WallTime sent = clock.Wall();
    const edge::GrpcResult result = client.AskOne(fiber, 0, replica::kDiagnoseMethod, "");
    const Duration took = clock.Wall() - sent;
    probe.is_reached |= result.outcome == edge::GrpcOutcome::kAnswered;
    if (result.code == edge::GrpcCode::kUnimplemented && client.options().user.empty()) {
      return "it gives no report: it is etcd, an older Lockstep, or not the main client port";
    }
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
    return "";
  }

  void Discover(const Probe& probe) {
    answered_.insert(probe.report->id);
    const bool has_tls = probe.endpoint.starts_with("https://") ||
                         (given_.options().has_tls() && !probe.endpoint.starts_with("http://"));
    for (const Report::Member& member : probe.report->members) {
      if (answered_.contains(member.id)) continue;
      for (const std::string& url : member.client_urls) {
        // Credentials that were meant for TLS must not travel in clear.
        if (!has_tls || url.starts_with("https://")) Start(url);
      }
    }
  }

  Client& given_;
  std::deque<Probe> probes_;
  std::set<std::string> addresses_;
  std::set<std::string> answered_;
  int64_t committed_ = 0;
  size_t running_ = 0;
  fiber::WaitQueue finished_;
  fiber::Scope scope_;
};

std::vector<LeaderlessPartition> FindLeaderless(const admin::v1::StatusResponse& status) {
  std::vector<LeaderlessPartition> found;
  for (const admin::v1::StatusResponse::Group& group : status.groups()) {
    if (!group.keyspace().empty() || group.leader() != 0) continue;
    LeaderlessPartition& partition = found.emplace_back();
    partition.id = group.id();
    for (const uint64_t id : group.voters()) {
      const auto node = std::ranges::find(status.nodes(), id, &admin::v1::StatusResponse::Node::id);
      partition.voters.push_back(node == status.nodes().end() ? absl::StrCat(absl::Hex(id))
                                                              : node->name());
    }
    std::ranges::sort(partition.voters);
  }
  return found;
}

void SurveyPartitions(Fiber& fiber, Client& given, Survey& survey) {
  const Probe* const leader = survey.Leader();
  if (leader == nullptr || leader->Metric("lockstep_ranges_partitions").value_or(0) == 0) return;
  ClientOptions options = given.options();
  options.endpoints = {leader->endpoint};
  const auto client = Client::Open(fiber, given.loop(), options);
  if (!client.ok()) return;
  const auto ask = [&](const std::string& method, google::protobuf::MessageLite& response) {
    const Client::Answer answer = (*client)->Ask(fiber, "/lockstep.admin.v1.Admin/" + method,
                                                 admin::v1::Empty(), Client::Retry::kUntilAnswer);
    // A refusal is no fault: there is no planner before the upgrade is finished.
    if (!answer.ok() && answer.may_pass())
      survey.planner_problems.push_back("the partitions were not examined: " + answer.failures);
    return answer.ok() && response.ParseFromString(answer.last.response);
  };
  if (admin::v1::StatusResponse status; ask("Status", status))
    survey.leaderless_partitions = FindLeaderless(status);
  if (admin::v1::ExplainResponse layout; ask("Explain", layout))
    survey.planner_problems.insert(survey.planner_problems.end(), layout.problems().begin(),
                                   layout.problems().end());
}

void SurveyCopies(Fiber& fiber, Client& given, Survey& survey) {
  const Probe* const leader = survey.Leader();
  if (leader == nullptr || survey.examined.size() != survey.members.size()) return;
  ClientOptions options = given.options();
  options.endpoints = {leader->endpoint};
  const auto client = Client::Open(fiber, given.loop(), options);
  if (!client.ok()) return;
  const edge::GrpcResult result = (*client)->AskOne(fiber, 0, replica::kCheckMemberMethod, "");
  if (result.ok()) survey.missing_copies = result.response;
}

}  // namespace

std::string WithoutScheme(const std::string& endpoint) {
  return std::string(absl::StripSuffix(
      absl::StripPrefix(absl::StripPrefix(endpoint, "http://"), "https://"), "/"));
}

std::optional<int64_t> Probe::Metric(const std::string& name) const {
  for (absl::string_view line : absl::StrSplit(metrics, '\n')) {
    int64_t value = 0;
    if (absl::ConsumePrefix(&line, name + " ") && absl::SimpleAtoi(line, &value)) return value;
  }
  return std::nullopt;
}

const Probe* Survey::Find(const std::string& id) const {
  const auto found =
      std::ranges::find_if(examined, [&](const Probe& probe) { return probe.report->id == id; });
  return found == examined.end() ? nullptr : &*found;
}

const Probe* Survey::FailureOf(const Report::Member& member) const {
  for (const Probe& probe : failed) {
    if (std::ranges::count(member.client_urls, WithoutScheme(probe.endpoint), WithoutScheme) > 0)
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

bool Survey::is_reached() const {
  return !examined.empty() || std::ranges::any_of(failed, &Probe::is_reached);
}

Survey TakeSurvey(Fiber& fiber, Client& client) {
  Survey survey;
  int64_t newest = -1;
  for (Probe& probe : Surveyor(client).Run(fiber)) {
    if (probe.report && survey.Find(probe.report->id) != nullptr) continue;
    if (probe.report && probe.report->applied_index > newest) {
      newest = probe.report->applied_index;
      survey.members = probe.report->members;
    }
    std::vector<Probe>& list = probe.report ? survey.examined : survey.failed;
    list.push_back(std::move(probe));
  }
  SurveyPartitions(fiber, client, survey);
  SurveyCopies(fiber, client, survey);
  return survey;
}

}  // namespace lockstep::cli::doctor
