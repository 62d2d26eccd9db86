// LockService: etcd's gRPC service Lock: locks that clients take without code of their own.
#ifndef LOCKSTEP_KV_API_LOCK_LOCK_SERVICE_H_
#define LOCKSTEP_KV_API_LOCK_LOCK_SERVICE_H_

#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/gate.h"
#include "kv/api/lock/key_line.h"

namespace v3lockpb {
class LockRequest;
class UnlockRequest;
}  // namespace v3lockpb

namespace lockstep::kv {

// Borrows the line. The methods suspend.
class LockService final {
 public:
  LockService(Caller& caller, KeyLine& line) : caller_(caller), line_(line) {}
  LockService(const LockService&) = delete;
  LockService& operator=(const LockService&) = delete;

  void AddTo(Gate& gate);

 private:
  edge::GrpcStatus Lock(const Call& call, const v3lockpb::LockRequest& lock);
  edge::GrpcStatus Unlock(const Call& call, const v3lockpb::UnlockRequest& unlock);

  Caller& caller_;
  KeyLine& line_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_LOCK_LOCK_SERVICE_H_
