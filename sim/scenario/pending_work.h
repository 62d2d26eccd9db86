// PendingWork: has a run of a typed service wait for its messages and timers.
//
// A timer that is far away would never fire in a run of seconds. So while no timer is near, the run
// skips ahead: the timers' clock and Transaction::time jump, and the nodes' own clocks do not.
#ifndef LOCKSTEP_SIM_SCENARIO_PENDING_WORK_H_
#define LOCKSTEP_SIM_SCENARIO_PENDING_WORK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lockstep/simulation_options.h"
#include "sim/scenario/service_model.h"

namespace lockstep::sim {

inline constexpr marks::Mark kMarkTimeSkipped{"simulation.time_skipped"};

// Reads the model's state. Nothing here suspends.
class PendingWork final {
 public:
  // Borrows the model, which has handlers. The run has just begun.
  PendingWork(ServiceModel& model, World& world, const RunOptions& options);

  // Call it often. It may skip while the clients run.
  void Look();
  // Call it once the clients have stopped. Returns what has yet to happen.
  std::optional<checkers::Violation> Pending();

 private:
  struct Timers final {
    std::optional<Duration> latest_near;
    std::optional<Duration> earliest_far;
    std::optional<Duration> latest_far;
    bool has_retries = false;  // of outbox messages
  };
  // What a group had queued at some instant.
  struct Queued final {
    uint64_t last_message = 0;
    std::vector<uint64_t> letters;  // by destination
  };

  template <typename Read>
  void ReadGroup(uint32_t slot, const Read& read);
  Timers ReadTimers();
  void NoteQueued();
  std::optional<std::string> Undelivered(uint32_t slot);
  bool IsSkipping();
  bool IsMigrating();
  void Skip(Duration time);

  ServiceModel& model_;
  World& world_;
  const Duration horizon_;
  const VirtualTime start_;
  // Waiting for timers must leave the cluster most of its time to recover.
  const VirtualTime last_wait_;
  VirtualTime next_look_;
  VirtualTime waits_until_;
  std::vector<Queued> queued_;  // by slot; empty: not noted since the last skip
  int final_skips_ = 0;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_PENDING_WORK_H_
