// The errors after which a replica needs a peer's state: Apply has read a malformed row from a
// store whose checksums are right, or the replica cannot follow the others past a crashing entry.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_MALFORMED_ROW_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_MALFORMED_ROW_H_

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/replica/apply_failure.h"

namespace lockstep::replica {

inline constexpr char kMalformedRowPrefix[] = "Apply read malformed data at entry ";

inline absl::Status MalformedRowError(GroupId group, const raft::Entry& entry,
                                      const absl::Status& cause) {
  return absl::DataLossError(
      absl::StrCat(kMalformedRowPrefix, SkipToken(group, entry).data(), ": ", cause.message()));
}

inline bool IsMalformedRow(const absl::Status& status) {
  return absl::IsDataLoss(status) && absl::StartsWith(status.message(), kMalformedRowPrefix);
}

inline constexpr char kNeedsOtherStatePrefix[] = "this member needs another one's state, because ";

inline absl::Status NeedsOtherStateError(const std::string& reason) {
  return absl::DataLossError(kNeedsOtherStatePrefix + reason);
}

// After such an error the applier's state counts as lost, and Applier::Run may be called again.
inline bool NeedsOtherState(const absl::Status& status) {
  return IsMalformedRow(status) ||
         (absl::IsDataLoss(status) && absl::StartsWith(status.message(), kNeedsOtherStatePrefix));
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_MALFORMED_ROW_H_
