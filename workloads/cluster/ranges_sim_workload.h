// RangesSimWorkload: transactions over 3 to 6 partitions, which are made while the cluster runs.
//
// Oracles: the votes (vote_monitor.h), the stamp certificate, list-append without stamps, and the
// sum of a bank. In the end all keys must be readable, and no lock and no unfinished vote is left.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/system_node.h"
#include "kv/partitions/client/client.h"
#include "sim/backups/backup_bucket.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/ranges_history.h"

namespace lockstep::system {

class RangesSimWorkload final : public sim::Workload {
 public:
  // The seed decides the partitions, and how short lifetime and history are.
  explicit RangesSimWorkload(sim::World& world);
  // The partitions also split, merge and move. `least_factor`: see LayoutOperator.
  void EnableScaling(int64_t least_factor);

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  bool HostsGroups() const override { return true; }
  bool PlacesGroups() const override { return least_factor_.value_or(0) > 0; }
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view result) override;
  bool HasFailed() const override { return history_.HasFailed(); }
  std::optional<checkers::Violation> Check() override;
  absl::Status CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                              const runtime::Address& endpoint) override;
  uint64_t invoked() const override { return history_.invoked; }
  uint64_t completed() const override { return history_.completed; }

  // For a workload that contains this one.
  using Connect =
      std::function<ranges::Endpoints(runtime::Environment&, const std::vector<runtime::Address>&)>;
  void set_connect(const Connect& connect) { connect_ = connect; }
  const SystemOptions& options() const { return options_; }
  RangesHistory& history() { return history_; }

 private:
  using Contents = std::vector<checkers::StampedRow>;

  // Returns when some node has neither locks nor unfinished votes.
  void AwaitRest(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan);

  void RestoreIncrementalBackup(Fiber& fiber, const ranges::Endpoints& nodes,
                                runtime::Random& random);
  // False: the run has ended first.
  bool CreatePartitions(Fiber& fiber, runtime::Environment& environment,
                        const sim::ClientPlan& plan);
  ranges::Endpoints EndpointsOf(runtime::Environment& environment,
                                const std::vector<runtime::Address>& addresses) const;

  Connect connect_;  // null: without credentials
  SystemOptions options_;
  std::optional<int64_t> least_factor_;
  std::vector<std::string> bounds_;
  RangesHistory history_;
  sim::BackupBucket incremental_backup_;
  std::optional<Contents> last_contents_;
  uint32_t clients_at_work_ = 0;
  ranges::Stamp lost_stamp_ = 0;  // just after the backup of the recovery drill
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RANGES_SIM_WORKLOAD_H_
