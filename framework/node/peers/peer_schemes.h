// Members that move between http and https one at a time (docs/decisions/0061).
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_SCHEMES_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_SCHEMES_H_

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "framework/members/member_change.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// Whether an address in `change` names its scheme.
bool NamesScheme(const MemberChange& change);

// Prepares `change` for the log. While all members use `own_scheme`, it removes the schemes, so
// that older programs can dial the addresses. Otherwise it gives every member's address its scheme.
void SettleSchemes(const MemberList& list, absl::string_view own_scheme, MemberChange& change);

// Dials each peer with the scheme in its address, and never falls back to the other one.
class PeerNetwork final : public runtime::Network {
 public:
  // `own` listens, and dials addresses without a scheme. `tls` may be the reason why this node
  // cannot dial https. All are borrowed.
  PeerNetwork(runtime::Network& own, runtime::Network& plain, absl::StatusOr<runtime::Network*> tls)
      : own_(own), plain_(plain), tls_(std::move(tls)) {}

  // The reason for a node that has no peer certificates.
  static absl::Status NoCertificates();

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override;
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override;

 private:
  runtime::Network& own_;
  runtime::Network& plain_;
  const absl::StatusOr<runtime::Network*> tls_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_SCHEMES_H_
