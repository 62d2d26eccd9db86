// Simulation: tests a service, or any other protocol, under seeded faults.
//
//   lockstep::Operation Generate(lockstep::Turn& turn) {
//     if (turn.Below(3) == 0) return kGet();
//     return kAdd(turn.id());
//   }
//   SIM_TEST(Counter, SurvivesFaults, 20, lockstep::Simulation(Counter(), Generate))
//
// Build the test with lockstep_sim_test. docs/simulate-your-service.md is the guide.
#ifndef LOCKSTEP_LOCKSTEP_SIM_TEST_H_
#define LOCKSTEP_LOCKSTEP_SIM_TEST_H_

#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/marks.h"
#include "lockstep/node_service.h"
#include "lockstep/scenario.h"            // IWYU pragma: export
#include "lockstep/simulation_options.h"  // IWYU pragma: export

// SIM_TEST expands to a GoogleTest.
#if __has_include(<gtest/gtest.h>)
#include <gtest/gtest.h>  // lint: allow(home) only tests use the macro
#endif

namespace lockstep {

// Describes the runs of one SIM_TEST. A run has three nodes and four clients, and lasts 15
// simulated seconds. The default model replays the log on a machine that never restarts, and checks
// answers, their real-time order, reads, and that no command takes effect twice.
class Simulation final {
 public:
  using Options = sim::RunOptions;
  using Generator = std::function<Operation(Turn&)>;

  // Without a service: only the hosts that Setup adds.
  Simulation();
  // In each turn a client sends what `generator` returns. Without one, Setup adds actions.
  // Without those either, clients call the methods of a typed service with generated requests.
  template <std::derived_from<NodeService> S>
  explicit Simulation(S service, Generator generator = {})
      : Simulation(std::make_shared<S>(std::move(service)), std::move(generator)) {}
  explicit Simulation(std::shared_ptr<const NodeService> service, Generator generator = {});

  // Nodes start as `old` and are replaced one by one, under load and faults.
  template <std::derived_from<NodeService> S>
  Simulation& UpgradeFrom(S old) {
    return UpgradeFrom(std::make_shared<S>(std::move(old)));
  }
  Simulation& UpgradeFrom(std::shared_ptr<const NodeService> old);

  // Each run begins with the tables, timers and outboxes of this backup, at its version and time. A
  // run holds the state in memory once for each node. Nothing leaves the simulation. `key_file` is
  // for an encrypted backup. If the file cannot be used, the test fails and says why.
  Simulation& StartFrom(std::string backup_file, std::string key_file = "");

  // Adds a function that is called at the start of each run.
  Simulation& Setup(std::function<void(Scenario&)> setup);
  // The test fails unless some run calls marks::Reach with this mark.
  Simulation& Expect(const marks::Mark& mark);
  // Changes faults, length, and the numbers of nodes and clients. Calls `change` at once.
  Simulation& Tune(const std::function<void(Options&)>& change);

  // For SIM_TEST and SIM_TEST_FINDS. The result does not refer to this object.
  operator sim::RunOptions() const;  // NOLINT(google-explicit-constructor)

 private:
  std::shared_ptr<const NodeService> service_;
  std::shared_ptr<const NodeService> old_service_;
  std::vector<std::function<void(Scenario&)>> setups_;
  Options options_;
  std::string backup_file_;
  std::string key_file_;
};

// Gives a test program the commands of `lockstep sim`, and returns the exit code. Returns nothing
// if the command line is for GoogleTest. The main of lockstep_sim_test calls it; a main of your own
// should call it first.
std::optional<int> RunSimulatorCommand(int argc, char** argv);

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SIM_TEST_H_
