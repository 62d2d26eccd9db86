#include "workloads/documents/repeated_requests.h"

#include <memory>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "docs-memory/sync/protocol.h"
#include "framework/base/marks.h"
#include "framework/edge/http/http_client.h"
#include "lockstep/module.h"
#include "workloads/documents/hub_operator.h"

namespace lockstep::docs {
namespace {

bool IsRepeatable(const edge::HttpRequest& request) {
  const std::string_view path = request.path();
  return path == "/v1/push" || path == "/v1/pull" || path == "/v1/catalog" ||
         absl::StrContains(request.body, R"("request_id")");
}

// The client adds the headers of its own connection.
edge::HttpRequest CopyForRepeat(const edge::HttpRequest& request) {
  edge::HttpRequest copy{request.method, request.target, {}, request.body};
  constexpr std::string_view kKept[] = {kProtocolHeader, "Authorization", "Content-Type", "Accept"};
  for (const std::string_view name : kKept) {
    if (const auto value = request.headers.Find(name)) copy.headers.Add(name, *value);
  }
  return copy;
}

class RequestRepeater final : public edge::HttpHandler {
 public:
  RequestRepeater(sim::Stage& stage, runtime::Environment& environment, edge::HttpHandler& hub)
      : stage_(stage), environment_(environment), hub_(hub), repeats_(environment.scheduler) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (!stage_.is_healed() && IsRepeatable(request)) MaybeRepeat(request);
    return hub_.Handle(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return hub_.Refuse(refusal);
  }

 private:
  static constexpr uint64_t kSoonestNs = 20'000'000;
  static constexpr uint64_t kLatestNs = 3'000'000'000;

  void MaybeRepeat(const edge::HttpRequest& request) {
    sim::Draws& draws = stage_.world().draws();
    const uint64_t key = sim::KeyOf(environment_.node.value(), ++requests_);
    if (!draws.Chance("client.repeat", key, stage_.world().rates().repeat_percent * sim::kPercent))
      return;
    const Duration wait(
        draws.LogUniform("client.repeat_wait", key, kSoonestNs, kLatestNs, kSoonestNs));
    const std::vector<runtime::Address> nodes = HubAddresses();
    repeats_.Spawn("hub.repeat", [this, wait, node = nodes[key % nodes.size()],
                                  copy = CopyForRepeat(request)](Fiber& fiber) {
      fiber.SleepFor(wait);
      if (!stage_.is_healed()) Send(fiber, node, copy);
    });
  }

  void Send(Fiber& fiber, const runtime::Address& node, const edge::HttpRequest& request) {
    const auto response =
        edge::HttpClient(environment_.network, node).Send(fiber, request, fiber.now() + Seconds(3));
    marks::Sometimes(request.path() == "/v1/push" && response.ok() && response->status == 200,
                     {"hub.push_repeated"});
  }

  sim::Stage& stage_;
  runtime::Environment& environment_;
  edge::HttpHandler& hub_;
  uint64_t requests_ = 0;
  fiber::Scope repeats_;
};

class RepeaterModule final : public Module {
 public:
  RepeaterModule(const ModuleHost& host, sim::Stage* stage)
      : stage_(*stage), environment_(host.environment) {}

  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override {
    return std::make_unique<RequestRepeater>(stage_, environment_, next);
  }

 private:
  sim::Stage& stage_;
  runtime::Environment& environment_;
};

}  // namespace

void RepeatHubRequests(sim::Stage& stage, replica::NodeOptions& node) {
  if (stage.world().rates().repeat_percent > 0) AddModule<RepeaterModule>(node, &stage);
}

}  // namespace lockstep::docs
