// The operator's side of a switch from etcd. It needs the role root on the standby.
#ifndef LOCKSTEP_KV_STANDBY_ETCD_PROMOTION_H_
#define LOCKSTEP_KV_STANDBY_ETCD_PROMOTION_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/connection.h"
#include "kv/state/standby/standby_row.h"

namespace lockstep::kv {

// Returns the promoted state, also of an earlier call. `source` has a URL that the standby follows.
// An error says whether etcd serves. The standby goes on with a switch that is not over at the
// deadline. Suspends.
absl::StatusOr<StandbyState> PromoteEtcdStandby(Fiber& fiber, client::Connection& standby,
                                                const std::string& source, bool is_forced,
                                                MonoTime deadline);
// OK: no switch is running, and its fence is lifted. FAILED_PRECONDITION: it is too late. Suspends.
absl::Status CancelEtcdSwitch(Fiber& fiber, client::Connection& standby, MonoTime deadline);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STANDBY_ETCD_PROMOTION_H_
