// LeaseService: etcd's gRPC service Lease: keys that are deleted when nobody renews their lease.
#ifndef LOCKSTEP_KV_API_LEASE_LEASE_SERVICE_H_
#define LOCKSTEP_KV_API_LEASE_LEASE_SERVICE_H_

#include <cstdint>
#include <list>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "kv/api/caller.h"
#include "kv/api/gate.h"
#include "kv/api/lease/lease_renewals.h"
#include "kv/api/options.h"
#include "kv/api/quota/space.h"

namespace etcdserverpb {
class LeaseGrantRequest;
class LeaseGrantResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Borrows what it is made of. The methods suspend. Every member answers: what changes a lease is
// replicated, and each replica knows how much time leases have left.
class LeaseService final {
 public:
  LeaseService(Caller& caller, Space& space, const ServiceOptions& options);
  LeaseService(const LeaseService&) = delete;
  LeaseService& operator=(const LeaseService&) = delete;

  void AddTo(Gate& gate);

  // Grants a lease on behalf of whoever calls. Its id is drawn if that is 0. Suspends.
  edge::GrpcStatus Grant(const Call& call, etcdserverpb::LeaseGrantRequest request,
                         etcdserverpb::LeaseGrantResponse* response);

 private:
  edge::GrpcStatus LeaseGrant(const Call& call, const etcdserverpb::LeaseGrantRequest& grant);
  edge::GrpcStatus LeaseRevoke(const Call& call);
  edge::GrpcStatus LeaseKeepAlive(const Call& call, edge::GrpcServerStream& stream);
  // Reads ahead of its answers, which come in the order of the requests.
  edge::GrpcStatus KeepAlive(Fiber& serving, const LeaseRenewals::Asker& asker,
                             edge::GrpcServerStream& stream);
  // Ends the streams that need a leader, for as long as there are some.
  void WatchLeader(Fiber& fiber);
  edge::GrpcStatus LeaseTimeToLive(const Call& call);
  edge::GrpcStatus LeaseLeases(const Call& call);

  // OK: the members have agreed that the log may hold leases.
  edge::GrpcStatus Agree(Fiber& fiber, MonoTime deadline);
  // A greater one each time: leases that end at the same time are listed in the order of their ids.
  int64_t DrawId();

  Caller& caller_;
  Space& space_;
  int64_t ttl_min_;
  Duration election_timeout_;
  bool has_audit_log_;
  uint64_t last_id_ = 0;    // 0: none was drawn
  bool is_agreed_ = false;  // they do not take it back
  LeaseRenewals renewals_;
  std::list<fiber::Event*> needing_leader_;  // open streams; set: the stream is over
  bool watches_leader_ = false;
  fiber::Scope scope_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LEASE_LEASE_SERVICE_H_
