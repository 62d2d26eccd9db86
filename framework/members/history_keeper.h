// Maintains the rows of framework/machine/history.h and lineage.h as entries are applied.
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_HISTORY_KEEPER_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_HISTORY_KEEPER_H_

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "framework/machine/history.h"
#include "framework/members/envelope.h"
#include "framework/members/lineage.h"
#include "framework/raft/entry.h"

namespace lockstep::replica {

inline constexpr uint32_t kHistoriesVersion = 8;  // of the peer protocol
// The command of a kAgree envelope.
inline constexpr std::string_view kReleaseOutboxCommand = "o";

// Owned by the Applier. Only Load suspends.
class HistoryKeeper final {
 public:
  absl::Status Load(Fiber& fiber, const machine::StoreView& view);
  // Begins a history at this entry if one is due. The id comes from the proposer's random session,
  // so two restores of one backup differ, and no command can come before it.
  void BeginIfDue(const raft::Entry& entry, const Envelope& envelope, uint32_t agreed_version,
                  const MemberList& members, machine::StoreTransaction& store);
  // For each entry, after it was applied.
  void Count(const raft::Entry& entry, uint32_t agreed_version);
  void FinishBatch(machine::StoreTransaction& store);
  uint64_t tag() const { return HistoryTag(history_, lineage_); }
  // Ignores the other commands of kAgree envelopes.
  void ApplyRelease(std::string_view command, machine::StoreTransaction& store);

 private:
  machine::History history_;
  Lineage lineage_;
  bool has_counted_ = false;  // in this batch
};

// Ends the history of restored rows after `last_index`. An outbox that was held stays so. Suspends.
absl::Status EndHistory(Fiber& fiber, raft::Index last_index, bool holds_outbox,
                        machine::StoreTransaction& store);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_HISTORY_KEEPER_H_
