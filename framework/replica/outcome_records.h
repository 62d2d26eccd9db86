// What a replica's entries did when it first applied them, and the encoding of that
// (docs/formats.md, "Outcomes").
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_RECORDS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_RECORDS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/ids.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// A shortened EntryDigest.
struct EntryOutcome final {
  uint32_t writes = 0;
  uint32_t result = 0;  // 0: not comparable

  bool Matches(const EntryOutcome& other) const {
    return writes == other.writes && (result == other.result || result == 0 || other.result == 0);
  }
  bool operator==(const EntryOutcome&) const = default;
};

// Identifies a state that other members have outvoted.
struct OutvotedState final {
  uint64_t index = 0;  // at which it differed; 0: there is none
  uint64_t hash = 0;   // of its StateHashes there

  bool operator==(const OutvotedState&) const = default;
};

// The latest process that applied a group's entries.
struct LastRun final {
  uint64_t build = 0;            // ReplayOptions::build
  uint64_t confirmed = 0;        // DivergenceCheck::confirmed
  uint32_t machine_version = 0;  // the highest of its program; 0: no run is known
  // Bit 0: by itself, so it has recorded all that it applied. Above it: BuildCheck::Strangers.
  uint16_t has_stopped = 0;
  uint16_t upholds = 0;  // DivergenceCheck::Upholds
  OutvotedState outvoted{};

  bool operator==(const LastRun&) const = default;
};

struct GroupOutcomes final {
  raft::Index end() const { return first + outcomes.size(); }
  std::optional<EntryOutcome> At(raft::Index index) const;
  // Replaces all from `from` on. Earlier outcomes stay only if no gap follows them.
  void ReplaceFrom(raft::Index from, std::span<const EntryOutcome> added);
  void DropUpTo(raft::Index index);
  bool operator==(const GroupOutcomes&) const = default;

  raft::Index first;
  std::vector<EntryOutcome> outcomes;  // of consecutive entries
  LastRun run;
};

using ShardOutcomes = std::map<GroupId, GroupOutcomes>;

// Appends a record that sets the group's run and calls ReplaceFrom.
void AppendOutcomeRecord(GroupId group, const LastRun& run, raft::Index from,
                         std::span<const EntryOutcome> added, std::string& out);
// Applies the records up to the first that is torn or corrupt.
void ReadOutcomeRecords(std::string_view bytes, ShardOutcomes& groups);

// An offline backup carries the outcomes of its log tail in this row of Column::kSystem. The batch
// that applies the tail's last entry deletes it.
inline constexpr std::string_view kTailOutcomesKey = "outcomes";

struct TailOutcomes final {
  raft::Index last;  // of the tail
  GroupOutcomes known;
};

std::string EncodeTailOutcomes(const TailOutcomes& tail);
// What is malformed counts as unknown.
TailOutcomes DecodeTailOutcomes(std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_OUTCOME_RECORDS_H_
