// Tries a port's credentials before a node depends on them.
#ifndef LOCKSTEP_SERVER_RESTART_TLS_TRIALS_H_
#define LOCKSTEP_SERVER_RESTART_TLS_TRIALS_H_

#include <deque>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/runtime/offload.h"

namespace lockstep::server {

struct PortCredentials final {
  edge::TlsCredentials texts;
  edge::TlsPolicy policy;
};

// Belongs to one fiber at a time. It keeps its contexts, because a large file of CAs takes
// long to parse. Methods with a Fiber suspend.
class TlsTrials final {
 public:
  using Context = std::shared_ptr<const edge::TlsContext>;

  // Their network is the one without TLS. They outlive this object and its networks.
  TlsTrials(const edge::TlsDevices& devices, runtime::Offload& offload)
      : devices_(devices), offload_(offload) {}

  // The errors are those of TlsContext::Make.
  absl::StatusOr<Context> Load(Fiber& fiber, const PortCredentials& port);

  // Drops the contexts that no Load has asked for since the last call. A CRL can be large.
  void ForgetUnused();

  // Whether a side that trusts and allows what `port` does accepts the certificate of `port`: from
  // a server that it dials at `addresses`, or from a client.
  absl::Status TryAsServer(Fiber& fiber, PortCredentials port,
                           const std::vector<runtime::Address>& addresses);
  absl::Status TryAsClient(Fiber& fiber, PortCredentials port);

  // Dials peers as a node does. `dials_tls`: also where an address has no scheme.
  std::shared_ptr<runtime::Network> PeerDialer(absl::StatusOr<Context> context, bool dials_tls);

 private:
  struct Loaded final {
    edge::TlsCredentials texts;
    Context context;
    bool is_used = true;
  };

  const edge::TlsDevices devices_;
  runtime::Offload& offload_;
  std::deque<Loaded> loaded_;
};

// The certificate as its own CA. Whatever the peers trust, they refuse what fails a trial with it:
// a certificate for another host or usage, or one that is not valid now.
PortCredentials TrustingItself(const PortCredentials& port);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_TLS_TRIALS_H_
