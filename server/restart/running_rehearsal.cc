#include "server/restart/running_rehearsal.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/rereading.h"
#include "framework/base/status_macros.h"
#include "lockstep/outside_network.h"
#include "server/backups/offloaded.h"
#include "server/restart/host_rehearsal.h"

namespace lockstep::server {
namespace {

class RunningRehearsal final {
 public:
  RunningRehearsal(const ServePlan& running, std::string service, const disk::DataDirectory& held)
      : running_(running), service_(std::move(service)), held_(held) {}

  // The environment is that of shard 0, which stays the same while the node runs.
  diagnostics::RehearsedStart Run(Fiber& fiber, runtime::Environment& environment,
                                  const replica::MemberList& list) {
    if (!trials_) {
      sockets_ = OutsideNetwork(environment);
      trials_.emplace(
          edge::TlsDevices{environment.scheduler, *sockets_, environment.clock, environment.trace},
          environment.offload);
    }
    const absl::StatusOr<ServePlan> plan =
        Offloaded(fiber, environment.offload, [this] { return PlanAgainBlocking(); });
    if (!plan.ok()) return {{{std::string(plan.status().message()), kCorrectFilesAdvice}}};
    diagnostics::RehearsedStart start;
    HostRehearsal host(*plan, *trials_, environment.offload, start.obstacles);
    host.CheckFiles(fiber, service_);
    host.CheckPorts(fiber, &running_.config.node);
    if (start.obstacles.empty()) host.CheckOwnCertificates(fiber, list);
    if (!start.obstacles.empty()) return start;
    start.peers = host.PeerDialer(fiber);
    start.keeps_peer_port = plan->config.peer_scheme() == running_.config.peer_scheme() &&
                            plan->config.node.peer_listen == running_.config.node.peer_listen;
    return start;
  }

 private:
  absl::StatusOr<ServePlan> PlanAgainBlocking() const {
    const disk::Rereading rereading;
    ASSIGN_OR_RETURN(ServePlan plan, running_.plan_again());
    // A copy in its place would pass every other check, and lacks what was written since.
    if (plan.data_dir == running_.data_dir && held_.CurrentPath().value_or("") != held_.path()) {
      return absl::FailedPreconditionError(
          absl::StrCat("--data-dir ", plan.data_dir,
                       " is no longer the directory that it uses, which was moved, deleted or "
                       "covered by a mount"));
    }
    if (plan.config.is_restart && plan.config.self != running_.config.self) {
      return absl::FailedPreconditionError(
          absl::StrCat("--data-dir ", plan.data_dir, " has the data of another member"));
    }
    return plan;
  }

  const ServePlan& running_;
  const std::string service_;
  const disk::DataDirectory& held_;
  std::unique_ptr<runtime::Network> sockets_;
  std::optional<TlsTrials> trials_;
};

}  // namespace

void AddRestartRehearsal(const ServePlan& plan, const std::string& service,
                         const disk::DataDirectory& held, replica::NodeOptions& options) {
  if (!plan.plan_again) return;
  diagnostics::AddRestartCheck(
      options, std::bind_front(&RunningRehearsal::Run,
                               std::make_shared<RunningRehearsal>(plan, service, held)));
}

}  // namespace lockstep::server
