#include "server/restart/running_rehearsal.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/rereading.h"
#include "framework/base/status_macros.h"
#include "lockstep/outside_network.h"
#include "server/backups/offloaded.h"
#include "server/restart/host_rehearsal.h"
#include "server/restart/live_files.h"
#include "server/restart/peer_rehearsal.h"

namespace lockstep::server {
namespace {

class RunningRehearsal final {
 public:
  RunningRehearsal(const ServePlan& running, std::string service, const disk::DataDirectory& held,
                   replica::ShardDirectory& shards, replica::NodeOptions& options)
      : running_(running),
        service_(std::move(service)),
        held_(held),
        live_files_(held.path(), shards, options) {}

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
    if (start.obstacles.empty()) {
      if (auto lost = live_files_.Check(fiber, environment, *plan, list))
        start.obstacles.push_back(*std::move(lost));
    }
    host.CheckPorts(fiber, &running_.config.node);
    if (start.obstacles.empty()) host.CheckOwnCertificates(fiber, list);
    if (!start.obstacles.empty()) return start;
    start.peers = host.PeerDialer(fiber);
    start.keeps_peer_port = plan->config.peer_scheme() == running_.config.peer_scheme() &&
                            plan->config.node.peer_listen == running_.config.node.peer_listen;
    if (plan->config.node.peer_listen != running_.config.node.peer_listen &&
        IsReachedAtOldAddress(fiber, environment.network, plan->config, list)) {
      environment.offload.Run(fiber, runtime::Lane::kGeneral, [&] {
        CheckStaysReachableBlocking(plan->config, list, start.obstacles);
      });
    }
    CheckForcedStart(fiber, environment.offload, *start.peers, *plan, list, start.obstacles);
    return start;
  }

 private:
  // False once the member's URL was changed for the move. Behind NAT it may not reach itself, so
  // the ports are compared first.
  bool IsReachedAtOldAddress(Fiber& fiber, runtime::Network& network,
                             const replica::NodeConfig& next,
                             const replica::MemberList& list) const {
    const replica::Member* const self = list.Find(next.self);
    if (self == nullptr) return false;
    const auto has_dialed_ports = [&](const replica::NodeConfig& config) {
      return std::ranges::equal(config.node.peer_listen, self->peers, {}, PortOfAddress,
                                PortOfAddress);
    };
    return (has_dialed_ports(running_.config) && !has_dialed_ports(next)) ||
           diagnostics::ProbePeer(fiber, network, self->peers, running_.config.node.cluster)
               .failure.empty();
  }

  absl::StatusOr<ServePlan> PlanAgainBlocking() const {
    const disk::Rereading rereading;
    ASSIGN_OR_RETURN(ServePlan plan, running_.plan_again(NextProgram::kSame));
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
  LiveFiles live_files_;
  std::unique_ptr<runtime::Network> sockets_;
  std::optional<TlsTrials> trials_;
};

}  // namespace

void AddRestartRehearsal(const ServePlan& plan, const std::string& service,
                         const disk::DataDirectory& held, replica::ShardDirectory& shards,
                         replica::NodeOptions& options) {
  if (!plan.plan_again) return;
  diagnostics::AddRestartCheck(
      options, std::bind_front(&RunningRehearsal::Run, std::make_shared<RunningRehearsal>(
                                                           plan, service, held, shards, options)));
}

}  // namespace lockstep::server
