#include "kv/api/lock/lock_service.h"

#include "kv/api/errors.h"
#include "kv/proto/lock.pb.h"

namespace lockstep::kv {

using edge::GrpcStatus;

void LockService::AddTo(Gate& gate) {
  gate.Add("/v3lockpb.Lock/Lock", this, &LockService::Lock);
  gate.Add("/v3lockpb.Lock/Unlock", this, &LockService::Unlock);
}

GrpcStatus LockService::Lock(const Call& call, const v3lockpb::LockRequest& lock) {
  KeyLine::Place place;
  GrpcStatus joined = line_.Join(call, lock.name(), lock.lease(), "", &place);
  if (!joined.ok()) return joined;
  GrpcStatus waited = line_.AwaitTurn(call, lock.name(), place);
  if (!waited.ok()) return waited;
  v3lockpb::LockResponse response;
  *response.mutable_header() = place.header;
  response.set_key(place.key);
  return Caller::AnswerAsIs(call, response);
}

GrpcStatus LockService::Unlock(const Call& call, const v3lockpb::UnlockRequest& unlock) {
  if (unlock.key().empty()) return ToGrpcStatus(kEmptyKey);
  etcdserverpb::DeleteRangeRequest range;
  range.set_key(unlock.key());
  const Reply reply = caller_.Propose(call, CommandKind::kDeleteRange, range.SerializeAsString());
  if (!reply.ok()) return reply.status();
  etcdserverpb::DeleteRangeResponse deleted;
  if (!Parse(reply.response(), deleted)) return ToGrpcStatus(kMalformed);
  v3lockpb::UnlockResponse response;
  response.mutable_header()->set_revision(deleted.header().revision());
  return caller_.Answer(call, response);
}

}  // namespace lockstep::kv
