// The alarms that members have raised, asked of this node's state.
#ifndef LOCKSTEP_KV_API_QUOTA_RAISED_ALARMS_H_
#define LOCKSTEP_KV_API_QUOTA_RAISED_ALARMS_H_

#include <string>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_types.h"
#include "framework/fiber/scheduler.h"
#include "kv/api/caller.h"

namespace etcdserverpb {
class AlarmMember;
class AlarmRequest;
class AlarmResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Puts those of the request's type, or all, into `response`; of old if this node lags behind.
// Suspends.
edge::GrpcStatus GetRaisedAlarms(Fiber& fiber, Caller& caller,
                                 const etcdserverpb::AlarmRequest& request, MonoTime deadline,
                                 etcdserverpb::AlarmResponse& response);

// As etcd's Status shows it.
std::string DescribeAlarm(const etcdserverpb::AlarmMember& alarm);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_QUOTA_RAISED_ALARMS_H_
