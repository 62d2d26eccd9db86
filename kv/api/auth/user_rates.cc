#include "kv/api/auth/user_rates.h"

#include <algorithm>

#include "kv/api/mutants.h"

namespace lockstep::kv {

bool UserRates::Take(const std::string& user, MonoTime now) {
  if (even_.size() >= users_max_) {
    std::erase_if(even_, [&](const auto& known) { return known.second <= now; });
    users_max_ = std::max(users_max_, 2 * even_.size());
  }
  MonoTime& even = even_[user];
  const MonoTime next = std::max(even, now) + Seconds(1) / per_second_;
  if (next > now + Seconds(1)) {
    if (mutant::Enabled(mutant::kM363RefusedRequestCounts)) even = next;
    return false;
  }
  even = next;
  return true;
}

}  // namespace lockstep::kv
