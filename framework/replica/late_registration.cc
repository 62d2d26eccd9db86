#include "framework/replica/late_registration.h"

#include <algorithm>
#include <optional>

#include "framework/members/envelope.h"

namespace lockstep::replica {
namespace {

std::optional<Envelope> RegistrationIn(const raft::Payload& payload) {
  const bool is_one =
      payload != nullptr && payload->starts_with(static_cast<char>(EnvelopeKind::kRegister));
  return is_one ? DecodeEnvelope(*payload) : std::nullopt;
}

}  // namespace

raft::Term SessionTerm::Of(SessionId session, raft::Term current) {
  if (session != session_) {
    session_ = session;
    term_ = current;
  }
  return term_;
}

bool ReopensClosedSession(const raft::Payload& payload, raft::Term session_term,
                          const ClientSessions& sessions, raft::Term loaded_term,
                          const raft::Raft& raft) {
  const std::optional<Envelope> wanted = RegistrationIn(payload);
  if (!wanted) return false;
  bool is_open = sessions.Knows(wanted->session);
  bool was_open = is_open || sessions.WasClosed(wanted->session);
  if (session_term != raft::Term(0)) {
    // Only another session of the same owner closes one.
    was_open |= session_term <= loaded_term && sessions.HasSessionOf(wanted->owner);
    if (session_term <= raft.snapshot().term && raft.applied() < raft.snapshot().index) {
      // The snapshot that is being installed may have closed it.
      was_open = true;
      is_open = false;
    }
  }
  for (raft::Index index = std::max(raft.applied(), raft.snapshot().index) + 1;
       index <= raft.last_index(); ++index) {
    const std::optional<Envelope> other = RegistrationIn(raft.EntryAt(index).payload);
    if (!other || other->owner != wanted->owner) continue;
    is_open = other->session == wanted->session;
    was_open |= is_open;
  }
  return was_open && !is_open;
}

}  // namespace lockstep::replica
