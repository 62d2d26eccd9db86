// Fleet: whole nodes with the simplest state machine, which a trial starts, stops and looks into.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLEET_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLEET_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "framework/node/node.h"
#include "framework/node/threads/client_threads.h"
#include "framework/replica/replica.h"
#include "sim/failing_disk.h"
#include "sim/scenario/stage.h"
#include "workloads/components/trial.h"

namespace lockstep::components {

// A command appends its bytes to one text. Commands and queries return that text.
std::unique_ptr<machine::StateMachine> MakeTextMachine();
// The third member of a fleet applies it differently.
inline constexpr char kDivergingCommand[] = "diverge";

// Create it with Scenario::Make, like everything else that its nodes use, so that it outlives them.
// Members count from 0, and their ids and names ("n1") from 1. Methods with a Fiber suspend.
class Fleet final {
 public:
  Fleet(sim::Stage& stage, size_t size);

  size_t size() const { return members_.size(); }
  sim::SimNode& host(size_t member) { return *members_[member].host; }

  // Adds the members, their addresses, and the store and machine that it lacks, to `options`.
  void Start(size_t member, replica::NodeOptions options, uint32_t client_threads = 0);
  // Of the member's last start. The store does not use it.
  sim::FailingDisk& disk(size_t member) { return *members_[member].process->disk; }
  // Likewise. The call of a GroupClient that finds it at 0 fails.
  int64_t& good_group_calls(size_t member) { return members_[member].process->good_group_calls; }
  // Returns what RunNode has returned.
  absl::Status Stop(Fiber& fiber, size_t member);
  void PowerOff(Fiber& fiber);
  // Fails the run unless all running members soon agree on a leader and have applied its log.
  size_t AwaitLeader(Fiber& fiber);
  // The truth, or nothing while the member is not up.
  std::optional<replica::ReplicaStatus> Status(size_t member, GroupId group = GroupId(1));
  // Runs `task` in a fiber of the member, which must be up.
  void RunOn(Fiber& fiber, size_t member,
             const std::function<void(Fiber&, replica::GroupClient&)>& task);
  // Proposes the command, or queries if it is empty.
  absl::StatusOr<std::string> Ask(Fiber& fiber, size_t member, const std::string& command = "",
                                  GroupId group = GroupId(1));
  // Flushes the member's store, and compacts its whole log.
  absl::Status Purge(Fiber& fiber, size_t member);

 private:
  struct Process final {
    replica::NodeOptions options;
    replica::NodeShared shared{1};
    std::optional<replica::ClientThreads> threads;
    std::optional<sim::FailingDisk> disk;
    int64_t good_group_calls = sim::FailingDisk::kNever;
    fiber::Event stop;
    absl::Status exit;
  };
  struct Member final {
    sim::SimNode* host;
    std::unique_ptr<Process> process{};
  };

  sim::Stage& stage_;
  std::vector<Member> members_;
};

// By path, with their bytes.
std::map<std::string, std::string> FilesIn(const sim::SimDiskCore& disk,
                                           const std::string& directory = "");

// With the default timeouts, but fewer ticks.
replica::NodeOptions QuietOptions();

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLEET_H_
