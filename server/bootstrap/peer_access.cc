#include "server/bootstrap/peer_access.h"

#include <memory>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/node/peers/peer_schemes.h"
#include "framework/node/wildcard_network.h"
#include "server/tls_files.h"

namespace lockstep::server {
namespace {

absl::Status OpenTls(Fiber& fiber, const edge::TlsDevices& devices,
                     const replica::NodeConfig& config, std::unique_ptr<edge::TlsNetwork>& tls) {
  const auto& port = config.peer_dial_tls ? config.peer_dial_tls : config.peer_tls;
  if (!port) return replica::PeerNetwork::NoCertificates();
  edge::TlsOptions options;
  options.policy = port->policy;
  options.load = [port = *port](Fiber&) { return ReadCredentialsBlocking(port); };
  ASSIGN_OR_RETURN(tls, edge::TlsNetwork::Open(fiber, devices, std::move(options)));
  return absl::OkStatus();
}

}  // namespace

absl::Status RunWithPeers(CommandLoop& loop, const replica::NodeConfig& config,
                          const PeerWork& work) {
  const edge::TlsDevices devices = loop.devices();
  replica::WildcardNetwork plain(devices.network, config.node);
  std::unique_ptr<edge::TlsNetwork> tls;
  absl::Status status;
  loop.Run("join", [&](Fiber& fiber) {
    status = OpenTls(fiber, {devices.scheduler, plain, devices.clock, devices.trace}, config, tls);
    if (!status.ok() && config.peer_tls) return;
    using Dialer = absl::StatusOr<runtime::Network*>;
    replica::PeerNetwork peers(config.peer_tls ? static_cast<runtime::Network&>(*tls) : plain,
                               plain, status.ok() ? Dialer(tls.get()) : Dialer(status));
    status = work(fiber, peers);
  });
  return status;
}

}  // namespace lockstep::server
