#include "framework/health/zones.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace lockstep::health {

absl::Status CheckZone(absl::string_view zone) {
  constexpr size_t kZoneBytesMax = 63;
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  };
  if (zone.size() <= kZoneBytesMax && std::ranges::all_of(zone, is_allowed))
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a zone has up to ", kZoneBytesMax,
                                                 " letters, digits, dots, dashes and underscores"));
}

}  // namespace lockstep::health
