#include "framework/replica/late_registration.h"

#include <algorithm>
#include <optional>

#include "framework/members/envelope.h"
#include "framework/replica/mutants.h"

namespace lockstep::replica {
namespace {

std::optional<Envelope> RegistrationIn(const raft::Payload& payload) {
  const bool is_one =
      payload != nullptr && payload->starts_with(static_cast<char>(EnvelopeKind::kRegister));
  return is_one ? DecodeEnvelope(*payload) : std::nullopt;
}

}  // namespace

bool ReopensClosedSession(const raft::Payload& payload, const ClientSessions& sessions,
                          const raft::Raft& raft) {
  const std::optional<Envelope> wanted = RegistrationIn(payload);
  if (!wanted || mutant::Enabled(mutant::kM428ClosedSessionReopened)) return false;
  bool is_open = sessions.Knows(wanted->session);
  bool was_open = is_open || sessions.WasClosed(wanted->session);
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
