// Load: many puts at a steady rate, and how long they took.
#ifndef LOCKSTEP_CLI_ETCDCTL_LOAD_H_
#define LOCKSTEP_CLI_ETCDCTL_LOAD_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cli/client_command.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::cli {

struct LoadPlan final {
  std::string prefix;      // of the keys, which are random
  int64_t puts_max = 0;    // in all; 0: no limit
  int64_t per_second = 0;  // 0: as fast as they are answered
  Duration duration{0};    // 0: until puts_max
  int clients = 1;         // with a connection each
  size_t key_bytes = 0;    // behind the prefix
  size_t value_bytes = 0;
};

struct LoadReport final {
  int64_t answered = 0;
  std::map<std::string, int64_t> errors;  // how often each
  double seconds = 0;
  double slowest = 0;    // seconds, of one put
  double deviation = 0;  // the same, from their mean

  double per_second() const { return seconds > 0 ? static_cast<double>(answered) / seconds : 0; }
};

// Puts as planned, with the options and the loop of `client`, until that is done or the loop is
// interrupted. `progress` hears now and then how many puts were answered. Suspends.
LoadReport RunLoad(Fiber& fiber, Client& client, const LoadPlan& plan,
                   const std::function<void(int64_t)>& progress);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_ETCDCTL_LOAD_H_
