// ElectionService: etcd's gRPC service Election: clients choose a leader among themselves.
#ifndef LOCKSTEP_KV_API_LOCK_ELECTION_SERVICE_H_
#define LOCKSTEP_KV_API_LOCK_ELECTION_SERVICE_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/gate.h"
#include "kv/api/lock/key_line.h"

namespace v3electionpb {
class CampaignRequest;
class LeaderKey;
class LeaderRequest;
class ProclaimRequest;
class ResignRequest;
}  // namespace v3electionpb

namespace lockstep::kv {

// Borrows the line. The methods suspend.
class ElectionService final {
 public:
  explicit ElectionService(KeyLine& line) : line_(line) {}
  ElectionService(const ElectionService&) = delete;
  ElectionService& operator=(const ElectionService&) = delete;

  void AddTo(Gate& gate);

 private:
  edge::GrpcStatus Campaign(const Call& call, const v3electionpb::CampaignRequest& campaign);
  edge::GrpcStatus Proclaim(const Call& call, const v3electionpb::ProclaimRequest& proclaim);
  edge::GrpcStatus Leader(const Call& call, const v3electionpb::LeaderRequest& leader);
  // Tells who leads, and each new value and leader, until the client ends the call.
  edge::GrpcStatus Observe(const Call& call, edge::GrpcServerStream& stream);
  edge::GrpcStatus Resign(const Call& call, const v3electionpb::ResignRequest& resign);

  // Gives the leader's key another value. Refused if it is gone.
  edge::GrpcStatus SetValue(const Call& call, const v3electionpb::LeaderKey& leader,
                            const std::string& value, etcdserverpb::ResponseHeader* header);
  // Waits for the first key of a line that was empty at `revision`.
  edge::GrpcStatus AwaitFirst(const Call& call, const std::string& name, int64_t revision);
  // Tells the values of a leader's key until it is deleted.
  edge::GrpcStatus Follow(const Call& call, const std::string& key, int64_t revision,
                          edge::GrpcServerStream& stream);

  KeyLine& line_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LOCK_ELECTION_SERVICE_H_
