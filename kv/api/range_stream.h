// StreamRange: a range in pieces, so that neither the node nor the client holds all of it.
#ifndef LOCKSTEP_KV_API_RANGE_STREAM_H_
#define LOCKSTEP_KV_API_RANGE_STREAM_H_

#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/grpc/grpc_types.h"
#include "kv/api/caller.h"

namespace etcdserverpb {
class RangeRequest;
}

namespace lockstep::kv {

// Answers with messages of RangeStreamResponse, all as of one revision; only the last one has a
// header, `more` and `count`. Unimplemented for another order than that of the keys and for
// filters, as in etcd. If the revision is compacted meanwhile, the stream ends with that error.
// REQUIRES: CheckRange found nothing. Suspends.
edge::GrpcStatus StreamRange(Caller& caller, const Call& call, etcdserverpb::RangeRequest request,
                             edge::GrpcServerStream& stream);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_RANGE_STREAM_H_
