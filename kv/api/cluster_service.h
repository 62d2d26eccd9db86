// ClusterService: etcd's gRPC service Cluster: who the members are, and changes of them.
#ifndef LOCKSTEP_KV_API_CLUSTER_SERVICE_H_
#define LOCKSTEP_KV_API_CLUSTER_SERVICE_H_

#include <string>

#include "framework/edge/grpc/grpc_types.h"
#include "framework/members/member_change.h"
#include "kv/api/caller.h"
#include "kv/api/gate.h"
#include "kv/api/options.h"

namespace etcdserverpb {
class MemberAddRequest;
class MemberListRequest;
class MemberPromoteRequest;
class MemberRemoveRequest;
class MemberUpdateRequest;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Has no state. Borrows the caller. The methods suspend. As etcd's, the headers of its answers have
// no revision.
class ClusterService final {
 public:
  ClusterService(Caller& caller, const ServiceOptions& options)
      : caller_(caller), peer_scheme_(options.peer_scheme), port_offset_(options.port_offset) {}
  ClusterService(const ClusterService&) = delete;
  ClusterService& operator=(const ClusterService&) = delete;

  void AddTo(Gate& gate);

 private:
  edge::GrpcStatus MemberList(const Call& call, const etcdserverpb::MemberListRequest& list);
  edge::GrpcStatus MemberAdd(const Call& call, const etcdserverpb::MemberAddRequest& add);
  edge::GrpcStatus MemberRemove(const Call& call, const etcdserverpb::MemberRemoveRequest& remove);
  edge::GrpcStatus MemberUpdate(const Call& call, const etcdserverpb::MemberUpdateRequest& update);
  edge::GrpcStatus MemberPromote(const Call& call,
                                 const etcdserverpb::MemberPromoteRequest& promote);

  // Has one member changed, and waits a while until that is carried out.
  edge::GrpcStatus Change(const Call& call, replica::MemberStep::Kind kind, replica::Member member);
  // Answers with the members as they are now.
  template <typename Response>
  edge::GrpcStatus AnswerMembers(const Call& call, Response& response);

  Caller& caller_;
  std::string peer_scheme_;
  int port_offset_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_CLUSTER_SERVICE_H_
