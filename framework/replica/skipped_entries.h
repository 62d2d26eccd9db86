// SkippedEntries: the replicated state that keeps a command or a step from running, once an
// operator has skipped the entry in which it crashed (entry_decision.h).
//
// A skip takes effect at the entry that it names, although it comes later in the log. It then also
// refuses the same command or step in later entries, until it is lifted or the state machine
// version rises. Otherwise each copy in the log, and each retry, would crash the members again.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_SKIPPED_ENTRIES_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_SKIPPED_ENTRIES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "framework/machine/apply_step.h"
#include "framework/machine/ordered_store.h"
#include "framework/replica/crash_file.h"
#include "framework/replica/entry_decision.h"

namespace lockstep::replica {

struct EntrySkip final {
  raft::Index index;  // of the skipped entry
  uint32_t checksum = 0;
  raft::Index decided_at;
  uint64_t culprit = 0;  // Culprit::call or Culprit::handler
  bool is_refusing = true;

  bool operator==(const EntrySkip&) const = default;
};

// The row "entry-skips" of Column::kSystem.
// Allocates no memory.
Culprit CulpritOfStep(const machine::Step& step);

std::string EncodeEntrySkips(const std::vector<EntrySkip>& skips);
std::optional<std::vector<EntrySkip>> DecodeEntrySkips(std::string_view bytes);

// Owned by the Applier. Only Load suspends.
class SkippedEntries final {
 public:
  explicit SkippedEntries(GroupId group) : group_(group) {}

  absl::Status Load(Fiber& fiber, const machine::StoreView& view);
  // Takes note of a committed entry before it is applied. Entries may repeat.
  void Foresee(const raft::Entry& entry);

  // For the applier, in the order of the log.
  // Returns whether a skip names the entry.
  bool BeginEntry(const raft::Entry& entry, machine::StoreTransaction& store);
  // NeedsOtherState: this replica has applied the skipped entry before it knew of the decision.
  absl::Status Apply(const EntryDecision& decision, raft::Index at,
                     machine::StoreTransaction& store);
  void OnMachineVersionRaised(machine::StoreTransaction& store);
  // These two return the skipped entry because of which the command or step must not run. They
  // borrow their argument for as long as it runs.
  std::optional<EntryToken> BeginCommand(std::string_view command);
  std::optional<EntryToken> BeginStep(const machine::Step& step);
  void EndStep(bool has_thrown);

  // What runs now, or has thrown. Allocates no memory.
  Culprit Running() const;
  // Whether the command would run, as far as the log is known.
  bool IsSureToRun(std::string_view command) const;
  // The skips of that entry, also those that are only foreseen.
  std::vector<EntrySkip> Of(const EntryToken& entry) const;
  // The index of the newest decision to skip, applied or foreseen; 0 if there is none.
  raft::Index LastDecision() const;
  // How much of the log a follower may take as committed, if it has it up to `reached` and the
  // leader has committed up to `commit`. It must not apply an entry without that entry's skips.
  raft::Index SafeToCommit(raft::Index reached, raft::Index commit) const;

 private:
  std::optional<EntryToken> Refusing(uint64_t call, uint64_t handler) const;
  void Save(machine::StoreTransaction& store);

  const GroupId group_;
  std::vector<EntrySkip> stored_;
  std::vector<EntrySkip> foreseen_;  // until their decisions are applied
  bool refuses_any_ = false;
  std::string_view command_;
  const machine::Step* step_ = nullptr;
  std::optional<Culprit> thrown_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_SKIPPED_ENTRIES_H_
