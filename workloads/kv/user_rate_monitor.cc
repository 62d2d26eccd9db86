#include "workloads/kv/user_rate_monitor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace lockstep::kv {
namespace {

// A second by any clock.
constexpr int64_t kSurelyASecondNs = 2'000'000'000;
// What a cut link has held may arrive so much later.
constexpr int64_t kRateLateNs = 20'000'000'000;

}  // namespace

std::optional<checkers::Violation> UserRateMonitor::OnRefused(size_t node, const std::string& user,
                                                              int64_t called_ns) {
  Place& place = places_[{node, user}];
  --place.calls;
  if (place.calls > 0 || called_ns < place.admitted_ns + kSurelyASecondNs) return std::nullopt;
  return checkers::Violation{
      "user rate",
      absl::StrCat("a request of ", user,
                   " was refused as one too many, and none had been admitted for a second"),
      absl::StrCat("node ", node + 1)};
}

void UserRateMonitor::OnReturned(size_t node, const std::string& user, int64_t now_ns,
                                 bool is_answered) {
  Place& place = places_[{node, user}];
  --place.calls;
  place.admitted_ns = std::max(place.admitted_ns, is_answered ? now_ns : now_ns + kRateLateNs);
}

}  // namespace lockstep::kv
