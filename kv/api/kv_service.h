// KvService: etcd's gRPC service KV: what clients read and write.
#ifndef LOCKSTEP_KV_API_KV_SERVICE_H_
#define LOCKSTEP_KV_API_KV_SERVICE_H_

#include <cstddef>
#include <optional>

#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/caller.h"
#include "kv/api/capped_writes.h"
#include "kv/api/gate.h"
#include "kv/api/options.h"
#include "kv/api/quota/space.h"
#include "kv/api/quota/user_quota.h"

namespace etcdserverpb {
class CompactionRequest;
class DeleteRangeRequest;
class PutRequest;
class RangeRequest;
class TxnRequest;
}  // namespace etcdserverpb

namespace lockstep::kv {

class ChangedKeysRequest;
class TimesRequest;

// The consistency of a valid request that only reads; nothing for any other. Notes the keys in the
// fiber's timeline.
std::optional<replica::Consistency> PlanRead(Fiber& fiber, const etcdserverpb::RangeRequest& range,
                                             int txn_ops_max);
std::optional<replica::Consistency> PlanRead(Fiber& fiber, const etcdserverpb::TxnRequest& txn,
                                             int txn_ops_max);

// Borrows what it is made of. The methods suspend.
class KvService final {
 public:
  using Options = ServiceOptions;

  KvService(Caller& caller, Space& space, UserQuota& user_quota, const Options& options)
      : caller_(caller),
        space_(space),
        user_quota_(user_quota),
        txn_ops_max_(options.txn_ops_max) {}
  KvService(const KvService&) = delete;
  KvService& operator=(const KvService&) = delete;

  void AddTo(Gate& gate);

 private:
  edge::GrpcStatus Range(const Call& call, const etcdserverpb::RangeRequest& range);
  edge::GrpcStatus RangeStream(const Call& call, edge::GrpcServerStream& stream);
  edge::GrpcStatus Put(const Call& call, const etcdserverpb::PutRequest& put);
  edge::GrpcStatus DeleteRange(const Call& call, const etcdserverpb::DeleteRangeRequest& range);
  edge::GrpcStatus Txn(const Call& call, const etcdserverpb::TxnRequest& txn);
  edge::GrpcStatus Compact(const Call& call, const etcdserverpb::CompactionRequest& compaction);
  // Not in etcd: see CommandKind::kAdvanceRevision.
  edge::GrpcStatus AdvanceRevision(const Call& call, const etcdserverpb::CompactionRequest&);
  // Nor these: see kv/proto/revisions.proto.
  edge::GrpcStatus Times(const Call& call, const TimesRequest&);
  edge::GrpcStatus ChangedKeys(const Call& call, const ChangedKeysRequest& request);
  edge::GrpcStatus Write(const Call& call, CommandKind kind, bool answers_keys);
  // Whether there is room for what the call's request puts.
  edge::GrpcStatus AdmitPuts(const Call& call, CommandKind kind, size_t put_cost);
  // Proposes sweeps until nothing that was compacted is left.
  edge::GrpcStatus AwaitSweep(const Call& call);

  Caller& caller_;
  Space& space_;
  UserQuota& user_quota_;
  int txn_ops_max_;
  CappedWrites capped_{caller_};
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_KV_SERVICE_H_
