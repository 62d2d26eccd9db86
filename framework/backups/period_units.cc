#include "framework/backups/period_units.h"

#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"

namespace lockstep::backups {
namespace {

std::string PeriodInHours(const std::string& text) {
  absl::Duration total;
  std::string rest = text;
  for (const auto& [unit, hours] : {std::pair('w', 7 * 24), std::pair('d', 24)}) {
    const size_t end = rest.find_first_not_of("0123456789.");
    absl::Duration count;
    if (end == std::string::npos || rest[end] != unit) continue;
    if (!absl::ParseDuration(rest.substr(0, end) + "h", &count)) return text;
    total += count * hours;
    rest.erase(0, end + 1);
  }
  absl::Duration smaller;
  if (rest == text || rest.find_first_of("+-") != std::string::npos ||
      (!rest.empty() && !absl::ParseDuration(rest, &smaller))) {
    return text;
  }
  return absl::FormatDuration(total + smaller);
}

}  // namespace

std::string WithPeriodsInHours(const std::string& settings) {
  std::vector<std::string> parts = absl::StrSplit(settings, ':');
  for (std::string& part : parts) {
    if (!part.starts_with("every=") && !part.starts_with("offset=")) continue;
    const size_t value = part.find('=') + 1;
    part = part.substr(0, value) + PeriodInHours(part.substr(value));
  }
  return absl::StrJoin(parts, ":");
}

}  // namespace lockstep::backups
