// NotifyCheck: finds a command that ends a call's wait without notifying its event.
#ifndef LOCKSTEP_SIM_SCENARIO_NOTIFY_CHECK_H_
#define LOCKSTEP_SIM_SCENARIO_NOTIFY_CHECK_H_

#include <deque>
#include <string>
#include <string_view>

#include "framework/calls/call_format.h"
#include "sim/scenario/replayed_machine.h"

namespace lockstep::sim {

// For a typed service. It repeats the latest calls that have waited in every new state.
class NotifyCheck final {
 public:
  // These do nothing unless the result waits.
  void OnQuery(const std::string& request, std::string_view result) {
    Add(request, request, result);
  }
  void OnCommand(std::string_view command, std::string_view result, WallTime time);
  // Returns the verdict.
  absl::Status Check(ReplayedMachine& machine);
  // Another version may wait for other things.
  void Forget() { waiters_.clear(); }

 private:
  struct Waiter final {
    std::string query;
    std::string method;
    service::Wait wait;
  };

  void Add(const std::string& query, std::string_view request, std::string_view result);

  std::deque<Waiter> waiters_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_NOTIFY_CHECK_H_
