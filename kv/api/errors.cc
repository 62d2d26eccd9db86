#include "kv/api/errors.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "framework/node/safety/giving_way.h"
#include "framework/replica/held_entry.h"

namespace lockstep::kv {

edge::GrpcStatus ToGrpcStatus(const Refusal& refusal) {
  return {static_cast<edge::GrpcCode>(refusal.code), std::string(refusal.text)};
}

edge::GrpcStatus UnknownEnumValue(const char* field, int value) {
  return {edge::GrpcCode::kInvalidArgument,
          absl::StrCat("etcdserver: unknown ", field, " ", value)};
}

edge::GrpcStatus ToGrpcStatus(const absl::Status& failure) {
  if (replica::IsGivingWay(failure)) return ToGrpcStatus(kNoLeader);
  // etcd has no words for it, and the operator needs the entry.
  if (replica::IsHeldError(failure)) return edge::GrpcStatus::Of(failure);
  switch (failure.code()) {
    case absl::StatusCode::kFailedPrecondition:
      return ToGrpcStatus(kNoLeader);
    case absl::StatusCode::kUnavailable:
    // A session that was superseded left the outcome open, as a change of leader does.
    case absl::StatusCode::kAborted:
      return ToGrpcStatus(kLeaderChanged);
    case absl::StatusCode::kDeadlineExceeded:
      return ToGrpcStatus(kTimedOut);
    case absl::StatusCode::kCancelled:
      return ToGrpcStatus(kStopped);
    case absl::StatusCode::kResourceExhausted:
      return ToGrpcStatus(kTooManyRequests);
    case absl::StatusCode::kDataLoss:
      return ToGrpcStatus(kCorrupt);
    default:
      return {edge::GrpcCode::kUnknown, std::string(failure.message())};
  }
}

}  // namespace lockstep::kv
