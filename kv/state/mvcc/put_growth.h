// By how much a request would make the newest versions of keys grow, before it is carried out.
#ifndef LOCKSTEP_KV_STATE_MVCC_PUT_GROWTH_H_
#define LOCKSTEP_KV_STATE_MVCC_PUT_GROWTH_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace etcdserverpb {
class PutRequest;
class TxnRequest;
}  // namespace etcdserverpb

namespace lockstep::kv {

// In bytes of keys and values; negative: they would shrink. Of the two branches of a transaction
// the one that adds more counts, at every depth. What is deleted is taken off, as far as that
// matters: no more is looked at than the request could put. They suspend.
absl::StatusOr<int64_t> GrowthBy(Fiber& fiber, const machine::StoreView& view,
                                 const etcdserverpb::PutRequest& put);
absl::StatusOr<int64_t> GrowthBy(Fiber& fiber, const machine::StoreView& view,
                                 const etcdserverpb::TxnRequest& txn);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_PUT_GROWTH_H_
