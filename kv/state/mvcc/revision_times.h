// Revisions have the time of the log entry that made them. Each version stores it (record.h).
#ifndef LOCKSTEP_KV_STATE_MVCC_REVISION_TIMES_H_
#define LOCKSTEP_KV_STATE_MVCC_REVISION_TIMES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/machine/state_machine.h"

namespace lockstep::kv {

// Of the peer protocol. Earlier programs cannot read a version or a head that has a time.
inline constexpr uint32_t kRevisionTimesVersion = 9;
inline constexpr int kTimedRevisionsMax = 128;  // in one request

// In milliseconds since 1970, for the entry that is being applied. 0: it stores no time.
int64_t RevisionTimeOf(const machine::ApplyContext& context);

// The outcome of CommandKind::kTimes. It lacks `now_ms`. May suspend.
absl::StatusOr<std::string> QueryTimes(Fiber& fiber, const machine::StoreView& view,
                                       std::string_view body);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_REVISION_TIMES_H_
