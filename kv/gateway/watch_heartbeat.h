// The progress request that the gateway sends for a quiet watch. It differs from a client's own by
// an unknown field, because a stream whose watches have all been canceled must not look alive.
#ifndef LOCKSTEP_KV_GATEWAY_WATCH_HEARTBEAT_H_
#define LOCKSTEP_KV_GATEWAY_WATCH_HEARTBEAT_H_

#include <string>

#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

// Field 2047 with the value 1.
inline constexpr char kWatchHeartbeatMark[] = "\xF8\x7F\x01";

inline std::string WatchHeartbeatRequest() {
  etcdserverpb::WatchRequest request;
  CHECK(request.mutable_progress_request()->ParseFromString(kWatchHeartbeatMark));
  return request.SerializeAsString();
}

inline bool IsWatchHeartbeat(const etcdserverpb::WatchRequest& request) {
  return request.progress_request().SerializeAsString() == kWatchHeartbeatMark;
}

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_GATEWAY_WATCH_HEARTBEAT_H_
