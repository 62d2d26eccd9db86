// Opens a new connection to a member's peer port, as a restart would have to.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_PEER_PROBE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_PEER_PROBE_H_

#include <optional>
#include <string>
#include <vector>

#include "framework/members/member_list.h"
#include "framework/runtime/network.h"

namespace lockstep::diagnostics {

struct PeerProbe final {
  std::string failure{};                      // empty: the member has answered
  bool is_refusal = false;                    // somebody runs there, and TLS has failed on one side
  std::optional<replica::MemberList> list{};  // as the member knows it
};

// Sends a large message to each address, and returns the first failure. Members of every release
// answer, and their other connections are not affected. Suspends, for up to 6 s an address.
PeerProbe ProbePeer(Fiber& fiber, runtime::Network& network,
                    const std::vector<runtime::Address>& addresses, ClusterId cluster);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_PEER_PROBE_H_
