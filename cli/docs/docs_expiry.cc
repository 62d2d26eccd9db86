#include "cli/docs/docs_expiry.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "docs-memory/bson/date_text.h"

namespace lockstep::cli {

void AddExpiryFlags(CLI::App& app, ExpiryFlags& flags) {
  CLI::Option* const after = app.add_option_function<std::string>(
      "--expire-after", [&flags](const std::string& text) { flags.after = text; },
      "The document expires after this long: 30d, 12h, 5m, 10s");
  app.add_option_function<std::string>(
         "--expire-at", [&flags](const std::string& text) { flags.at = text; },
         "The document expires at this time: 2040-01-31T12:00:00Z")
      ->excludes(after);
}

absl::StatusOr<int64_t> ExpiryMsOf(const ExpiryFlags& flags) {
  const int64_t now_ms = absl::ToUnixMillis(absl::Now());
  if (flags.after) {
    const int64_t ms = ParseDurationMs(*flags.after).value_or(0);
    if (ms > 0) return now_ms + ms;
    return absl::InvalidArgumentError(
        absl::StrCat("--expire-after: '", *flags.after,
                     "' is not a positive duration such as 30d, 12h, 5m, 10s or 200ms"));
  }
  if (!flags.at) return 0;
  const auto date = docs::ParseDate(*flags.at);
  if (!date.ok())
    return absl::InvalidArgumentError(absl::StrCat("--expire-at: ", date.status().message()));
  if (date->ms > now_ms) return date->ms;
  return absl::InvalidArgumentError(
      absl::StrCat("--expire-at: ", *flags.at, " has passed; `docs delete` removes documents now"));
}

std::optional<int64_t> ParseDurationMs(const std::string& text) {
  static constexpr std::pair<std::string_view, int64_t> kUnits[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  if (digits == 0 || digits > 9) return std::nullopt;
  for (const auto& [unit, ms] : kUnits) {
    if (text.substr(digits) == unit) return std::stoll(text.substr(0, digits)) * ms;
  }
  return std::nullopt;
}

}  // namespace lockstep::cli
