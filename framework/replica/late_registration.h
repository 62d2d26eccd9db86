// Why a late copy of a request is not applied again after its node has restarted.
//
// A node's new session closes the old one, whose results go with it. A copy of the old session's
// first forward may still be on its way. It carries the registration, which would open the session
// again, empty, and the requests behind it would count as new.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_

#include "framework/raft/raft.h"
#include "framework/replica/client_sessions.h"

namespace lockstep::replica {

// Whether `payload` registers a session that is closed at the end of the log of `raft`. `sessions`
// reflects at least the entries that the core counts as applied. Does not suspend.
bool ReopensClosedSession(const raft::Payload& payload, const ClientSessions& sessions,
                          const raft::Raft& raft);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_
