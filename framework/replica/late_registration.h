// Why a late copy of a request is not applied again after its node has restarted.
//
// A node's new session closes the old one, whose results go with it. A copy of the old session's
// first forward may still be on its way. It carries the registration, which would open the session
// again, empty, and the requests behind it would count as new.
//
// A leader remembers the sessions that were closed since it loaded its state. It cannot know one
// whose whole life lies within that state, so each forward names the term in which its session
// began. If the state reaches into that term, the leader opens no session that it does not know.
// The sender's requests then end as "outcome unknown", and it begins a new session.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_

#include "framework/raft/raft.h"
#include "framework/replica/client_sessions.h"

namespace lockstep::replica {

// The sender's part: the value for wire::Forward::session_term.
class SessionTerm final {
 public:
  // The `current` of the first call with this session.
  raft::Term Of(SessionId session, raft::Term current);

 private:
  SessionId session_;
  raft::Term term_;
};

// Whether `payload` registers a session that is, or may be, closed at the end of the log of `raft`.
// `sessions` was loaded from a state that ends in `loaded_term`, and reflects at least the entries
// that the core counts as applied. Does not suspend.
bool ReopensClosedSession(const raft::Payload& payload, raft::Term session_term,
                          const ClientSessions& sessions, raft::Term loaded_term,
                          const raft::Raft& raft);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LATE_REGISTRATION_H_
