// When to repeat a request to an outside service: S3, a webhook or an embedding endpoint.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_RETRY_POLICY_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_RETRY_POLICY_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "framework/base/random.h"
#include "framework/base/time.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::edge {

// One wrong header must not stop the work for days.
inline constexpr Duration kRetryAfterMax = Seconds(3600);

// Whether the same request may succeed later.
bool IsTransientHttpStatus(int status);

// Takes the three forms of RFC 9110 5.6.7, for the years 1970 to 2200.
std::optional<WallTime> ParseHttpDate(std::string_view text);

// The pause that a response asks for, from 0 to kRetryAfterMax. A date counts from the response's
// Date header, and only without that from `now`.
Duration RetryAfter(const HttpHeaders& headers, WallTime now);

// Carries that pause in an error, to the code that decides on the next attempt.
absl::Status WithRetryAfter(absl::Status error, Duration pause);
Duration RetryAfter(const absl::Status& error);

// Pauses that double from 0.1 s, each shortened by up to a half so that clients spread out.
class Backoff final {
 public:
  Backoff(Duration longest, uint64_t seed) : longest_(longest), random_(seed) {}

  // Never less than RetryAfter(error).
  Duration After(const absl::Status& error);
  void Reset() { failures_ = 0; }
  int failures() const { return failures_; }

 private:
  Duration longest_;
  base::SequentialRandom random_;
  int failures_ = 0;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_RETRY_POLICY_H_
