// UserRates: so many requests per second for each user, and as many at once after a pause.
#ifndef LOCKSTEP_KV_API_AUTH_USER_RATES_H_
#define LOCKSTEP_KV_API_AUTH_USER_RATES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "framework/base/time.h"

namespace lockstep::kv {

class UserRates final {
 public:
  // 0: no limit.
  explicit UserRates(int64_t per_second) : per_second_(per_second) {}

  bool is_on() const { return per_second_ > 0; }
  // Whether the user may make one more request now; counts it if so. REQUIRES: is_on().
  bool Take(const std::string& user, MonoTime now);

 private:
  int64_t per_second_;
  size_t users_max_ = 1000;  // then those who have paused are forgotten
  // When all requests so far would have been made, had they come evenly. Without those who have
  // made none for a while.
  std::map<std::string, MonoTime> even_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_AUTH_USER_RATES_H_
