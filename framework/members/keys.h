// Keys of the framework's own rows in Column::kSystem of a group.
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_KEYS_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_KEYS_H_

#include <cstdint>
#include <string_view>

#include "framework/base/bytes.h"
#include "framework/base/check.h"

namespace lockstep::replica {

// The SnapshotMeta of what has been applied (framework/wire); written in every batch. Absent:
// nothing was applied, or a snapshot's installation is incomplete.
inline constexpr std::string_view kAppliedKey = "a";

// The members (framework/members/member_list.h).
inline constexpr std::string_view kMembersKey = "m";

// The protocol version that the members have agreed on, in digits (agreement.h).
inline constexpr std::string_view kAgreedKey = "v";

// The running hashes of writes and results (framework/replica/hash_history.h).
inline constexpr std::string_view kHashesKey = "hashes";

// Where this replica keeps the rows of its service (framework/replica/row_segments.h). It differs
// between replicas.
inline constexpr std::string_view kSegmentsKey = "x";

using base::BigEndian64;

// The first 8 bytes.
inline uint64_t ReadBigEndian64(std::string_view bytes) {
  CHECK_GE(bytes.size(), 8u);
  return base::ReadBigEndian(bytes.substr(0, 8));
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_KEYS_H_
