#include "server/restart/running_rehearsal.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "disk/access_probes.h"
#include "disk/file_thread.h"
#include "disk/rereading.h"
#include "framework/base/status_macros.h"
#include "framework/node/timeouts.h"
#include "lockstep/outside_network.h"
#include "server/backups/offloaded.h"
#include "server/restart/host_rehearsal.h"
#include "server/restart/live_files.h"
#include "server/restart/peer_rehearsal.h"
#include "server/restart/rehearsal_loop.h"
#include "server/restart/stored_data.h"

namespace lockstep::server {
namespace {

constexpr Duration kRehearsalFilePatience = Seconds(3);

constexpr char kHungFileAdvice[] =
    "Keep it running. On its host, look for a disk or a network mount that does not answer.";
constexpr char kThreadsAdvice[] =
    "On its host, raise the limit of threads: ulimit -u, TasksMax or pids.max.";

struct HostVerdict final {
  diagnostics::RehearsedStart start{};  // without `peers`
  absl::StatusOr<TlsTrials::Context> dialing{};
  bool dials_tls = false;
  std::shared_ptr<const ServePlan> plan{};
};

// Runs on a FileThread and may outlive the node, so it borrows nothing from it.
class DetachedRehearsal final {
 public:
  DetachedRehearsal(ServePlan running, std::string service)
      : running_(std::move(running)), service_(std::move(service)) {}

  absl::StatusOr<HostVerdict> RunBlocking(const replica::MemberList& list, bool has_moved) {
    const absl::StatusOr<ServePlan> plan = PlanAgainBlocking(has_moved);
    if (!plan.ok())
      return HostVerdict{{{{std::string(plan.status().message()), kCorrectFilesAdvice}}}};
    HostVerdict verdict;
    loop_.RunBlocking([&](Fiber& fiber) { Check(fiber, *plan, list, verdict); });
    trials_.ForgetUnused();
    verdict.plan = std::make_shared<ServePlan>(*plan);
    return verdict;
  }

 private:
  void Check(Fiber& fiber, const ServePlan& plan, const replica::MemberList& list,
             HostVerdict& verdict) {
    diagnostics::RehearsedStart& start = verdict.start;
    HostRehearsal host(plan, trials_, loop_, start.obstacles);
    host.CheckFiles(fiber, service_);
    host.CheckPorts(fiber, &running_.config.node);
    if (start.obstacles.empty()) host.CheckOwnCertificates(fiber, list);
    if (!start.obstacles.empty()) return;
    verdict.dialing = host.DialingContext(fiber);
    verdict.dials_tls = plan.config.peer_tls.has_value();
    start.keeps_peer_port = plan.config.peer_scheme() == running_.config.peer_scheme() &&
                            plan.config.node.peer_listen == running_.config.node.peer_listen;
  }

  absl::StatusOr<ServePlan> PlanAgainBlocking(bool has_moved) const {
    const disk::Rereading rereading;
    ASSIGN_OR_RETURN(ServePlan plan, running_.plan_again(NextProgram::kSame));
    // A copy in its place would pass every other check, and lacks what was written since.
    if (plan.data_dir == running_.data_dir && has_moved) {
      absl::Status found = disk::ProbeReadingBlocking(plan.data_dir);
      if (!found.ok() && !absl::IsNotFound(found)) return found;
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

  const ServePlan running_;
  const std::string service_;
  RehearsalLoop loop_;
  TlsTrials trials_{loop_.devices(), loop_};
};

class RunningRehearsal final {
 public:
  RunningRehearsal(const ServePlan& running, std::string service, const disk::DataDirectory& held,
                   replica::ShardDirectory& shards, replica::NodeOptions& options)
      : running_(running.config),
        running_quota_(QuotaOf(running)),
        shards_(shards),
        group_(options.group),
        detached_(std::make_shared<DetachedRehearsal>(running, std::move(service))),
        held_(held),
        live_files_(held.path(), shards, options) {}

  // The environment is that of shard 0, which stays the same while the node runs.
  diagnostics::RehearsedStart Run(Fiber& fiber, runtime::Environment& environment,
                                  const replica::MemberList& list) {
    const bool has_moved = Offloaded(fiber, environment.offload, [this] {
      return held_.CurrentPath().value_or("") != held_.path();
    });
    absl::StatusOr<HostVerdict> verdict =
        thread_.Run(fiber, environment.offload,
                    std::bind_front(&DetachedRehearsal::RunBlocking, detached_, list, has_moved));
    if (!verdict.ok()) {
      const bool hangs = absl::IsDeadlineExceeded(verdict.status());
      return {
          {{std::string(verdict.status().message()), hangs ? kHungFileAdvice : kThreadsAdvice}}};
    }
    if (!verdict->start.obstacles.empty()) return verdict->start;
    const ServePlan& plan = *verdict->plan;
    if (auto lost = live_files_.Check(fiber, environment, plan, list)) return {{*std::move(lost)}};
    if (sockets_ == nullptr) sockets_ = OutsideNetwork(environment);
    TlsTrials trials({environment.scheduler, *sockets_, environment.clock, environment.trace},
                     environment.offload);
    diagnostics::RehearsedStart& start = verdict->start;
    start.peers = trials.PeerDialer(verdict->dialing, verdict->dials_tls);
    if (plan.config.node.peer_listen != running_.node.peer_listen &&
        IsReachedAtOldAddress(fiber, environment.network, plan.config, list)) {
      environment.offload.Run(fiber, runtime::Lane::kGeneral, [&] {
        CheckStaysReachableBlocking(plan.config, list, start.obstacles);
      });
    }
    if (plan.config.node.client_listen != running_.node.client_listen) {
      environment.offload.Run(fiber, runtime::Lane::kGeneral, [&] {
        CheckStaysServingBlocking(running_, plan.config, start.obstacles);
      });
    }
    CheckQuota(fiber, environment, QuotaOf(plan), start.obstacles);
    CheckForcedStart(fiber, environment.offload, *start.peers, plan, list, start.obstacles);
    return start;
  }

 private:
  // The start would succeed, and the first write would then stop those of the whole cluster.
  void CheckQuota(Fiber& fiber, runtime::Environment& environment, int64_t quota,
                  std::vector<diagnostics::Obstacle>& obstacles) const {
    if (quota <= 0 || (running_quota_ > 0 && quota >= running_quota_)) return;
    const auto used =
        static_cast<int64_t>(replica::GroupClient(environment, shards_, group_)
                                 .StoreBytes(fiber, fiber.now() + replica::kLocalTimeout)
                                 .value_or(0));
    if (used >= quota) obstacles.push_back(QuotaBelowUse(quota));
  }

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
    return (has_dialed_ports(running_) && !has_dialed_ports(next)) ||
           diagnostics::ProbePeer(fiber, network, self->peers, running_.node.cluster)
               .failure.empty();
  }

  const replica::NodeConfig running_;
  const int64_t running_quota_;
  replica::ShardDirectory& shards_;
  const GroupId group_;
  const std::shared_ptr<DetachedRehearsal> detached_;
  const disk::DataDirectory& held_;
  LiveFiles live_files_;
  const disk::FileThread thread_{kRehearsalFilePatience};
  std::unique_ptr<runtime::Network> sockets_;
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
