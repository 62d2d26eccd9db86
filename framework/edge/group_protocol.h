// Names that the service "lockstep.Group" and its clients share (docs/protocol.md).
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GROUP_PROTOCOL_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GROUP_PROTOCOL_H_

#include <algorithm>
#include <string_view>

#include "absl/status/status.h"

namespace lockstep::edge {

inline constexpr char kGroupPropose[] = "/lockstep.Group/Propose";
// The same as Propose. A server that would ignore keys and sessions does not have it.
inline constexpr char kGroupProposeOnce[] = "/lockstep.Group/ProposeOnce";
inline constexpr char kGroupQuery[] = "/lockstep.Group/Query";

inline constexpr char kIdempotencyKeyHeader[] = "idempotency-key";
// With this, the key names a session.
inline constexpr char kSequenceHeader[] = "session-sequence";
// How long the node waits for a quorum. A call that waits for an event has a later deadline.
inline constexpr char kQuorumTimeoutHeader[] = "quorum-timeout";

inline bool IsPrintableAscii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

inline absl::Status CheckIdempotencyKey(std::string_view key) {
  const bool is_trimmed = !key.empty() && key.front() != ' ' && key.back() != ' ';
  if (is_trimmed && key.size() <= 256 && IsPrintableAscii(key)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "an idempotency key must have 1 to 256 printable ASCII characters, and no space at its ends");
}

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GROUP_PROTOCOL_H_
