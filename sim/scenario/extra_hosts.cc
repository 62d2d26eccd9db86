#include "sim/scenario/extra_hosts.h"

#include <algorithm>

namespace lockstep::sim {
namespace {

// Above the nodes and below the clients.
constexpr uint64_t kFirstHostId = 51;
constexpr uint64_t kFaultsPerHost = 4;

}  // namespace

ExtraHosts::ExtraHosts(World& world, Cluster& cluster, const Script& script)
    : world_(world), cluster_(cluster), script_(script) {
  for (size_t i = 0; i < script.parts().hosts.size(); ++i) {
    hosts_.emplace_back(world, cluster.network(),
                        SimNode::Options{NodeId(kFirstHostId + i), script.parts().hosts[i].name});
    hosts_[i].set_on_exit(
        [this, i] { world_.After(Script::kRestartPause, Origin(i), [this, i] { Boot(i); }); });
    Boot(i);
  }
  PlanFaults();
}

void ExtraHosts::Boot(size_t host) {
  if (hosts_[host].state() != SimNode::State::kOff) return;
  hosts_[host].Boot(script_.parts().hosts[host].program);
}

void ExtraHosts::PlanFaults() {
  ++plan_;
  const uint64_t interval_ns =
      std::max(world_.rates().kill_every_ns, world_.rates().partition_every_ns);
  // The faults are independent, so that shrinking can remove any of them.
  const Duration mean = Nanoseconds(static_cast<int64_t>(interval_ns * kFaultsPerHost));
  for (size_t host = 0; host < hosts_.size(); ++host) {
    for (uint64_t fault = 0; fault < kFaultsPerHost; ++fault) {
      const uint64_t key = KeyOf(host, fault);
      const VirtualTime when = world_.draws().Moment("nemesis.host", key, world_.now(), mean);
      if (when <= world_.now()) continue;
      world_.At(when, Origin(host), [this, host, key, plan = plan_] {
        if (plan == plan_ && !script_.is_healed()) Strike(host, key);
      });
    }
  }
}

void ExtraHosts::Strike(size_t host, uint64_t key) {
  SimNode& node = hosts_[host];
  Draws& draws = world_.draws();
  const Duration lasts = Milliseconds(1) + draws.Exponential("nemesis.host_lasts", key, Seconds(1));
  switch (static_cast<Fault>(
      draws.Range("host.fault", key, 0, static_cast<uint64_t>(Fault::kCutOff), 0))) {
    case Fault::kKill:
      node.Kill();
      break;
    case Fault::kPowerLoss:
      node.PowerLoss();
      break;
    case Fault::kPause:
      node.Pause(lasts);
      break;
    case Fault::kCutOff:
      for (const auto& other : cluster_.nodes()) {
        cluster_.network().CutBoth(node.host(), other->host());
      }
      break;
  }
  UndoAfter(lasts, host);
}

void ExtraHosts::UndoAfter(Duration delay, size_t host) {
  world_.After(delay, Origin(host), [this, host] {
    if (script_.is_healed()) return;
    for (const auto& other : cluster_.nodes()) {
      cluster_.network().Restore(hosts_[host].host(), other->host());
      cluster_.network().Restore(other->host(), hosts_[host].host());
    }
    Boot(host);
  });
}

void ExtraHosts::Heal() {
  for (size_t host = 0; host < hosts_.size(); ++host) {
    hosts_[host].Resume();
    Boot(host);
  }
}

}  // namespace lockstep::sim
