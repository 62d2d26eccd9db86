#include "lockstep/outside_network.h"

#include "framework/node/peers/peer_schemes.h"

namespace lockstep {
namespace {

class NetworkWithoutPeerTls final : public runtime::Network {
 public:
  explicit NetworkWithoutPeerTls(runtime::Network& network) : network_(network) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    const bool is_of_node = dynamic_cast<replica::PeerNetwork*>(&network_) != nullptr;
    return network_.Dial(fiber, is_of_node ? "http://" + address : address, deadline);
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return network_.Listen(address);
  }

 private:
  runtime::Network& network_;
};

}  // namespace

std::unique_ptr<runtime::Network> OutsideNetwork(runtime::Environment& environment) {
  return std::make_unique<NetworkWithoutPeerTls>(environment.network);
}

}  // namespace lockstep
