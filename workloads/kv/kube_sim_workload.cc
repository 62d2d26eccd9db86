#include "workloads/kv/kube_sim_workload.h"

#include <utility>

#include "framework/wire/frames.h"
#include "kv/kv_node.h"

namespace lockstep::kv {
namespace {

constexpr uint64_t kTurnsToCompact = 20;  // of every client

}  // namespace

void KubeSimWorkload::Configure(replica::NodeOptions& options) {
  KvNodeOptions kv;
  kv.cluster = options.cluster;
  kv.service.watch_notice_interval = Milliseconds(500);
  // Only the answering replica builds a response that has keys.
  kv.responses.result_bytes_max = kKeyObjectBytes;
  kv::Configure(options, std::move(kv));
  // Programs that do not know leases cannot be members of a cluster that has some.
  options.protocol_version_max = wire::kProtocolVersion;
  options.is_new_cluster = true;
}

void KubeSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                const sim::ClientPlan& plan) {
  KubeOptions options;
  options.endpoints = plan.endpoints;
  options.is_fresh = plan.clocks.leases_hold;
  KubeApiServer server(environment.scheduler, environment.network, judge_, options, plan.index);
  const auto most = static_cast<uint64_t>(plan.think_time.count()) * 2;
  Duration think(0);
  while (plan.turns->Await(fiber, think)) {
    base::SequentialRandom random = plan.turns->Random();
    if (plan.turns->number() % kTurnsToCompact == kTurnsToCompact - 1) {
      server.Compact(fiber);
    } else {
      server.Act(fiber, random);
    }
    think = Nanoseconds(static_cast<int64_t>(random.Below(most + 1)));
  }
  static_cast<void>(server.Settle(fiber, fiber.now() + options_.settle_limit));
}

}  // namespace lockstep::kv
