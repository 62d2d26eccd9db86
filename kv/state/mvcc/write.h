// Put and DeleteRange, alone or inside a transaction. An exceeded meter leaves the response
// incomplete, and does not change what is written.
#ifndef LOCKSTEP_KV_STATE_MVCC_WRITE_H_
#define LOCKSTEP_KV_STATE_MVCC_WRITE_H_

#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/state/lease/leases.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/response_meter.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class DeleteRangeRequest;
class DeleteRangeResponse;
class PutRequest;
class PutResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// Parses a put and returns its value, which refers into `bytes` or `request`. So `request` may lack
// the value, unless it has ignore_value. Nothing: the bytes are no PutRequest.
std::optional<std::string_view> ParsePut(std::string_view bytes, etcdserverpb::PutRequest& request);

// What the state says against a put: a lease that does not exist, nothing to keep the value or the
// lease of. REQUIRES: CheckPut found nothing.
absl::StatusOr<Verdict> CheckPutAgainst(Fiber& fiber, const machine::StoreView& view,
                                        const Leases& leases,
                                        const etcdserverpb::PutRequest& request);

// REQUIRES: CheckPutAgainst found nothing, before this request or, in a transaction, before its
// first operation. If an earlier operation deleted the key that a put keeps the value of, an empty
// value is kept (etcd aborts there). `parsed_value` is the result of ParsePut, if that made the
// request.
absl::Status ExecutePut(Fiber& fiber, Changes& changes, const etcdserverpb::PutRequest& request,
                        etcdserverpb::PutResponse& response, ResponseMeter* meter = nullptr,
                        std::optional<std::string_view> parsed_value = std::nullopt);

absl::Status ExecuteDeleteRange(Fiber& fiber, Changes& changes,
                                const etcdserverpb::DeleteRangeRequest& request,
                                etcdserverpb::DeleteRangeResponse& response,
                                ResponseMeter* meter = nullptr);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_WRITE_H_
