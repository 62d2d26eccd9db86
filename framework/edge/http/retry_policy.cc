#include "framework/edge/http/retry_policy.h"

#include <algorithm>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace lockstep::edge {
namespace {

constexpr char kRetryAfterPayload[] = "lockstep/retry-after-ns";
constexpr Duration kFirstRetryPause = Milliseconds(100);
constexpr int kRetryDoublingsMax = 16;
constexpr int64_t kHttpDateSecondsMax = 7'289'654'399;

// Some services send fractions.
std::optional<Duration> ParseRetryPause(std::string_view text, const char* unit) {
  absl::Duration pause;
  if (text.find_first_not_of("0123456789.") != text.npos ||
      !absl::ParseDuration(std::string(text) + unit, &pause))
    return std::nullopt;
  return std::min(absl::ToChronoNanoseconds(pause), kRetryAfterMax);
}

}  // namespace

bool IsTransientHttpStatus(int status) {
  // 501 and 505 say what the server cannot do, and 507 that it is full.
  return status == 408 || status == 429 ||
         (status >= 500 && status != 501 && status != 505 && status != 507);
}

std::optional<WallTime> ParseHttpDate(std::string_view text) {
  const std::string after_weekday(text.substr(text.find(' ') + 1));
  for (const char* format :
       {"%d %b %Y %H:%M:%S GMT", "%d-%b-%y %H:%M:%S GMT", "%b %d %H:%M:%S %Y"}) {
    absl::Time parsed;
    if (!absl::ParseTime(format, after_weekday, &parsed, nullptr)) continue;
    const int64_t seconds = absl::ToUnixSeconds(parsed);
    if (seconds >= 0 && seconds <= kHttpDateSecondsMax) return WallTime() + Seconds(seconds);
  }
  return std::nullopt;
}

Duration RetryAfter(const HttpHeaders& headers, WallTime now) {
  const std::string_view text = headers.Find("Retry-After").value_or("");
  if (const auto pause = ParseRetryPause(text, "s")) return *pause;
  if (const auto until = ParseHttpDate(text)) {
    const WallTime sent = ParseHttpDate(headers.Find("Date").value_or("")).value_or(now);
    return std::clamp(*until - sent, Duration(0), kRetryAfterMax);
  }
  // OpenAI's and Azure's header.
  return ParseRetryPause(headers.Find("Retry-After-Ms").value_or(""), "ms").value_or(Duration(0));
}

absl::Status WithRetryAfter(absl::Status error, Duration pause) {
  if (pause > Duration(0))
    error.SetPayload(kRetryAfterPayload, absl::Cord(absl::StrCat(pause.count())));
  return error;
}

Duration RetryAfter(const absl::Status& error) {
  const auto payload = error.GetPayload(kRetryAfterPayload);
  int64_t ns = 0;
  return Duration(payload && absl::SimpleAtoi(std::string(*payload), &ns) ? ns : 0);
}

Duration Backoff::After(const absl::Status& error) {
  const Duration full =
      std::min(longest_, kFirstRetryPause * (1 << std::min(failures_++, kRetryDoublingsMax)));
  const Duration jitter(random_.Below(static_cast<uint64_t>(full.count()) / 2 + 1));
  return std::max(full - jitter, RetryAfter(error));
}

}  // namespace lockstep::edge
