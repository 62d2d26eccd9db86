#include "cli/doctor/cluster_survey.h"

#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/health/assessment.h"
#include "framework/node/admin_service.h"
#include "framework/node/safety/restart_calls.h"

namespace lockstep::cli::doctor {
namespace {

constexpr Duration kMetricsPageTimeout = Seconds(1);
// A rehearsal waits for new connections that may never come.
constexpr Duration kRehearsalTime = Seconds(6);

class ClientReach final : public health::Reach {
 public:
  explicit ClientReach(Client& given) : given_(given) {}

  edge::GrpcResult Diagnose(Fiber& fiber, const std::string& endpoint, const std::string& request,
                            Duration extra_time) override {
    const Duration timeout = given_.command_timeout() + extra_time;
    auto& client = clients_[{endpoint, request}];
    if (client.status().code() == absl::StatusCode::kUnknown)
      client = Open(fiber, endpoint, timeout);
    if (!client.ok()) return {.message = std::string(client.status().message()), .response = ""};
    // The client's own deadline may have passed during the rehearsal.
    edge::GrpcResult result = (*client)->endpoint(0).Call(fiber, replica::kDiagnoseMethod, request,
                                                          fiber.now() + timeout);
    if (result.code == edge::GrpcCode::kUnimplemented && given_.options().user.empty())
      result.message =
          "it gives no report: it is etcd, an older Lockstep, or not the main client port";
    if (!result.ok() && ReadMetrics(fiber, endpoint)) result.outcome = edge::GrpcOutcome::kAnswered;
    return result;
  }

  // An older member refuses the request, and reports all the same.
  void Rehearse(Fiber& fiber, const std::string& endpoint) override {
    const auto client = Open(fiber, endpoint, given_.command_timeout() + kRehearsalTime);
    if (client.ok())
      (*client)->AskOne(fiber, 0, replica::kDiagnoseMethod, replica::kRehearseRestart);
  }

  std::vector<std::string> EndpointsOf(const health::Report::Member& member,
                                       const std::string& via) override {
    const bool has_tls =
        via.starts_with("https://") || (given_.options().has_tls() && !via.starts_with("http://"));
    std::vector<std::string> urls = member.client_urls;
    // Credentials that were meant for TLS must not travel in clear.
    std::erase_if(urls,
                  [&](const std::string& url) { return has_tls && !url.starts_with("https://"); });
    return urls;
  }

  bool IsLeaderless(const std::string& endpoint) const { return leaderless_.contains(endpoint); }
  bool HasConflict(const std::string& endpoint) const { return conflicting_.contains(endpoint); }
  bool AwaitsState(const std::string& endpoint) const { return stateless_.contains(endpoint); }

 private:
  absl::StatusOr<std::unique_ptr<Client>> Open(Fiber& fiber, const std::string& endpoint,
                                               Duration timeout) {
    ClientOptions options = given_.options();
    options.endpoints = {endpoint};
    options.discovery_domain.clear();
    options.command_timeout = absl::StrCat(timeout / Milliseconds(1), "ms");
    return Client::Open(fiber, given_.loop(), options);
  }

  // A login needs a quorum, and this page does not. Returns whether it came.
  bool ReadMetrics(Fiber& fiber, const std::string& endpoint) {
    const auto client = Open(fiber, endpoint, kMetricsPageTimeout);
    const std::string page =
        client.ok() ? (*client)->GetPage(fiber, 0, "/metrics").value_or("") : "";
    if (absl::StrContains(page, "\nlockstep_has_leader 0\n")) leaderless_.insert(endpoint);
    if (absl::StrContains(page, "\nlockstep_conflict_index{")) conflicting_.insert(endpoint);
    if (absl::StrContains(page, "\nlockstep_awaits_state 1\n")) stateless_.insert(endpoint);
    return !page.empty();
  }

  Client& given_;
  // By endpoint and request. The requests to one member share a login.
  std::map<std::pair<std::string, std::string>, absl::StatusOr<std::unique_ptr<Client>>> clients_;
  std::set<std::string> leaderless_;
  std::set<std::string> conflicting_;
  std::set<std::string> stateless_;
};

}  // namespace

health::Survey SurveyCluster(Fiber& fiber, Client& client) {
  ClientReach reach(client);
  health::Survey survey =
      health::TakeSurvey(fiber, reach, client.loop().devices().clock, client.endpoints());
  for (health::Probe& probe : survey.failed) {
    probe.is_leaderless = reach.IsLeaderless(probe.endpoint);
    probe.has_conflict = reach.HasConflict(probe.endpoint);
    probe.awaits_state = reach.AwaitsState(probe.endpoint);
  }
  return survey;
}

std::string ConnectionFlags(const ClientOptions& options, const health::Survey& survey) {
  // A member that is cut off would only hold the command up.
  std::vector<std::string> endpoints;
  for (const health::Probe& probe : survey.examined) {
    if (!probe.report->leader.empty() || !survey.HasLeader()) endpoints.push_back(probe.endpoint);
  }
  const std::pair<const char*, std::string> flags[] = {
      {"endpoints", absl::StrJoin(endpoints, ",")},
      {"cacert", options.trusted_file},
      {"cert", options.certificate_file},
      {"key", options.key_file},
      {"token-file", options.token_file},
      {"user", options.user.substr(0, options.user.find(':'))}};
  std::string text;
  for (const auto& [flag, value] : flags) {
    if (!value.empty()) absl::StrAppend(&text, " --", flag, " ", health::ShellWord(value));
  }
  if (options.skips_verification) text += " --insecure-skip-tls-verify";
  if (!options.is_plain) text += " --insecure-transport=false";
  return text;
}

}  // namespace lockstep::cli::doctor
