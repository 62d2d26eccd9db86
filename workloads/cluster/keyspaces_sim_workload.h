// KeyspacesSimWorkload: etcd clients of two keyspaces, of which one is made while the cluster runs.
//
// Both use the same keys, and each history must be right by itself.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_KEYSPACES_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_KEYSPACES_SIM_WORKLOAD_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "sim/cluster/workload.h"
#include "workloads/kv/kv_sim_workload.h"

namespace lockstep::system {

class KeyspacesSimWorkload final : public sim::Workload {
 public:
  explicit KeyspacesSimWorkload(sim::World& world) : main_(world, {}), second_(world, {}) {}

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  void OnApplied(std::string_view command, std::string_view result) override {
    main_.OnApplied(command, result);
  }
  bool HostsGroups() const override { return true; }
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view result) override;
  bool HasFailed() const override { return main_.HasFailed() || second_.HasFailed(); }
  std::optional<checkers::Violation> Check() override;
  absl::Status CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                              const runtime::Address& endpoint) override;
  uint64_t invoked() const override { return main_.invoked() + second_.invoked(); }
  uint64_t completed() const override { return main_.completed() + second_.completed(); }

 private:
  // A restore skips revisions only if the old cluster had agreed on the protocol for it.
  bool has_revision_gap_ = true;
  kv::KvSimWorkload main_;
  kv::KvSimWorkload second_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_KEYSPACES_SIM_WORKLOAD_H_
