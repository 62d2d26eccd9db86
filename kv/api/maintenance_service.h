// MaintenanceService: etcd's gRPC service Maintenance: what operators ask of one member.
#ifndef LOCKSTEP_KV_API_MAINTENANCE_SERVICE_H_
#define LOCKSTEP_KV_API_MAINTENANCE_SERVICE_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/replica/replica.h"
#include "kv/api/caller.h"
#include "kv/api/gate.h"
#include "kv/api/options.h"
#include "kv/api/quota/space.h"

namespace etcdserverpb {
class AlarmRequest;
class AlarmResponse;
class DowngradeRequest;
class MoveLeaderRequest;
class StatusResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Has no state. Borrows the caller and the space. The methods suspend.
class MaintenanceService final {
 public:
  MaintenanceService(Caller& caller, Space& space, const ServiceOptions& options)
      : caller_(caller),
        space_(space),
        election_timeout_(options.election_timeout),
        version_(options.version),
        peer_scheme_(options.peer_scheme),
        on_snapshot_(options.on_snapshot) {}
  MaintenanceService(const MaintenanceService&) = delete;
  MaintenanceService& operator=(const MaintenanceService&) = delete;

  void AddTo(Gate& gate);

 private:
  edge::GrpcStatus Alarm(const Call& call, const etcdserverpb::AlarmRequest& alarm);
  edge::GrpcStatus Defragment(const Call& call);
  edge::GrpcStatus Status(const Call& call);
  edge::GrpcStatus Hash(const Call& call);
  edge::GrpcStatus HashKv(const Call& call);
  edge::GrpcStatus Snapshot(const Call& call, edge::GrpcServerStream& stream);
  edge::GrpcStatus MoveLeader(const Call& call, const etcdserverpb::MoveLeaderRequest& move);
  edge::GrpcStatus Downgrade(const Call& call, const etcdserverpb::DowngradeRequest& downgrade);

  edge::GrpcStatus AwaitFreshest(const Call& call);
  // Whether the member has caught up. It waits briefly, and only if that can help.
  bool CatchUpForStatus(const Call& call);
  edge::GrpcStatus ListAlarms(const Call& call, const etcdserverpb::AlarmRequest& request);
  edge::GrpcStatus AnswerAlarms(const Call& call, etcdserverpb::AlarmResponse& answer);
  void AddOwnAlarms(Fiber& fiber, const replica::ReplicaStatus& node,
                    const etcdserverpb::AlarmRequest& request,
                    etcdserverpb::AlarmResponse& response);
  void FillStatus(Fiber& fiber, const replica::ReplicaStatus& node,
                  etcdserverpb::StatusResponse& status);
  // What ails this member besides its replica, and the cluster.
  void AddErrors(const Call& call, etcdserverpb::StatusResponse& status);

  Caller& caller_;
  Space& space_;
  Duration election_timeout_;
  std::string version_;
  std::string peer_scheme_;
  std::function<void(uint64_t)> on_snapshot_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_MAINTENANCE_SERVICE_H_
