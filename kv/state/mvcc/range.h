// Range: reading keys, with every option of the request.
#ifndef LOCKSTEP_KV_STATE_MVCC_RANGE_H_
#define LOCKSTEP_KV_STATE_MVCC_RANGE_H_

#include <string>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/response_meter.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class RangeRequest;
class RangeResponse;
}  // namespace etcdserverpb
namespace mvccpb {
class KeyValue;
}

namespace lockstep::kv {

class KeyCounts;

// Answers the request as of `head`, which the view holds. REQUIRES: CheckRange found nothing.
// Refuses revisions that are compacted or still to come; `response` is empty then. With `counts`,
// which needs a view of what is committed, a limited answer from a large range costs no walk over
// the rest. If the meter is exceeded afterwards, the response is incomplete.
absl::StatusOr<Verdict> ExecuteRange(Fiber& fiber, const machine::StoreView& view, const Head& head,
                                     const etcdserverpb::RangeRequest& request,
                                     etcdserverpb::RangeResponse& response,
                                     KeyCounts* counts = nullptr, ResponseMeter* meter = nullptr);
// The same as an outcome in bytes (command.h): cheaper, unless the keys have to be sorted.
// `usual_bytes`: see RangeWriter.
absl::StatusOr<std::string> AnswerRange(Fiber& fiber, const machine::StoreView& view,
                                        const Head& head, const etcdserverpb::RangeRequest& request,
                                        KeyCounts& counts, size_t& usual_bytes,
                                        ResponseMeter* meter = nullptr);
// The same without a look at what follows the last key of the answer: `count` says how many keys
// that has. REQUIRES: a limit, no other order than that of the keys, no filters.
absl::StatusOr<std::string> AnswerRangePart(Fiber& fiber, const machine::StoreView& view,
                                            const Head& head,
                                            const etcdserverpb::RangeRequest& request,
                                            size_t& usual_bytes, ResponseMeter* meter = nullptr);
// Adds to `meter` no more than ExecuteRange would, and builds nothing.
absl::Status MeasureRange(Fiber& fiber, const machine::StoreView& view, const Head& head,
                          const etcdserverpb::RangeRequest& request, ResponseMeter& meter);

// Whether the keys are wanted in another order than they are stored in.
bool NeedsSorting(const etcdserverpb::RangeRequest& request);
// Visits the keys that pass the request's filters, in key order and whatever its limit. Only the
// first `values_max` are sure to have their values. Returns how many keys it has looked at.
// REQUIRES: the revision can be read.
absl::StatusOr<int64_t> VisitMatches(Fiber& fiber, const machine::StoreView& view, const Head& head,
                                     const etcdserverpb::RangeRequest& request, int64_t values_max,
                                     VersionVisitor visitor);

// What FillKeyValue needs in memory.
inline size_t ObjectBytes(std::string_view key, std::string_view value) {
  return key.size() + value.size() + kKeyObjectBytes;
}
// The message form of a version.
void FillKeyValue(std::string_view key, const Record& record, mvccpb::KeyValue& out);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_RANGE_H_
