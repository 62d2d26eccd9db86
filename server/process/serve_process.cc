#include "server/process/serve_process.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/connection_capacity.h"
#include "net/signals.h"
#include "server/config/serve_plan.h"
#include "server/process/loop_watch.h"
#include "server/process/service_manager.h"

namespace lockstep::server {
namespace {

class ProcessOwner final : public NodeOwner {
 public:
  void Adjust(replica::NodeOptions& options) override { ReportReadiness(options); }
  void Attach(net::Loop& loop, std::function<void()> stop) override {
    signals_.Deliver(loop, [stop = std::move(stop)](int) { stop(); });
  }

 private:
  net::Signals signals_{SIGINT, SIGTERM};
};

void SettleConnectionLimit(ServePlan& plan) {
  const size_t capacity = net::RaiseConnectionCapacity(plan.config.shards);
  size_t& limit = plan.config.node.client_connections_max;
  if (limit > capacity) {
    plan.ignored.push_back(absl::StrCat("--max-client-connections ", limit,
                                        " (ulimit and vm.max_map_count allow ", capacity, ")"));
  }
  limit = std::min<size_t>(limit == 0 ? plan.memory.connections() : limit, capacity);
}

}  // namespace

int ServeProcess(absl::StatusOr<ServePlan> plan, const NodeService& service,
                 const std::function<void(const std::string&)>& report) {
  if (!plan.ok()) {
    report(std::string(plan.status().message()));
    // A service manager must try again after a failed DNS lookup.
    return absl::IsUnavailable(plan.status()) ? kExitNodeFailed : kExitBadFlags;
  }
  if (plan->only_checks) {
    PrintOpenPorts(plan->open_ports);
    std::printf("%s", Describe(*plan).c_str());
    return 0;
  }
  SettleConnectionLimit(*plan);
  LoopWatch::TakeSignal();
  ProcessOwner owner;
  const absl::Status served = RunMember(*std::move(plan), service, owner);
  if (served.ok()) return 0;
  report(std::string(served.message()));
  return kExitNodeFailed;
}

}  // namespace lockstep::server
