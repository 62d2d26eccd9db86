// HubClocksRun of runs.h.
#include "absl/strings/str_cat.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/hub/token.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/hub_watch.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

class HubClocksUniverse final {
 public:
  explicit HubClocksUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    hub_.Start();
    stage_.Boot(desk_, std::bind_front(&HubClocksUniverse::Operate, this));
    stage_.Await(Seconds(120), "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  static constexpr Duration kDay = Seconds(86'400);
  static constexpr Duration kLifetime = 20 * kDay;

  void Configure(replica::NodeOptions& node) {
    node.is_new_cluster = true;
    HubServiceOptions service;
    service.admin_token_hash = TokenHash(HubOperator::kToken);
    watch_.Configure(node, service);
    node.initial_machine_version = kHubPushRulesVersion;
  }

  absl::Status Operate(Fiber& fiber, runtime::Environment& environment) {
    admin_.MakeTokens(fiber, environment);
    fiber.SleepFor(Seconds(1));
    RETURN_IF_ERROR(Put(fiber, "before", kLifetime));
    const Duration jump = static_cast<int64_t>(40 + random_.Below(700)) * kDay;
    // One of them leads.
    for (const auto& node : hub_.nodes()) {
      if (!stage_.Happens("nemesis.hub_clock")) continue;
      node->clock().StepWall(jump);
      RETURN_IF_ERROR(CheckTime(fiber, "one wrong clock has moved the hub's time"));
      node->clock().StepWall(-jump);
      fiber.SleepFor(Seconds(1));
    }
    if (stage_.Happens("nemesis.hub_clocks")) RETURN_IF_ERROR(JumpTogether(fiber, jump));
    RETURN_IF_ERROR(Put(fiber, "after", kLifetime));
    ASSIGN_OR_RETURN(const Document found,
                     Post(fiber, "/v1/find", R"("filter": {"_id": {"$in": ["before", "after"]}})"));
    if (CountElements(*found.Find("documents")) == 2) return absl::OkStatus();
    return absl::DataLossError("wrong clocks have deleted a document of the hub");
  }

  absl::Status JumpTogether(Fiber& fiber, Duration jump) {
    // Its expiry makes the hub sweep while the clocks are wrong.
    RETURN_IF_ERROR(Put(fiber, "brief", Seconds(1)));
    for (const auto& node : hub_.nodes()) node->clock().StepWall(jump);
    fiber.SleepFor(Seconds(3));
    for (const auto& node : hub_.nodes()) node->clock().StepWall(-jump);
    fiber.SleepFor(Seconds(2));
    return CheckTime(fiber, "the hub keeps the time of its wrong clocks");
  }

  absl::Status CheckTime(Fiber& fiber, const char* complaint) {
    fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(500))));
    const std::string probe = absl::StrCat(R"("doc": {"_id": "p)", random_.Next(), "\"}");
    RETURN_IF_ERROR(Post(fiber, "/v1/put", probe).status());
    return watch_.times().last_ms < TrueMsIn(Seconds(120)) ? absl::OkStatus()
                                                           : absl::InternalError(complaint);
  }

  int64_t TrueMsIn(Duration time) const {
    return (sim::TrueWallTime(stage_.world()) + time).ns / 1'000'000;
  }

  absl::Status Put(Fiber& fiber, const char* id, Duration lifetime) {
    const std::string fields =
        absl::StrCat(R"("doc": {"_id": ")", id, R"("}, "expires_at": )", TrueMsIn(lifetime));
    return Post(fiber, "/v1/put", fields).status();
  }

  absl::StatusOr<Document> Post(Fiber& fiber, const char* path, const std::string& fields) {
    ASSIGN_OR_RETURN(HubOperator::Answer answer,
                     admin_.Call(fiber, desk_.environment(ShardId(0)), admin_.TokenOf("ours"),
                                 "POST", path, R"({"coll": "facts", )" + fields + "}"));
    if (answer.first == 200) return std::move(answer.second);
    return absl::InternalError("the hub refuses a request: " + ToJson(answer.second));
  }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  HubWatch watch_{stage_, HubOperator::kSpace};
  HubOperator admin_{stage_, random_};
  sim::Cluster& hub_ = stage_.AddCluster({}, std::bind_front(&HubClocksUniverse::Configure, this));
  sim::SimNode& desk_ = stage_.AddHost({NodeId(150), "operator"});
};

}  // namespace

sim::RunOptions HubClocksRun() {
  return sim::DirectedBy<HubClocksUniverse>("clock jump", Fleet::Faults());
}

}  // namespace lockstep::docs
