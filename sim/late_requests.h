// Requests that arrive after their sender has given up, as behind a proxy.
//
// The side that dialed sees a reset, but its last write arrives up to four seconds later. By then
// it has usually sent the request again, so the receiver gets both copies, the older one last. The
// network itself never copies bytes: calls between nodes and forwarded proposals rely on that.
//
// This happens in runs that have both `repeat_percent` and `reset_ppm`.
#ifndef LOCKSTEP_SIM_LATE_REQUESTS_H_
#define LOCKSTEP_SIM_LATE_REQUESTS_H_

#include "absl/strings/string_view.h"
#include "sim/sim_network.h"

namespace lockstep::sim {

// For each write of the side that dialed. True: `data` is on its way, and that side has failed.
bool MaybeDeliverLate(SimNetwork& network, Connection& connection, absl::string_view data);

// Whether this end has failed in that way, and its peer does not know yet.
bool HasLateBytes(const Endpoint& end);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_LATE_REQUESTS_H_
