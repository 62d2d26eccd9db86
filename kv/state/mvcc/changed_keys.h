// The query behind lockstep.kv.Revisions/ChangedKeys (kv/proto/revisions.proto).
#ifndef LOCKSTEP_KV_STATE_MVCC_CHANGED_KEYS_H_
#define LOCKSTEP_KV_STATE_MVCC_CHANGED_KEYS_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {

// The outcome of CommandKind::kChangedKeys. A page ends after 10,000 keys of the range, or once it
// has read 1 MiB for them. May suspend.
absl::StatusOr<std::string> QueryChangedKeys(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view body, ResponseMeter& meter);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_CHANGED_KEYS_H_
