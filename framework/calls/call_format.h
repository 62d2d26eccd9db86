// The bytes of typed calls and their results (docs/formats.md, "Typed services").
#ifndef LOCKSTEP_FRAMEWORK_CALLS_CALL_FORMAT_H_
#define LOCKSTEP_FRAMEWORK_CALLS_CALL_FORMAT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/time.h"

namespace lockstep::service {

// Borrows the request.
struct CallParts final {
  std::string_view method;  // empty if the request is malformed
  std::string_view message;
  std::optional<std::string_view> principal{};
};
CallParts SplitRequest(std::string_view request);

// The request with its caller, as the log stores it.
std::string WithPrincipal(std::string_view principal, std::string_view request);

std::string EncodeResult(const absl::StatusOr<std::string>& response);

inline constexpr std::string_view kWaitingPrefix = "\xffwait";

// What a handler waits for. Events are hashed into buckets, and each has a row with the log index
// of its last notification.
struct Wait final {
  uint16_t bucket = 0;
  uint64_t notified_at = 0;  // as the handler saw it
  Duration timeout{0};
};
// What precedes the result of a handler that waits.
std::string EncodeWait(const Wait& wait);
std::optional<Wait> WaitOf(std::string_view result);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_CALL_FORMAT_H_
