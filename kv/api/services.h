// Services: etcd's gRPC services of one node, as far as they are there, over one group.
#ifndef LOCKSTEP_KV_API_SERVICES_H_
#define LOCKSTEP_KV_API_SERVICES_H_

#include <map>
#include <memory>

#include "framework/base/ids.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/group_client.h"
#include "framework/runtime/environment.h"
#include "kv/api/auth/auth_service.h"
#include "kv/api/caller.h"
#include "kv/api/cluster_service.h"
#include "kv/api/gate.h"
#include "kv/api/kv_service.h"
#include "kv/api/lease/lease_service.h"
#include "kv/api/lock/election_service.h"
#include "kv/api/lock/key_line.h"
#include "kv/api/lock/lock_service.h"
#include "kv/api/maintenance_service.h"
#include "kv/api/options.h"
#include "kv/api/quota/space.h"
#include "kv/api/quota/user_quota.h"
#include "kv/api/watch/watch_service.h"
#include "kv/state/kv_counts.h"

namespace lockstep::kv {

// The metrics of one client thread.
struct ThreadReport final {
  KvCounts reads;
  size_t watches = 0;
  size_t unsynced_watches = 0;
};

// A new service is a member here, and a line in the constructor. Borrows the group's client and the
// environment, which outlive the registry's calls.
class Services final {
 public:
  Services(replica::GroupClient& group, runtime::Environment& environment, ClusterId cluster,
           const ServiceOptions& options);
  Services(const Services&) = delete;
  Services& operator=(const Services&) = delete;

  // Methods that are not there are Unimplemented by the server.
  void Register(edge::GrpcRegistry& registry) { gate_.Register(registry); }
  void GuardOthers(edge::GrpcRegistry& registry) { gate_.GuardOthers(registry); }
  // Of all clients of this node, now.
  size_t watches();
  size_t unsynced_watches();
  // The latest of each client thread.
  std::map<ShardId, ThreadReport>& thread_reports() { return thread_reports_; }
  Space& space() { return space_; }
  Gate& gate() { return gate_; }

 private:
  Caller caller_;
  Space space_;
  UserQuota user_quota_;
  Gate gate_;
  KvService kv_;
  MaintenanceService maintenance_;
  ClusterService cluster_;
  LeaseService lease_;
  AuthService auth_;
  WatchService watch_;
  KeyLine line_;
  LockService lock_;
  ElectionService election_;
  std::map<ShardId, ThreadReport> thread_reports_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_SERVICES_H_
