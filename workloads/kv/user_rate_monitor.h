// UserRateMonitor: nobody is refused for a rate that they do not have.
#ifndef LOCKSTEP_WORKLOADS_KV_USER_RATE_MONITOR_H_
#define LOCKSTEP_WORKLOADS_KV_USER_RATE_MONITOR_H_

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "checkers/violation.h"

namespace lockstep::kv {

// Who was admitted to nothing for a second may ask at least once, whatever the limit is. All times
// are of the universe. A value; nothing here suspends.
class UserRateMonitor final {
 public:
  // A node is asked on a user's behalf.
  void OnCall(size_t node, const std::string& user) { ++places_[{node, user}].calls; }
  // It has refused that, because the user asks too often.
  std::optional<checkers::Violation> OnRefused(size_t node, const std::string& user,
                                               int64_t called_ns);
  // It has admitted it. Without an answer: it may still do so, for a while.
  void OnReturned(size_t node, const std::string& user, int64_t now_ns, bool is_answered);

 private:
  struct Place final {
    uint64_t calls = 0;                                             // on their way
    int64_t admitted_ns = std::numeric_limits<int64_t>::min() / 2;  // the last, at the latest
  };
  std::map<std::pair<size_t, std::string>, Place> places_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_USER_RATE_MONITOR_H_
