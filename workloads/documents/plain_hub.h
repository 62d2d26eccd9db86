// A simulated hub without clients, faults or oracles of its own. sync_universe.h has those.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_PLAIN_HUB_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_PLAIN_HUB_H_

#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/token.h"
#include "sim/cluster/cluster.h"
#include "workloads/documents/hub_operator.h"

namespace lockstep::docs {

class PlainHub final : public sim::Workload {
 public:
  PlainHub() = default;
  explicit PlainHub(uint32_t machine_version) : machine_version_(machine_version) {}

  uint64_t invoked() const override { return 0; }
  uint64_t completed() const override { return 0; }
  std::optional<checkers::Violation> Check() override { return std::nullopt; }
  void RunClient(Fiber&, runtime::Environment&, const sim::ClientPlan&) override {}
  void Configure(replica::NodeOptions& options) override {
    HubServiceOptions service;
    service.admin_token_hash = TokenHash(HubOperator::kToken);
    ConfigureHub(options, service);
    if (machine_version_ != 0) options.initial_machine_version = machine_version_;
  }
  static sim::ClusterShape WithoutClients() {
    sim::ClusterShape shape;
    shape.clients = 0;
    return shape;
  }

 private:
  uint32_t machine_version_ = 0;  // 0: as in production, raised once the members have agreed
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_PLAIN_HUB_H_
