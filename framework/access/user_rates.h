// UserRates: so many requests per second for each user, and as many at once after a pause.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_USER_RATES_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_USER_RATES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "framework/base/time.h"

namespace lockstep::access {

class UserRates final {
 public:
  // 0: no limit.
  explicit UserRates(int64_t per_second = 0) : per_second_(per_second) {}

  bool is_on() const { return per_second_ > 0; }
  // Whether the user may make one more request now; counts it if so. REQUIRES: is_on().
  bool Take(const std::string& user, MonoTime now) { return Take(user, now, per_second_); }
  // The same for a user with a positive rate of its own.
  bool Take(const std::string& user, MonoTime now, int64_t per_second);
  // What Take would return.
  bool Allows(const std::string& user, MonoTime now) const;

 private:
  int64_t per_second_;
  size_t users_max_ = 1000;  // then those who have paused are forgotten
  // When all requests so far would have been made, had they come evenly. Without those who have
  // made none for a while.
  std::map<std::string, MonoTime> even_;
};

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_USER_RATES_H_
