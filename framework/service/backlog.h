// Backlog: the work of one group that is waiting or stuck, for health and metrics.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_BACKLOG_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_BACKLOG_H_

#include <cstdint>
#include <string>
#include <vector>

#include "framework/service/rows.h"

namespace lockstep::service {

// Counts only the first 10,000 rows, or 16 MiB, of each state, so reading it takes milliseconds.
struct Backlog final {
  // A message that has failed so often has failed for at least three seconds.
  static constexpr uint64_t kStuckFailures = 6;

  // Of an outbox, an inbox or a timer.
  struct Work final {
    std::string name{};
    uint64_t pending = 0;  // includes `stuck`
    uint64_t stuck = 0;
    uint64_t dead = 0;
    std::string error{};  // of one that is stuck or dead
  };
  struct Progress final {
    std::string what{};
    uint64_t rows = 0;
    std::string error{};
  };

  static Backlog Read(const Rows& own);
  void Add(const Backlog& other);

  std::vector<Work> messages{};
  std::vector<Work> timers{};  // only the failing ones
  std::vector<Progress> backfills{};
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_BACKLOG_H_
