#include "framework/node/peers/peer_schemes.h"

#include <algorithm>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/members/peer_address.h"
#include "framework/node/config/urls.h"

namespace lockstep::replica {
namespace {

bool HasScheme(const Member& member) {
  return std::ranges::any_of(member.peers, [](const auto& one) { return !SchemeIn(one).empty(); });
}

}  // namespace

bool NamesScheme(const MemberChange& change) {
  return std::ranges::any_of(change.steps, HasScheme, &MemberStep::member);
}

void SettleSchemes(const MemberList& list, absl::string_view own_scheme, MemberChange& change) {
  const bool were_stored = std::ranges::any_of(list.members, HasScheme);
  bool differs = false;
  for (const MemberStep& step : change.steps) {
    for (const runtime::Address& address : step.member.peers)
      differs |= !SchemeIn(address).empty() && SchemeIn(address) != own_scheme;
  }
  if (differs && !were_stored) {
    for (const Member& member : list.members)
      change.steps.insert(change.steps.begin(), {MemberStep::Kind::kUpdate, member});
  }
  for (MemberStep& step : change.steps) {
    for (runtime::Address& address : step.member.peers)
      address = differs || were_stored ? WithScheme(own_scheme, address) : WithoutScheme(address);
  }
}

absl::Status PeerNetwork::NoCertificates() {
  return absl::UnavailableError(
      "the peer's URL is https: start this member with --peer-cert-file, --peer-key-file and "
      "--peer-trusted-ca-file");
}

absl::StatusOr<std::unique_ptr<runtime::Stream>> PeerNetwork::Dial(Fiber& fiber,
                                                                   const runtime::Address& address,
                                                                   MonoTime deadline) {
  if (SchemeIn(address).empty()) return own_.Dial(fiber, address, deadline);
  if (!IsHttps(address)) return plain_.Dial(fiber, WithoutScheme(address), deadline);
  RETURN_IF_ERROR(tls_.status());
  return (*tls_)->Dial(fiber, WithoutScheme(address), deadline);
}

absl::StatusOr<std::unique_ptr<runtime::Listener>> PeerNetwork::Listen(
    const runtime::Address& address) {
  return own_.Listen(WithoutScheme(address));
}

}  // namespace lockstep::replica
