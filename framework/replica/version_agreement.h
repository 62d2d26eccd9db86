// VersionAgreement: raises a group's protocol and state machine versions, and refuses commands that
// come too early (framework/members/agreement.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_VERSION_AGREEMENT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_VERSION_AGREEMENT_H_

#include <map>
#include <string_view>

#include "framework/machine/changing_program.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Owned by the Replica. Everything is borrowed.
class VersionAgreement final {
 public:
  VersionAgreement(Replica& replica, const ReplicaOptions& options,
                   runtime::Environment& environment, PeerLink& peers, const Applier& applier)
      : replica_(replica),
        options_(options),
        environment_(environment),
        peers_(peers),
        applier_(applier) {}

  // See Replica.
  absl::Status AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline);
  absl::Status EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline);
  absl::Status FinishUpgrade(Fiber& fiber, MonoTime deadline);
  void ReceiveVersionPoll(NodeId from, const wire::VersionPoll& poll);

  bool AreAllConnected() const;
  // The highest versions that this member and the connected ones support.
  uint32_t CommonProtocolVersion() const;
  uint32_t CommonMachineVersion(Fiber& fiber, MonoTime deadline);

  // Whether the members know commit offers and direct reads. Once true, it stays true.
  bool AllowsShortcuts();
  // Whether all who will read it understand it.
  bool MayPropose(const raft::Payload& payload) const;
  // Before a command of that size is proposed: has the members agree that they read it, if need be.
  // INVALID_ARGUMENT: it is too large, for all or for older members.
  absl::Status AgreeOnSize(Fiber& fiber, size_t bytes, MonoTime deadline);
  absl::Status CheckVersionOf(Fiber& fiber, std::string_view command, MonoTime deadline);

 private:
  using Answers = std::map<NodeId, wire::VersionPoll>;

  // OK if every member, voter or learner, is known to speak this version now.
  absl::Status AllSpeak(uint32_t version) const;
  // Returns the answer of each member; `highest` is 0 if there is none.
  Answers Poll(Fiber& fiber, wire::VersionPoll question, MonoTime deadline);
  // Null unless the machine is a typed service.
  const machine::ChangingProgram* program() const;
  absl::Status CheckSamePrograms(const wire::VersionPoll& question, const Answers& answers) const;

  Replica& replica_;
  const ReplicaOptions& options_;
  runtime::Environment& environment_;
  PeerLink& peers_;
  const Applier& applier_;
  bool allows_shortcuts_ = false;
  uint64_t poll_count_ = 0;
  std::map<uint64_t, Answers> open_polls_;  // by wire::VersionPoll::id
  fiber::WaitQueue answered_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_VERSION_AGREEMENT_H_
