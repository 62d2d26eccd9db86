#include "server/standby/standby_page.h"

#include <array>
#include <utility>
#include <vector>

#include "framework/node/node_options.h"

namespace lockstep::server {
namespace {

using health::kStandbyPath;
using health::StandbyReport;

constexpr std::array kStandbyPhaseNames{"waiting", "loading", "following", "promoting"};

const char* KindOfProblem(const absl::Status& problem) {
  switch (problem.code()) {
    case absl::StatusCode::kOk:
      return "";
    case absl::StatusCode::kNotFound:
      return "the target has no archive to follow";
    case absl::StatusCode::kFailedPrecondition:
      return "the archive is ambiguous, or does not fit this key or program";
    case absl::StatusCode::kDataLoss:
      return "the archive has a gap or damage";
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kInternal:
      return "this program does not apply the primary's commands as the primary did";
    case absl::StatusCode::kOutOfRange:
      return "it is behind the archive: the target or this machine is too slow";
    case absl::StatusCode::kAlreadyExists:
      return "this is a member of the cluster that archives there";
    case absl::StatusCode::kResourceExhausted:
      return "the disk has no room for a promotion";
    default:
      return "the target cannot be read";
  }
}

edge::HttpResponse JsonPage(int status, std::string body) {
  edge::HttpResponse response{status, {}, std::move(body)};
  response.headers.Add("Content-Type", "application/json");
  return response;
}

class StandbyPageHandler final : public edge::HttpHandler {
 public:
  StandbyPageHandler(StandbyReporter report, edge::HttpHandler& next)
      : report_(std::move(report)), next_(next) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (request.method != "GET" || request.path() != kStandbyPath)
      return next_.Handle(fiber, request);
    return JsonPage(200, report_().ToJson());
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return next_.Refuse(refusal);
  }

 private:
  const StandbyReporter report_;
  edge::HttpHandler& next_;
};

class StandbyModule final : public Module {
 public:
  StandbyModule(const ModuleHost& /*host*/, StandbyReporter report) : report_(std::move(report)) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([](Fiber&, std::vector<Condition>& found) {
      found.push_back({Condition::Severity::kWarning,
                       "standby",
                       "this node is a standby, so it has no leader and serves only stale reads",
                       {{"Examine it with `lockstep standby status`."}}});
    });
  }
  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override {
    return std::make_unique<StandbyPageHandler>(report_, next);
  }
  void WriteMetrics(Fiber& /*fiber*/, edge::MetricText& text) override {
    WriteStandbyMetrics(report_(), text);
  }

 private:
  const StandbyReporter report_;
};

class LoadingPages final : public edge::HttpHandler {
 public:
  explicit LoadingPages(StandbyReporter report) : report_(std::move(report)) {}

  edge::HttpResponse Handle(Fiber& /*fiber*/, const edge::HttpRequest& request) override {
    if (request.path() == kStandbyPath) return JsonPage(200, report_().ToJson());
    if (request.path() == "/livez") return edge::PlainText(200, "ok\n");
    if (request.path() == "/metrics") {
      edge::MetricText text;
      WriteStandbyMetrics(report_(), text);
      return edge::PlainText(200, text.text());
    }
    return JsonPage(503, R"({"health":"false","reason":"this standby is not current yet"})");
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return usual_.Refuse(refusal);
  }

 private:
  const StandbyReporter report_;
  edge::HttpRegistry usual_;
};

}  // namespace

StandbyReport ReportOfStandby(const replica::NodeOptions& options,
                              const backups::StandbyStatus& status) {
  return {.name = options.name,
          .standby = options.cluster.value(),
          .history = status.history,
          .members = options.members.size(),
          .phase = kStandbyPhaseNames.at(std::to_underlying(status.phase)),
          .has_archive = status.has_archive,
          .is_current = status.is_current(),
          .until = status.until,
          .lag = status.lag,
          .problem = status.is_silent ? "the primary is down, or has stopped archiving here"
                                      : KindOfProblem(status.problem)};
}

std::unique_ptr<edge::HttpHandler> MakeLoadingPages(StandbyReporter report) {
  return std::make_unique<LoadingPages>(std::move(report));
}

void AddStandbyPage(StandbyReporter report, replica::NodeOptions& options) {
  AddModule(options, {.start = [report = std::move(report)](const ModuleHost& host) {
              if (host.is_first_group) host.Start<StandbyModule>(report);
            }});
}

}  // namespace lockstep::server
