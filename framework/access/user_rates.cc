#include "framework/access/user_rates.h"

#include <algorithm>

#include "framework/access/mutants.h"

namespace lockstep::access {

bool UserRates::Allows(const std::string& user, MonoTime now) const {
  const auto even = even_.find(user);
  return even == even_.end() || even->second + Seconds(1) / per_second_ <= now + Seconds(1);
}

bool UserRates::Take(const std::string& user, MonoTime now, int64_t per_second) {
  if (even_.size() >= users_max_) {
    std::erase_if(even_, [&](const auto& known) { return known.second <= now; });
    users_max_ = std::max(users_max_, 2 * even_.size());
  }
  MonoTime& even = even_[user];
  const MonoTime next = std::max(even, now) + Seconds(1) / per_second;
  if (next > now + Seconds(1)) {
    if (mutant::Enabled(mutant::kM363RefusedRequestCounts)) even = next;
    return false;
  }
  even = next;
  return true;
}

}  // namespace lockstep::access
