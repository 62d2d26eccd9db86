#include "workloads/operations/pod.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/health_module.h"
#include "framework/node/peers/peer_schemes.h"
#include "framework/recovery/offline_backup.h"
#include "kv/cluster/system_node.h"
#include "server/bootstrap/auto_bootstrap.h"
#include "server/bootstrap/force_check.h"
#include "sim/cluster/simulated_store.h"

namespace lockstep::operations {
namespace {

absl::Status Bootstrap(Fiber& fiber, runtime::Environment& environment,
                       replica::NodeConfig& config) {
  const auto connect = [&](Fiber& own) -> absl::StatusOr<std::unique_ptr<client::Connection>> {
    auto connection = std::make_unique<client::Connection>(SettingsForPods(kInitialPods));
    RETURN_IF_ERROR(connection->Prepare(
        own, {environment.scheduler, environment.network, environment.clock, environment.trace}));
    return connection;
  };
  fiber::Event never;
  replica::PeerNetwork peers(environment.network, environment.network,
                             replica::PeerNetwork::NoCertificates());
  return server::Bootstrap(fiber, {peers, environment.random, environment.trace, never, connect},
                           config);
}

// The pod has --force-new-cluster by mistake. After the refusal, the operator removes the flag.
absl::Status CheckForceIsRefused(Fiber& fiber, runtime::Environment& environment,
                                 const replica::NodeOptions& node) {
  ASSIGN_OR_RETURN(const auto stopped, replica::StoppedMember::Open(fiber, environment, node));
  const replica::BackupManifest& data = stopped->manifest();
  const absl::StatusOr<bool> may_force = server::MayForceNewCluster(
      fiber, environment.network, node, {.cluster = {data.cluster, data.members}, .id = data.node});
  if (!may_force.value_or(false)) return absl::OkStatus();
  return absl::DataLossError("--force-new-cluster would remove a running majority");
}

}  // namespace

std::string PodName(size_t pod) { return absl::StrCat("n", pod + 1); }
std::string ClientAddress(size_t pod) { return PodName(pod) + ":2379"; }

client::Settings SettingsForPods(size_t count) {
  client::Settings settings;
  for (size_t pod = 0; pod < count; ++pod)
    settings.targets.push_back({PodName(pod), ClientAddress(pod)});
  return settings;
}

absl::Status RunPod(Fiber& fiber, runtime::Environment& environment, sim::SimNode& host,
                    const PodFlags& flags) {
  replica::NodeSettings settings;
  settings.name = host.name();
  settings.initial_advertise_peer_urls = absl::StrCat("http://", host.name(), ":2380");
  settings.advertise_client_urls = absl::StrCat("http://", host.name(), ":2379");
  settings.initial_cluster = "n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380";
  settings.initial_cluster_state = "existing";
  ASSIGN_OR_RETURN(replica::NodeConfig config, server::ParseAutoConfig(settings));
  replica::NodeOptions& node = config.node;
  node.peer_listen = node.peer_advertise;
  node.client_listen = {host.name() + ":2379"};
  for (const auto& [id, peers] : node.members) node.bootstrap_peers.push_back(peers.front());
  node.log.segment_bytes = 256 << 10;
  node.disk_reserve_bytes = flags.disk_reserve_bytes;
  node.zone = flags.zone;
  node.open_store = sim::OpenSimulatedRocks(host);
  node.store_name = "db";
  const kv::KvNodeOptions defaults;
  node.backup.service = "kv";

  const auto identity =
      replica::ReadIdentity(fiber, environment.disk, replica::ShardPath(ShardId(0)));
  if (absl::IsNotFound(identity.status())) {
    RETURN_IF_ERROR(Bootstrap(fiber, environment, config));
  } else {
    RETURN_IF_ERROR(identity.status());
    replica::AdoptIdentity(*identity, config);
  }
  system::Configure(node, kv::Prepare(node, kv::KvSettings(), config));
  diagnostics::AddHealthModel(node, {});
  runtime::Environment member = environment;
  member.node = config.self;
  if (flags.is_forced)
    RETURN_IF_ERROR(CheckForceIsRefused(fiber, member, replica::ToNodeOptions(config)));
  replica::NodeShared shared(1);
  fiber::Event never;
  return replica::RunNode(fiber, member, replica::ToNodeOptions(config), shared, never);
}

}  // namespace lockstep::operations
