// Encodes responses with very many keys while other fibers run.
#ifndef LOCKSTEP_KV_STATE_PACED_RESPONSE_H_
#define LOCKSTEP_KV_STATE_PACED_RESPONSE_H_

#include <string>

#include "framework/fiber/scheduler.h"

namespace etcdserverpb {
class DeleteRangeResponse;
class TxnResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// These return the same bytes as EncodeResponse. A large response loses its keys and values on the
// way, because freeing them all at once would stall the thread too.
std::string EncodePaced(Fiber& fiber, etcdserverpb::DeleteRangeResponse& response);
std::string EncodePaced(Fiber& fiber, etcdserverpb::TxnResponse& response);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_PACED_RESPONSE_H_
