#include "framework/backups/typed_time.h"

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"

namespace lockstep::backups {
namespace {

// In milliseconds: 100 for "14:03:07.4Z".
int SpanOfFraction(const std::string& time) {
  const size_t point = time.find('.');
  const size_t digits = time.find_first_not_of("0123456789", point + 1) - point - 1;
  return digits == 1 ? 100 : (digits == 2 ? 10 : 1);
}

}  // namespace

std::optional<TypedTime> ParseTypedTime(const std::string& text) {
  const std::string zoned = absl::StrReplaceAll(text, {{"UTC", "Z"}});
  for (const char* const separator : {"%ET", " "}) {
    for (const auto& [clock, span_ms] :
         {std::pair("%H:%M", 60'000), {"%H:%M:%S", 1000}, {"%H:%M:%E*S", SpanOfFraction(text)}}) {
      for (const bool has_zone : {true, false}) {
        const std::string format =
            absl::StrCat("%Y-%m-%d", separator, clock, has_zone ? " %Ez" : "");
        absl::Time time;
        if (absl::ParseTime(format, zoned, &time, nullptr) && time > absl::UnixEpoch() &&
            time < absl::FromUnixNanos(INT64_MAX))
          return TypedTime{{absl::ToUnixNanos(time)}, span_ms, has_zone};
      }
    }
  }
  return std::nullopt;
}

}  // namespace lockstep::backups
