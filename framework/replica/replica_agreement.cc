// A replica has its members agree on a version (agreement.h).
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/raft/configuration.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

absl::Status Replica::AllSpeak(uint32_t version) const {
  const auto check = [&](NodeId member) -> absl::Status {
    if (member == environment_.node) return absl::OkStatus();
    const uint32_t speaks = peers_.VersionOf(member);
    if ((speaks == 0 ? options_.assumed_protocol_version : speaks) >= version)
      return absl::OkStatus();
    const std::string who = absl::StrCat("member ", absl::Hex(member.value()));
    return absl::FailedPreconditionError(
        speaks == 0
            ? absl::StrCat(who, " is not connected, and may be too old: start it, or remove it")
            : absl::StrCat(who, " speaks protocol version ", speaks, ", not ", version,
                           ": upgrade it first, or remove it"));
  };
  for (const ReplicaId member : raft::Members(raft_->configuration())) {
    RETURN_IF_ERROR(check(ids().NodeOf(member)));
  }
  // Who was added and is in no configuration yet.
  for (const Member& member : members()->members) RETURN_IF_ERROR(check(member.id));
  return absl::OkStatus();
}

bool Replica::MayPropose(const raft::Payload& payload) const {
  // An agreement is the only kind that may come before it is agreed on.
  if (const std::optional<uint32_t> proposed = VersionProposed(payload)) {
    return *proposed <= agreed_version() || AllSpeak(*proposed).ok();
  }
  return VersionNeeded(payload) <= agreed_version();
}

// Whoever lets in requests that older programs cannot read has decided that nobody is taken back to
// one. So the first of them has the members agree.
absl::Status Replica::AgreeOnSize(Fiber& fiber, size_t bytes, MonoTime deadline) {
  if (bytes > limits::kEntryBytesMax - kEnvelopeHeaderBytes) {
    return absl::InvalidArgumentError(absl::StrCat("a command of ", bytes, " bytes is too large: ",
                                                   limits::kRequestBytesCeiling, " is the most"));
  }
  if (bytes + kEnvelopeHeaderBytes <= limits::kEntryBytesForAll) return absl::OkStatus();
  absl::Status agreed = EnsureAgreed(fiber, wire::kLargeEntriesVersion, deadline);
  if (!absl::IsFailedPrecondition(agreed)) return agreed;
  return absl::InvalidArgumentError(absl::StrCat("a request of more than ",
                                                 limits::kEntryBytesForAll,
                                                 " bytes needs newer members: ", agreed.message()));
}

absl::Status Replica::EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline) {
  if (agreed_version() >= version) return absl::OkStatus();
  if (options_.protocol_version_max < version) {
    return TooOldFor(version, options_.protocol_version_max);
  }
  RETURN_IF_ERROR(AllSpeak(version));
  return ProposeAgreement(fiber, EncodeVersion(version), deadline);
}

absl::Status Replica::ProposeAgreement(Fiber& fiber, std::string command, MonoTime deadline) {
  WakeUp();
  const SessionId session = proposals_.session();
  ASSIGN_OR_RETURN(const std::string result,
                   proposals_.Propose(fiber, std::move(command), deadline,
                                      machine::Purpose::kUpkeep, EnvelopeKind::kAgree));
  return CheckWasApplied(result, session);
}

absl::Status Replica::AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline) {
  if (version < wire::kAgreeingVersion || version > options_.protocol_version_max) {
    return absl::InvalidArgumentError(
        absl::StrCat("protocol version ", version, " is not from ", wire::kAgreeingVersion, " to ",
                     options_.protocol_version_max, ", which this node speaks"));
  }
  if (raft_->role() != raft::Role::kLeader) {
    return absl::FailedPreconditionError("this node does not lead");
  }
  if (version >= wire::kStateReportsVersion) RETURN_IF_ERROR(FinishUpgrade(fiber, deadline));
  return EnsureAgreed(fiber, version, deadline);
}

}  // namespace lockstep::replica
