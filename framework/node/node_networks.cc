#include "framework/node/node_networks.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

// Nothing if the port has no TLS.
absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenTls(Fiber& fiber,
                                                          runtime::Environment& environment,
                                                          runtime::Network& below,
                                                          const std::optional<NodeTls>& tls,
                                                          absl::string_view port) {
  if (!tls) return std::unique_ptr<edge::TlsNetwork>();
  edge::TlsOptions options;
  options.policy = tls->policy;
  options.reload_interval = tls->reload_interval;
  options.load = [&load = tls->load, &environment](Fiber& loading) {
    return load(loading, environment);
  };
  const edge::TlsDevices devices{environment.scheduler, below, environment.clock,
                                 environment.trace};
  auto network = edge::TlsNetwork::Open(fiber, devices, std::move(options));
  if (network.ok()) return network;
  return absl::Status(network.status().code(),
                      absl::StrCat("TLS of the ", port, " port: ", network.status().message()));
}

// Listens on one network and dials on another.
class SplitNetwork final : public runtime::Network {
 public:
  SplitNetwork(runtime::Network& listening, runtime::Network& dialing)
      : listening_(listening), dialing_(dialing) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    return dialing_.Dial(fiber, address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return listening_.Listen(address);
  }

 private:
  runtime::Network& listening_;
  runtime::Network& dialing_;
};

}  // namespace

NodeNetworks::NodeNetworks(const runtime::Environment& environment, const NodeOptions& options)
    : sockets_(environment.network, options),
      plain_(sockets_, environment.trace, options.client_connections_max) {}

absl::Status NodeNetworks::OpenPeers(Fiber& fiber, runtime::Environment& given,
                                     const NodeOptions& options) {
  auto tls = OpenTls(fiber, given, sockets_,
                     options.peer_tls ? options.peer_tls : options.peer_dial_tls, "peer");
  if (options.peer_tls) RETURN_IF_ERROR(tls.status());
  // A node that listens in the clear starts with bad credentials, and reports them when it needs
  // them.
  absl::StatusOr<runtime::Network*> dialer =
      tls.ok() ? PeerNetwork::NoCertificates() : tls.status();
  if (tls.ok()) peer_tls_ = *std::move(tls);
  if (peer_tls_) dialer = peer_tls_.get();
  if (options.peer_tls && options.peer_dial_tls) {
    ASSIGN_OR_RETURN(peer_client_tls_,
                     OpenTls(fiber, given, sockets_, options.peer_dial_tls, "outgoing peer"));
    split_peer_tls_ = std::make_unique<SplitNetwork>(*peer_tls_, *peer_client_tls_);
    dialer = split_peer_tls_.get();
  }
  peers_.emplace(options.peer_tls ? **dialer : sockets_, sockets_, dialer);
  environment_.emplace(runtime::Environment{given.node, given.shard, given.scheduler, given.clock,
                                            given.random, *peers_, given.disk, given.offload,
                                            given.mailbox, given.fault_points, given.trace});
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<NodeNetworks>> NodeNetworks::Open(Fiber& fiber,
                                                                 runtime::Environment& environment,
                                                                 const NodeOptions& options) {
  std::unique_ptr<NodeNetworks> networks(new NodeNetworks(environment, options));
  RETURN_IF_ERROR(networks->OpenPeers(fiber, environment, options));
  ASSIGN_OR_RETURN(networks->client_tls_,
                   OpenTls(fiber, environment, networks->plain_, options.client_tls, "client"));
  if (options.metrics_listen_tls.empty() || environment.shard != ShardId(0)) return networks;
  std::optional<NodeTls> tls = options.metrics_tls ? options.metrics_tls : options.client_tls;
  if (!tls) return absl::InvalidArgumentError("metrics_listen_tls needs metrics_tls or client_tls");
  // Prometheus would choose HTTP/2, which this port does not serve.
  tls->policy.protocols = {"http/1.1", "http/1.0"};
  networks->metrics_options_ = std::move(tls);
  ASSIGN_OR_RETURN(networks->metrics_tls_, OpenTls(fiber, environment, networks->sockets_,
                                                   networks->metrics_options_, "metrics"));
  return networks;
}

void NodeNetworks::WriteMetrics(edge::MetricText& text) const {
  const auto write = [&](const std::string& use, WallTime expiry) {
    text.Gauge("lockstep_certificate_expiry_timestamp_seconds",
               "When a certificate in use expires, since the Unix epoch",
               (expiry - WallTime()) / Seconds(1), {{"use", use}});
  };
  for (const auto& [use, tls] :
       {std::pair("client", client_tls_.get()), std::pair("peer", peer_tls_.get()),
        std::pair("metrics", metrics_tls_.get())}) {
    if (tls == nullptr) continue;
    if (tls->has_certificate()) write(use, tls->context().valid_until());
    if (const auto expiry = tls->context().trusted_until())
      write(absl::StrCat(use, "-ca"), *expiry);
  }
  if (peer_client_tls_) write("peer-client", peer_client_tls_->context().valid_until());
}

void NodeNetworks::Spawn(fiber::Scope& scope) {
  for (edge::TlsNetwork* network :
       {peer_tls_.get(), peer_client_tls_.get(), client_tls_.get(), metrics_tls_.get()}) {
    if (network == nullptr) continue;
    scope.Spawn("node.tls", [network](Fiber& fiber) { network->Run(fiber); });
  }
}

}  // namespace lockstep::replica
