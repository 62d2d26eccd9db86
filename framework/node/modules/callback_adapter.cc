#include "framework/node/modules/callback_adapter.h"

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/modules/group_manager.h"
#include "framework/node/safety/census.h"

namespace lockstep::replica {
namespace {

class CallbackAdapter final : public Module, private GroupManager {
 public:
  CallbackAdapter(const ModuleHost& host, const GroupOptions& group, const NodeOptions* node)
      : client_(host.group.client()), environment_(host.environment), group_(group), node_(node) {}

  void AddMethods(edge::GrpcRegistry& methods) override {
    calls_ = &methods;
    if (group_.add_services) group_.add_services(methods, client_, environment_);
  }
  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                               edge::GrpcServer* grpc) override {
    if (group_.make_http) return group_.make_http(client_, environment_);
    if (grpc == nullptr || !group_.make_http_beside) return nullptr;
    return group_.make_http_beside(*grpc, next);
  }
  void Spawn(fiber::Scope& work) override {
    if (!group_.upkeep) return;
    work.Spawn("node.upkeep", [this](Fiber& own) { group_.upkeep(own, client_, environment_); });
  }

  // A further group gets none of the following calls.
  void AddHealthChecks(HealthChecks& checks) override {
    if (!node_->alarms) return;
    checks.AddAlarms([this](Fiber& fiber) { return node_->alarms(fiber, client_, environment_); });
  }
  void AddPages(edge::HttpRegistry& pages) override {
    if (node_->add_pages) node_->add_pages(pages, client_, environment_);
  }
  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    if (node_->add_metrics) node_->add_metrics(fiber, client_, environment_, *calls_, text);
  }
  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline) override {
    if (!node_->backup.prepare) return 0;
    return node_->backup.prepare(fiber, deadline);
  }
  GroupManager* group_manager() override { return this; }

 private:
  void SpawnHosting(fiber::Scope& work, GroupHost& host) override {
    if (!node_->host_groups) return;
    work.Spawn("node.host_groups",
               [this, &host](Fiber& own) { node_->host_groups(own, host, client_, environment_); });
  }
  absl::Status ListGroups(Fiber& fiber, MonoTime deadline, std::vector<GroupPlan>& plans) override {
    if (!node_->describe_hosted) return absl::OkStatus();
    ASSIGN_OR_RETURN(const std::vector<HostedGroup> hosted, client_.Hosted(fiber, deadline));
    for (const HostedGroup& one : hosted)
      plans.push_back({one.group, absl::StrCat("group ", one.group.value())});
    return absl::OkStatus();
  }
  const PlacedBackup* placed_backup() const override {
    return node_->backup.prepare ? node_->backup.placed.get() : nullptr;
  }
  std::optional<Schedules> StoredSchedules() const override {
    if (!node_->backup.stored_schedules) return std::nullopt;
    return node_->backup.stored_schedules();
  }

  GroupClient& client_;
  runtime::Environment& environment_;
  const GroupOptions& group_;
  const NodeOptions* const node_;
  edge::GrpcRegistry no_calls_;
  const edge::GrpcRegistry* calls_ = &no_calls_;
};

}  // namespace

void StartCallbackAdapter(const ModuleHost& host, const GroupOptions& group,
                          const NodeOptions* node) {
  host.Start<CallbackAdapter>(group, node);
}

}  // namespace lockstep::replica
