// WatchService: etcd's gRPC service Watch: streams on which clients hear of changes.
#ifndef LOCKSTEP_KV_API_WATCH_WATCH_SERVICE_H_
#define LOCKSTEP_KV_API_WATCH_WATCH_SERVICE_H_

#include "framework/base/ids.h"
#include "framework/edge/grpc/grpc_service.h"
#include "kv/api/caller.h"
#include "kv/api/gate.h"
#include "kv/api/options.h"
#include "kv/api/watch/watch_hub.h"

namespace lockstep::kv {

// Borrows the caller.
class WatchService final {
 public:
  WatchService(Caller& caller, ClusterId cluster, const ServiceOptions& options);
  WatchService(const WatchService&) = delete;
  WatchService& operator=(const WatchService&) = delete;

  void AddTo(Gate& gate);
  WatchHub& hub() { return hub_; }

 private:
  edge::GrpcStatus Watch(const Call& call, edge::GrpcServerStream& stream);

  Caller& caller_;
  Gate* gate_ = nullptr;
  size_t fragment_bytes_;
  WatchHub hub_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_WATCH_SERVICE_H_
