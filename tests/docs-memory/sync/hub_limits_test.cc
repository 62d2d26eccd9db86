// Devices lose power and sync with a hub whose members have different limits, while another client
// fills the tenant's quota and frees it again.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/store/collection.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/status_macros.h"
#include "tests/docs-memory/seeds.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/hub_operator.h"

namespace lockstep::docs {
namespace {

class LimitedHub final {
 public:
  explicit LimitedHub(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    stage_.AddCluster({}, std::bind_front(&LimitedHub::Configure, this)).Start();
    stage_.Boot(stage_.AddHost({NodeId(150), "operator"}),
                std::bind_front(&LimitedHub::Operate, this));
    for (const char* name : {"a", "b"}) fleet_.Boot(name, std::bind_front(&LimitedHub::Live, this));
    fleet_.Run(Seconds(8), Seconds(300));
  }

 private:
  // The devices' own documents take less than half of it.
  static constexpr int64_t kQuota = 40'000;
  static constexpr int64_t kBallastBytes = 1000;

  void Configure(replica::NodeOptions& node) {
    const int64_t member = starts_++ % 3;
    ConfigureHub(node, {.admin_token_hash = TokenHash(HubOperator::kToken),
                        .limits = {.request_bytes = 1200 * (member + 1),
                                   .user_rate = 20 * member,
                                   .audit_log = member == 1},
                        .tenant_bytes_max = kQuota + 1000 * member});
  }

  int Post(Fiber& fiber, runtime::Environment& environment, const char* path,
           const std::string& fields) {
    const std::string body = absl::StrCat(R"({"ns":"agents","coll":"ballast",)", fields, "}");
    for (;; fiber.SleepFor(sim::Stage::kStep)) {
      const auto answer =
          admin_.Call(fiber, environment, admin_.TokenOf("ours"), "POST", path, body);
      if (answer.ok() && answer->first != 429 && answer->first != 503) return answer->first;
    }
  }

  absl::Status Operate(Fiber& fiber, runtime::Environment& environment) {
    admin_.MakeTokens(fiber, environment);
    const std::string ballast = R"("doc":{"text":")" + std::string(kBallastBytes, 'x') + "\"}";
    int64_t stored = 0;
    while (Post(fiber, environment, "/v1/put", ballast) == 200 && stored < 2 * kQuota)
      stored += kBallastBytes;
    if (stored < kQuota / 4 || stored > kQuota * 3 / 2)
      return absl::InternalError(absl::StrCat("the quota is reached at another size: ", stored));
    while (!stage_.is_healed()) fiber.SleepFor(sim::Stage::kStep);
    if (Post(fiber, environment, "/v1/delete", R"("filter":{},"all":true)") != 200)
      return absl::InternalError("a full hub refuses a deletion");
    has_room_ = true;
    return absl::OkStatus();
  }

  absl::Status Sync(Fiber& fiber, Syncer& syncer) {
    while (stage_.is_healed() && !has_room_) fiber.SleepFor(sim::Stage::kStep);
    const bool may_fail = !has_room_;
    const absl::Status status = syncer.Once(fiber);
    const bool is_full = CodeOf(status) == "E_QUOTA";
    marks::Sometimes(is_full, {"sync.over_quota"});
    return may_fail && (is_full || IsHubFailure(status)) ? absl::OkStatus() : status;
  }

  absl::Status Live(Fiber& fiber, Store& store) {
    while (admin_.TokenOf("ours").empty()) fiber.SleepFor(sim::Stage::kStep);
    SyncOptions options;
    options.hub = {HubAddresses(), admin_.TokenOf("ours"), /*speaks_json=*/random_.Below(2) == 0};
    std::swap(options.hub.addresses[0], options.hub.addresses[random_.Below(3)]);
    options.scope.tenant = "ours";
    options.scope.space = HubOperator::kSpace;
    Syncer syncer(store, store.environment(), store.environment().network, options);
    Collection notes(store, "notes");
    const auto write = [&](Fiber& on) {
      const int64_t id = ++last_id_;
      RETURN_IF_ERROR(notes.InsertOne(on, Document{{"_id", Value(id)}}).status());
      acknowledged_.push_back(id);
      return absl::OkStatus();
    };
    RETURN_IF_ERROR(
        fleet_.Work(fiber, store, 15, write, [&](Fiber& on) { return Sync(on, syncer); }));
    for (const int64_t id : acknowledged_) {
      ASSIGN_OR_RETURN(const auto found, notes.Get(fiber, Value(id)));
      if (!found) return absl::InternalError(absl::StrCat("a document is lost: ", id));
    }
    return absl::OkStatus();
  }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  HubOperator admin_{stage_, random_};
  Fleet fleet_{stage_, random_, {.turn_ms = 400, .power_loss_ms = 4, .clock_step_ms = 10'000}};
  int64_t starts_ = 0;
  int64_t last_id_ = 0;
  std::vector<int64_t> acknowledged_;
  bool has_room_ = false;
};

TEST(HubLimits, LoseNothingAndLeaveAWayBack) {
  Reached reached =
      ExpectSeedsPass(sim::DirectedBy<LimitedHub>("hub limits", Fleet::Faults()), 1, 6);
  EXPECT_GT(reached["sync.over_quota"], 5U);
}

}  // namespace
}  // namespace lockstep::docs
