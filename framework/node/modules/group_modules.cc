#include "framework/node/modules/group_modules.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/early_warning.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_metrics.h"
#include "framework/node/client_port.h"
#include "framework/node/modules/callback_adapter.h"
#include "framework/node/monitoring/node_metrics.h"

namespace lockstep::replica {
namespace {

// Owns handlers of which each borrows the next.
class HandlerChain final : public edge::HttpHandler {
 public:
  explicit HandlerChain(edge::HttpHandler& last) : last_(last) {}
  ~HandlerChain() override {
    while (!handlers_.empty()) handlers_.pop_back();
  }

  edge::HttpHandler& first() { return handlers_.empty() ? last_ : *handlers_.back(); }
  void Prepend(std::unique_ptr<edge::HttpHandler> handler) {
    if (handler != nullptr) handlers_.push_back(std::move(handler));
  }

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    return first().Handle(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return first().Refuse(refusal);
  }

 private:
  edge::HttpHandler& last_;
  std::vector<std::unique_ptr<edge::HttpHandler>> handlers_;
};

void ExamineConnections(const edge::ConnectionLimit& limit, std::vector<Condition>& found) {
  const std::vector<RepairStep> repair = {
      {"On its host, find the clients that hold them.", "ss -tn state established"},
      {"If they need so many, restart it with a higher --max-client-connections.", "", true}};
  if (limit.is_reached()) {
    found.push_back(
        {Condition::Severity::kCritical, "connections_exhausted",
         absl::StrCat("all ", limit.max(), " client connections are in use, so it closes new ones"),
         repair});
  } else if (base::IsNearLimit(limit.open(), limit.max())) {
    found.push_back({Condition::Severity::kWarning, "connections_low",
                     absl::StrCat(limit.open(), " of ", limit.max(),
                                  " client connections are in use, and it closes those beyond"),
                     repair});
  }
}

}  // namespace

bool IsHttpOnly(const GroupOptions& group) {
  return group.make_http || std::ranges::any_of(group.modules, &ModuleSpec::is_http_only);
}

bool ManagesGroups(const NodeOptions& node) {
  return node.host_groups || std::ranges::any_of(node.modules, &ModuleSpec::manages_groups);
}

GroupModules::GroupModules(runtime::Environment& environment, ShardDirectory& directory,
                           GroupOptions options, const NodeOptions* node)
    : options_(std::move(options)),
      node_(node),
      client_(environment, directory, options_.group),
      exceptions_(environment) {
  // The ports of GroupHost::Serve come later.
  if (node != nullptr && directory.modules_ == nullptr) directory.modules_ = this;
  const ModuleHost host{Group(client_), environment, directory.modules_ == this,
                        options_.client_port.budget.large_bytes_max(), modules_};
  for (const auto& spec : options_.modules) {
    if (spec->start) spec->start(host);
  }
  StartCallbackAdapter(host, options_, node);
  for (const auto& one : modules_) {
    if (manager_ == nullptr) manager_ = one->group_manager();
  }
}

GroupModules::~GroupModules() {
  while (!modules_.empty()) modules_.pop_back();
  if (client_.directory_.modules_ == this) client_.directory_.modules_ = nullptr;
}

GroupModules& GroupModules::OfNode(const GroupClient& client) {
  CHECK(client.environment_.shard == ShardId(0) && client.directory_.modules_ != nullptr);
  return *client.directory_.modules_;
}

absl::Status GroupModules::UpgradeSlots(Fiber& fiber, const GroupClient& client, uint32_t protocol,
                                        MonoTime deadline) {
  if (client.environment_.shard != ShardId(0)) return absl::OkStatus();
  const GroupModules* const first = client.directory_.modules_;
  if (first == nullptr || !first->upgrade_slots) return absl::OkStatus();
  return first->upgrade_slots(fiber, protocol, deadline);
}

std::unique_ptr<ClientPort> GroupModules::MakePort(edge::HttpHandler& pages, PortBudget budget) {
  return std::unique_ptr<ClientPort>(
      new ClientPort(client_.environment_, *this, pages, std::move(budget)));
}

void GroupModules::Spawn(fiber::Scope& work) {
  for (const auto& one : modules_) one->Spawn(work);
}

void GroupModules::AddMethods(edge::GrpcRegistry& methods) {
  for (const auto& one : modules_) one->AddMethods(methods);
  const size_t count = methods.methods().size();
  // The guard that is added last runs first.
  for (size_t i = modules_.size(); i-- > 0;) modules_[i]->GuardMethods(methods);
  CHECK_EQ(methods.methods().size(), count)
      << "a method from GuardMethods would escape other guards; add it in AddMethods";
  exceptions_.GuardMethods(methods);
}

std::unique_ptr<edge::HttpHandler> GroupModules::MakeHttp(edge::HttpHandler& pages,
                                                          edge::GrpcServer* grpc) {
  auto chain = std::make_unique<HandlerChain>(pages);
  for (size_t i = modules_.size(); i-- > 0;)
    chain->Prepend(modules_[i]->ServeHttp(chain->first(), grpc));
  for (size_t i = modules_.size(); i-- > 0;) chain->Prepend(modules_[i]->GuardHttp(chain->first()));
  chain->Prepend(exceptions_.GuardHttp(chain->first()));
  return chain;
}

void GroupModules::AddPages(NodeMetrics& pages) {
  pages_ = &pages;
  guarded_pages_ = exceptions_.GuardHttp(pages);
  pages.health().modules_ = this;
  AddConditions([&health = pages.health()](Fiber&, std::vector<Condition>& found) {
    if (health.connections_ != nullptr) ExamineConnections(*health.connections_, found);
  });
  for (const auto& one : modules_) one->AddHealthChecks(*this);
  for (const auto& one : modules_) one->AddPages(pages);
}

void GroupModules::AddMetrics(const ClientPort& port) {
  pages_->metrics().AddGroup([this, &port](Fiber& fiber, edge::MetricText& text) {
    edge::WriteGrpcMetrics(port.calls(), text);
    for (const auto& one : modules_) one->WriteMetrics(fiber, text);
  });
}

void GroupModules::AddReadyCheck(std::string name, std::function<absl::Status(Fiber&)> check) {
  pages_->health().AddReadyCheck(*pages_, name, std::move(check));
}

std::vector<std::string> GroupModules::Alarms(Fiber& fiber) {
  std::vector<std::string> names;
  for (const auto& raised : alarms_) {
    const auto add = [&] { std::ranges::move(raised(fiber), std::back_inserter(names)); };
    if (!exceptions_.Run("alarms", add)) names.emplace_back("HANDLER_FAILED");
  }
  return names;
}

std::vector<Condition> GroupModules::Conditions(Fiber& fiber) {
  std::vector<Condition> found;
  for (const auto& examine : examiners_) {
    if (exceptions_.Run("conditions", [&] { examine(fiber, found); })) continue;
    found.push_back({Condition::Severity::kUnknown,
                     "module_failed",
                     absl::StrCat("a module could not be examined: ", kHandlerThrew),
                     {{"Find the exception in the member's log, and correct the module."}}});
  }
  return found;
}

absl::StatusOr<int64_t> GroupModules::PrepareBackup(Fiber& fiber, MonoTime deadline) {
  int64_t timestamp = 0;
  for (const auto& one : modules_) {
    ASSIGN_OR_RETURN(const int64_t own, one->PrepareBackup(fiber, deadline));
    if (own != 0) timestamp = own;
  }
  return timestamp;
}

}  // namespace lockstep::replica
