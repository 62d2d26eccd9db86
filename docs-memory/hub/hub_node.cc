#include "docs-memory/hub/hub_node.h"

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/file_purger.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_gate.h"
#include "docs-memory/hub/page_budget.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/hub/unkept_results.h"
#include "docs-memory/hub/user_erasure.h"
#include "framework/access/credentials.h"
#include "framework/access/gate.h"
#include "framework/base/status_macros.h"
#include "framework/members/history_keeper.h"

namespace lockstep::docs {
namespace {

absl::Status FinishHubRestore(bool keeps_tokens, Fiber& fiber, const RestoredState& state) {
  if (state.protocol_version >= replica::kHistoriesVersion)
    RETURN_IF_ERROR(RememberHubEpoch(fiber, state.rows));
  SetHubEpoch(state.cluster.value() >> 1, state.rows);
  if (state.is_lossless) return absl::OkStatus();
  if (keeps_tokens || state.protocol_version < replica::kHistoriesVersion) {
    state.report("tokens that were revoked after the backup work again: revoke them once more");
  } else {
    ASSIGN_OR_RETURN(const int64_t count, SetSuspended(fiber, "", true, state.rows));
    if (count > 0) {
      state.report(absl::StrCat("all tokens (", count,
                                ") are suspended, because later revocations are lost: repeat "
                                "those, and then run `lockstep docs token --reinstate-all`"));
    }
    RETURN_IF_ERROR(SuspendJwts(fiber, state.rows));
    state.report(
        "JWTs are refused until you have repeated later erasures of users and run `lockstep docs "
        "token --reinstate-all`");
  }
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, state.rows));
  if (version >= kHubUsersVersion) {
    state.report(
        "users who were erased after the backup are back, unless the restore has read that in a "
        "log archive: erase them again with `lockstep docs erase-user`");
  }
  return absl::OkStatus();
}

class HubModule final : public Module {
 public:
  HubModule(const ModuleHost& host, const HubServiceOptions& options)
      : group_(host.group),
        environment_(host.environment),
        page_bytes_(host.large_response_bytes),
        options_(options),
        purger_(host.group, host.environment) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, auto& found) {
      service_->Examine(fiber, found);
      purger_.Examine(found);
      if (gate_ != nullptr) gate_->ExamineAuditLog(found);
    });
  }
  void AddPages(edge::HttpRegistry& pages) override { node_pages_ = &pages; }
  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& /*next*/,
                                               edge::GrpcServer* /*grpc*/) override {
    auto service = std::make_unique<HubService>(group_, environment_, options_, node_pages_);
    service_ = service.get();
    return std::make_unique<PageBudget>(std::move(service), page_bytes_, options_.read_timeout);
  }
  std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& next) override {
    auto gate = MakeHubGate(group_, environment_, options_, *service_, next);
    gate_ = dynamic_cast<const access::Gate*>(gate.get());
    return gate;
  }
  void Spawn(fiber::Scope& work) override {
    work.Spawn("node.upkeep", [this](Fiber& fiber) { group_.RaiseFirstVersion(fiber); });
    work.Spawn("hub.purge_seen", [this](Fiber& fiber) { purger_.ReportSeen(fiber); });
    work.Spawn("hub.purge", [this](Fiber& fiber) { purger_.Run(fiber); });
  }

 private:
  const Group group_;
  runtime::Environment& environment_;
  const size_t page_bytes_;
  const HubServiceOptions options_;
  FilePurger purger_;
  edge::HttpHandler* node_pages_ = nullptr;
  // These two belong to the client port, through which findings are asked for.
  HubService* service_ = nullptr;
  const access::Gate* gate_ = nullptr;
};

}  // namespace

void ConfigureHub(replica::NodeOptions& options, const HubServiceOptions& service,
                  bool keeps_tokens) {
  ModuleSpec spec{
      .start = [service](const ModuleHost& host) { host.Start<HubModule>(service); },
      .make_machine =
          [] { return std::make_unique<UnkeptResults>(std::make_unique<HubMachine>()); },
      .service = kHubServiceName,
      .finish_restore = std::bind_front(FinishHubRestore, keeps_tokens),
      .is_http_only = true,
      .predates_versions = true};
  spec.authorize_admin =
      [service](Fiber&, const edge::HttpRequest& request) -> std::optional<edge::HttpResponse> {
    if (service.IsAdmin(access::BearerToken(request))) return std::nullopt;
    return access::Unauthorized("a backup takes the administrator's token\n");
  };
  AddModule(options, std::move(spec));
}

}  // namespace lockstep::docs
