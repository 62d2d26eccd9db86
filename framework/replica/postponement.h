// Postponement bounds the results that a session keeps in the memory of every replica. While they
// are at the limit, a command from a client port (EnvelopeKind::kKeyed) has no effect, and its port
// proposes it again (decision 129).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_POSTPONEMENT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_POSTPONEMENT_H_

#include <cstdint>

#include "framework/members/envelope.h"
#include "framework/replica/client_sessions.h"

namespace lockstep::replica {

// From this peer protocol, a port's command without a key is a KeyedCommand with an empty one.
inline constexpr uint32_t kPostponementVersion = 9;
// The whole result of such an entry.
inline constexpr char kPostponedOutcome = 'p';

// A function of the log. REQUIRES: the sessions have admitted the envelope as new.
bool MustPostpone(const ClientSessions& sessions, const Envelope& envelope);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_POSTPONEMENT_H_
