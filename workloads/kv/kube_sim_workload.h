// KubeSimWorkload: API servers of Kubernetes in a simulated cluster.
#ifndef LOCKSTEP_WORKLOADS_KV_KUBE_SIM_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_KV_KUBE_SIM_WORKLOAD_H_

#include <cstdint>
#include <optional>

#include "sim/cluster/workload.h"
#include "workloads/kv/kube_api_server.h"

namespace lockstep::kv {

// Each client is an API server with a cache of all objects, which is compared with the store now
// and then, and has to equal it in the end.
class KubeSimWorkload final : public sim::Workload {
 public:
  struct Options {
    // Until a cache is up to date when nothing fails any more.
    Duration settle_limit = Seconds(30);
  };

  explicit KubeSimWorkload(const Options& options) : options_(options) {}

  void Configure(replica::NodeOptions& options) override;
  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override;
  bool HasFailed() const override { return judge_.violation.has_value(); }
  std::optional<checkers::Violation> Check() override { return judge_.violation; }
  uint64_t invoked() const override { return judge_.calls; }
  uint64_t completed() const override { return judge_.answers; }

 private:
  Options options_;
  KubeJudge judge_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_KUBE_SIM_WORKLOAD_H_
