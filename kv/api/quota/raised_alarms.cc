#include "kv/api/quota/raised_alarms.h"

#include "absl/strings/str_cat.h"
#include "kv/api/errors.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {

edge::GrpcStatus GetRaisedAlarms(Fiber& fiber, Caller& caller,
                                 const etcdserverpb::AlarmRequest& request, MonoTime deadline,
                                 etcdserverpb::AlarmResponse& response) {
  const Reply reply = caller.Query(fiber, EncodeCommand(CommandKind::kAlarms, request), deadline);
  if (!reply.ok()) return reply.status();
  return Parse(reply.response(), response) ? edge::GrpcStatus() : ToGrpcStatus(kMalformed);
}

std::string DescribeAlarm(const etcdserverpb::AlarmMember& alarm) {
  return absl::StrCat("memberID:", alarm.memberid(),
                      " alarm:", etcdserverpb::AlarmType_Name(alarm.alarm()), " ");
}

}  // namespace lockstep::kv
