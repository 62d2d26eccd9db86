// A simulated node of the key-value store with --initial-cluster-state auto.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_POD_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_POD_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/connection.h"
#include "sim/sim_node.h"

namespace lockstep::operations {

// So many are in --initial-cluster. Further ones join.
inline constexpr size_t kInitialPods = 3;

// Pods count from 0, and their names from "n1".
std::string PodName(size_t pod);
std::string ClientAddress(size_t pod);
// For a connection to the first `count` pods.
client::Settings SettingsForPods(size_t count);

struct PodFlags final {
  bool is_forced = false;  // --force-new-cluster, by mistake
  std::string zone{};
  uint64_t disk_reserve_bytes = 0;
};

// What `lockstep serve` does with the flags of the Kubernetes manifest.
absl::Status RunPod(Fiber& fiber, runtime::Environment& environment, sim::SimNode& host,
                    const PodFlags& flags);

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_POD_H_
