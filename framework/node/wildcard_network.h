// WildcardNetwork: listeners at 0.0.0.0 or [::] accept both IPv4 and IPv6, as in etcd.
#ifndef LOCKSTEP_FRAMEWORK_NODE_WILDCARD_NETWORK_H_
#define LOCKSTEP_FRAMEWORK_NODE_WILDCARD_NETWORK_H_

#include <memory>

#include "absl/status/statusor.h"
#include "framework/node/node_options.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// If the options give a wildcard's port to a second address, the operator has chosen the families,
// and all addresses are bound as they are written. Borrows `below`.
class WildcardNetwork final : public runtime::Network {
 public:
  WildcardNetwork(runtime::Network& below, const NodeOptions& options);

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    return below_.Dial(fiber, address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override;

 private:
  runtime::Network& below_;
  const bool binds_as_written_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_WILDCARD_NETWORK_H_
