// What an operator decides about an entry that crashes Apply, as entries of the same log
// (docs/decisions/0144-a-crashing-entry-is-held.md). Replicas read them ahead of what they apply.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DECISION_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DECISION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/ids.h"
#include "framework/raft/entry.h"

namespace lockstep::replica {

inline constexpr uint32_t kEntryDecisionVersion = 9;  // of the peer protocol

// Names an entry as SkipToken does.
struct EntryToken final {
  GroupId group;
  raft::Index index;
  uint32_t checksum = 0;

  // REQUIRES: the entry has a payload.
  static EntryToken Of(GroupId group, const raft::Entry& entry);
  // Nothing if the text is not GROUP:INDEX:CHECKSUM.
  static std::optional<EntryToken> Parse(std::string_view text);
  std::string ToString() const;
  bool operator==(const EntryToken&) const = default;
};

struct EntryDecision final {
  enum class Verb : char {
    kPrepare = 'p',  // no replica may begin the entry until kAbort or kSkip
    kAbort = 'a',
    kSkip = 's',  // from the entry on, the culprit fails without running
    kLift = 'l',  // from here on, it runs again
  };

  Verb verb = Verb::kAbort;
  raft::Index index{};  // of the entry
  uint32_t checksum = 0;
  // Only for kSkip: the kPrepare under which the replicas were asked, and a hash of Culprit.
  raft::Index prepared_at{};
  uint64_t culprit = 0;

  bool operator==(const EntryDecision&) const = default;
};

// The command of an envelope of kind kAgree, which belongs to no session.
std::string EncodeEntryDecision(const EntryDecision& decision);
std::optional<EntryDecision> DecodeEntryDecision(std::string_view command);
// That command of any such envelope, or "". The payload may be null, and owns the result.
std::string_view AgreementIn(const raft::Payload& payload);
// Nothing if the payload, which may be null, holds no decision.
std::optional<EntryDecision> DecisionIn(const raft::Payload& payload);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_ENTRY_DECISION_H_
