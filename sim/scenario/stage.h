// Stage: for scenarios that direct their own hosts, faults and phases instead of leaving them to
// the Nemesis. RunSeed runs them, so they replay, shrink and have a timeline like any other.
#ifndef LOCKSTEP_SIM_SCENARIO_STAGE_H_
#define LOCKSTEP_SIM_SCENARIO_STAGE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "sim/cluster/cluster.h"
#include "sim/cluster/run.h"
#include "sim/scenario/script.h"

namespace lockstep::sim {

// Ends its hosts before the state from Scenario::Make is destroyed. Nothing here suspends.
class Stage final {
 public:
  using Program = std::function<absl::Status(Fiber&, runtime::Environment&)>;
  static constexpr Duration kStep = Milliseconds(50);

  Stage(World& world, Script& script, std::string oracle);
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;
  ~Stage();

  World& world() { return world_; }
  Scenario& scenario() { return script_; }
  uint64_t seed() const { return world_.seed(); }
  SimNetwork& network() { return cluster_ ? cluster_->network() : network_; }

  // A cluster without clients, with its own Nemesis and oracles. The caller starts it.
  // REQUIRES: there is no cluster or host yet.
  Cluster& AddCluster(ClusterShape shape, std::function<void(replica::NodeOptions&)> configure);
  SimNode& AddHost(const SimNode::Options& options);
  // Starts a process, whose result goes to Judge.
  void Boot(SimNode& host, Program program);
  // Starts the last program again after that time, if the host is off then.
  void BootLater(SimNode& host, Duration down);
  void After(const SimNode& host, Duration delay, std::function<void()> run);

  // The next four put a decision of the caller on the tape, from which a replay takes it.
  // Strikes after the delay unless the run has healed. `strike` may plan the next fault of its
  // stream: such a chain goes on where shrinking has removed a link.
  void PlanFault(Stream stream, const SimNode& host, Duration delay, std::function<void()> strike);
  // Whether a fault happens now, or a part of the one that strikes. Shrinks to false.
  bool Happens(Stream stream, bool drawn = true);
  // A detail of the fault that strikes, in [0, bound). Shrinks to 0.
  uint64_t Choose(Stream stream, base::SequentialRandom& random, uint64_t bound);
  // Whether the client takes its next turn. Shrinks to false.
  bool TakesTurn(uint64_t client);
  uint64_t turns() const { return turns_; }

  // Runs the world in steps until `done`, the limit or a failure. True if done.
  bool RunUntil(VirtualTime limit, absl::FunctionRef<bool()> done, Duration step = kStep);
  void RunFor(Duration duration);
  // Fails the run with `complaint` unless it is done in that time.
  void Await(Duration most, const std::string& complaint, absl::FunctionRef<bool()> done,
             Duration step = kStep);
  void set_after_step(std::function<void()> look) { after_step_ = std::move(look); }
  // Ends planned faults, the cluster's faults, and power losses inside disk operations.
  void Heal();
  bool is_healed() const { return script_.is_healed(); }

  // The first failure is the verdict; "" is none. See Scenario::Fail for its form.
  void Fail(const std::string& verdict, const std::string& where = "run");
  // Fails the run on an error, unless the host's process is dead.
  void Judge(SimNode& host, const absl::Status& status);
  bool has_failed() const { return script_.violation().has_value(); }
  // As marks::Reach, but also between events.
  void Count(const marks::Mark& mark, uint64_t times = 1);

 private:
  World& world_;
  Script& script_;
  const std::string oracle_;
  SimNetwork network_;  // unless there is a cluster
  std::optional<Cluster> cluster_;
  std::deque<SimNode> hosts_;
  std::map<NodeId, Program> programs_;
  std::map<uint64_t, uint64_t> planned_;  // faults, by stream and host
  std::function<void()> after_step_;
  uint64_t striking_ = 0;  // the key of the fault that strikes now
  uint64_t turns_ = 0;
};

// Runs that last until `direct` returns. Failures of the stage name `oracle`.
RunOptions Directed(std::string oracle, const FaultProfile& profile,
                    std::function<void(Stage&)> direct);

// The same with Director(stage, arguments...).Run(). The director outlives the hosts.
template <typename Director, typename... Arguments>
RunOptions DirectedBy(std::string oracle, const FaultProfile& profile, Arguments... arguments) {
  return Directed(std::move(oracle), profile, [arguments...](Stage& stage) {
    stage.scenario().Make<Director>(stage, arguments...).Run();
  });
}

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_STAGE_H_
