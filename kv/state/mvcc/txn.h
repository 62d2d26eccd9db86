// Txn: compares, then the operations of one branch, as one revision.
#ifndef LOCKSTEP_KV_STATE_MVCC_TXN_H_
#define LOCKSTEP_KV_STATE_MVCC_TXN_H_

#include "absl/status/statusor.h"
#include "kv/state/lease/leases.h"
#include "kv/state/mvcc/changes.h"
#include "kv/state/response_meter.h"
#include "kv/state/verdict.h"

namespace etcdserverpb {
class TxnRequest;
class TxnResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

class KeyCounts;
class ResponseBound;

// Executes the transaction. All compares, also those of nested transactions, see the state before
// the first operation; reads see the operations before them. A refusal leaves everything as it was.
// Once the meter is exceeded, reads are skipped and writes go on. If `bound` ends up over its cap,
// the verdict is kWriteNeedsRoom.
// REQUIRES: CheckTxn found nothing.
absl::StatusOr<Verdict> ExecuteTxn(Fiber& fiber, Changes& changes, const Leases& leases,
                                   const etcdserverpb::TxnRequest& request,
                                   etcdserverpb::TxnResponse& response,
                                   ResponseMeter* meter = nullptr, ResponseBound* bound = nullptr);

// The same over a view. REQUIRES: IsReadOnly(request).
absl::StatusOr<Verdict> ExecuteReadOnlyTxn(Fiber& fiber, const machine::StoreView& view,
                                           const Head& head,
                                           const etcdserverpb::TxnRequest& request,
                                           etcdserverpb::TxnResponse& response,
                                           ResponseMeter* meter = nullptr,
                                           KeyCounts* counts = nullptr);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_TXN_H_
