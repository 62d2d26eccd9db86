// PeerCertificates: TLS between the simulated nodes, with certificates that never last.
#ifndef LOCKSTEP_SIM_CLUSTER_PEER_CERTIFICATES_H_
#define LOCKSTEP_SIM_CLUSTER_PEER_CERTIFICATES_H_

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "framework/edge/tls/tls_issuer.h"
#include "framework/node/node.h"
#include "sim/world.h"

namespace lockstep::sim {

// The cluster's authority. It renews a node's certificate when a sixteenth of its time has passed.
// Each is good for a while around the true time: a node that does not look for new ones, or whose
// clock is further off than that, is soon refused. Once healed they last for years. Outlives the
// nodes.
class PeerCertificates final {
 public:
  // Draws how long certificates last.
  explicit PeerCertificates(World& world);
  PeerCertificates(const PeerCertificates&) = delete;
  PeerCertificates& operator=(const PeerCertificates&) = delete;

  // For the node that is dialed as `host`.
  replica::NodeTls For(const std::string& host);
  void Heal() {
    if (!std::exchange(healed_, true)) issued_.clear();
  }

 private:
  struct Issued final {
    edge::TlsCredentials credentials;
    WallTime renewed_at;
  };

  edge::TlsCredentials Issue(const std::string& host);

  World& world_;
  // Made by the first node that asks: only then is OpenSSL's randomness the universe's.
  std::optional<edge::TlsIssuer> issuer_;
  std::map<std::string, Issued> issued_;  // by host
  Duration lasts_;
  bool healed_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PEER_CERTIFICATES_H_
