#include "workloads/documents/restored_hubs.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/hub_client.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_client.h"
#include "framework/recovery/restore.h"
#include "sim/cluster/recovery_drill.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/documents/hub_operator.h"

namespace lockstep::docs {
namespace {

class RepeatedRestore final {
 public:
  RepeatedRestore(sim::Stage& stage, HubBackup backup) : stage_(stage), backup_(std::move(backup)) {
    for (uint64_t i = 1; i <= 2; ++i)
      members_.push_back(&stage.AddHost({NodeId(200 + i), absl::StrCat("restored", i)}));
  }

  void Run() {
    stage_.Boot(desk_, [this](Fiber& fiber, runtime::Environment&) { return Operate(fiber); });
    stage_.Await(5 * kPatience, "the operator hangs", [this] { return !desk_.running(); });
  }

 private:
  static constexpr Duration kPatience = Seconds(60);

  // Several members derive their cluster id from the backup. A sole member draws one.
  absl::Status Operate(Fiber& fiber) {
    RETURN_IF_ERROR(RestoreTwice(fiber));
    members_.pop_back();
    return RestoreTwice(fiber);
  }

  absl::Status RestoreTwice(Fiber& fiber) {
    ASSIGN_OR_RETURN(const std::string first, RestoreAndWrite(fiber, "first"));
    const ClusterId first_cluster = cluster_;
    ASSIGN_OR_RETURN(const std::string second, RestoreAndWrite(fiber, "second"));
    stage_.Count({"hub.restored_twice"});
    if (first == second)
      return absl::DataLossError("two restores give one checkpoint to different writes: " + first);
    if (members_.size() == 1 && cluster_ == first_cluster)
      return absl::DataLossError("two restores give a sole member the same cluster id");
    return absl::OkStatus();
  }

  // Returns the checkpoint after the write, and leaves empty disks.
  absl::StatusOr<std::string> RestoreAndWrite(Fiber& fiber, const std::string& id) {
    for (sim::SimNode* member : members_)
      stage_.Boot(*member, std::bind_front(&RepeatedRestore::RestoreAndServe, this, member));
    const std::string put =
        absl::StrCat(R"({"coll": "notes", "request_id": "r", "doc": {"_id": ")", id, "\"}}");
    RETURN_IF_ERROR(EraseAndReinstate(fiber));
    RETURN_IF_ERROR(Post(fiber, "/v1/put", put, backup_.token).status());
    ASSIGN_OR_RETURN(const Document found,
                     Post(fiber, "/v1/find", R"({"coll": "notes", "filter": {}})", backup_.token));
    for (sim::SimNode* member : members_) {
      member->PowerLoss();
      while (member->state() != sim::SimNode::State::kOff) fiber.SleepFor(Milliseconds(1));
      member->disk().Wipe();
    }
    return Fields(found.view()).String("checkpoint");
  }

  absl::Status EraseAndReinstate(Fiber& fiber) {
    RETURN_IF_ERROR(
        Post(fiber, "/v1/find", R"({"coll": "notes", "filter": {}})", backup_.token, 401).status());
    const std::string user = R"({"tenant": "ours", "ns": "newcomer", )";
    RETURN_IF_ERROR(Post(fiber, "/v1/users/erase", user + R"("force": true, "wait_ms": 0})",
                         HubOperator::kToken)
                        .status());
    RETURN_IF_ERROR(Post(fiber, "/v1/pull", user + R"("since": "0"})", "none", 401).status());
    // The backup has neither this device nor its token.
    RETURN_IF_ERROR(Post(fiber, "/v1/pull",
                         absl::StrCat(user, R"("since": ")", HexOf(backup_.epoch), ".1\"}"), "none",
                         403)
                        .status());
    return Post(fiber, "/v1/tokens/reinstate", R"({"all": true})", HubOperator::kToken).status();
  }

  absl::Status RestoreAndServe(sim::SimNode* host, Fiber& fiber,
                               runtime::Environment& environment) {
    host->disk().set_capacity(uint64_t{1} << 40);
    replica::NodeOptions options;
    options.cluster = ClusterId(1);
    for (const sim::SimNode* member : members_)
      options.members[member->id()] = {member->name() + ":2380"};
    options.client_listen = {host->name() + ":2379"};
    options.log.segment_bytes = 64 << 10;
    options.open_store = sim::OpenSimulatedRocks(*host);
    options.store_name = "db";
    backup_.configure(options);
    ASSIGN_OR_RETURN(replica::BackupReader reader, sim::OpenBackupBytes(fiber, backup_.bytes));
    ASSIGN_OR_RETURN(
        const replica::Identity identity,
        replica::RestoreBackup(fiber, environment, options, reader, [](const std::string&) {}));
    cluster_ = identity.cluster;
    replica::NodeShared shared(1);
    fiber::Event never;
    return replica::RunNode(fiber, environment, options, shared, never);
  }

  absl::StatusOr<Document> Post(Fiber& fiber, const std::string& path, const std::string& body,
                                const std::string& token, int status = 200) {
    edge::HttpRequest request{"POST", path, {}, body};
    request.headers.Add(kProtocolHeader, kProtocolVersion);
    request.headers.Add("Authorization", "Bearer " + token);
    request.headers.Add("Content-Type", kJsonType);
    edge::HttpClient http(desk_.environment(ShardId(0)).network, members_[0]->name() + ":2379");
    for (const MonoTime end = fiber.now() + kPatience;; fiber.SleepFor(sim::Stage::kStep)) {
      const auto response = http.Send(fiber, request, fiber.now() + Seconds(3));
      if (response.ok() && response->status == status)
        return ParseEnvelope(response->body, kJsonType);
      if (fiber.now() < end) continue;
      return absl::DeadlineExceededError(
          absl::StrCat("a restored hub does not answer ", path, " with ", status, ": ") +
          (response.ok() ? response->body : response.status().ToString()));
    }
  }

  sim::Stage& stage_;
  const HubBackup backup_;
  sim::SimNode& desk_ = stage_.AddHost({NodeId(200), "restorer"});
  std::vector<sim::SimNode*> members_;
  ClusterId cluster_;  // of the latest restore
};

}  // namespace

void CheckRepeatedRestore(sim::Stage& stage, HubBackup backup) {
  stage.scenario().Make<RepeatedRestore>(stage, std::move(backup)).Run();
}

}  // namespace lockstep::docs
