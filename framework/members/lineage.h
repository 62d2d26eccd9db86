// Lineage: which histories a group's state descends from, and how many commands it has applied.
//
// With it, two clusters that meet can say what each wrote since they parted. Commands are counted
// by subtracting all other entries from the index, so a write does not touch this row.
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_LINEAGE_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_LINEAGE_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/history.h"
#include "framework/members/member_codec.h"
#include "framework/raft/entry.h"

namespace lockstep::replica {

inline constexpr uint32_t kLineageVersion = 9;  // of the peer protocol

struct Lineage final {
  // Where a restore or --force-new-cluster left an earlier history.
  struct Fork final {
    uint64_t ancestor = 0;  // see AncestorKey
    uint64_t term = 0;      // of the last entry that it took along
    uint64_t commands = 0;
  };
  struct Election final {
    uint64_t term = 0;
    uint64_t commands = 0;  // before that term
  };

  bool names_cluster = false;  // clients see a cluster id that is derived from the history's
  uint64_t other_entries = 0;  // counted from kLineageVersion on
  // The latest few, oldest first.
  std::vector<Fork> forks;
  std::vector<Election> elections;

  uint64_t CommandsUpTo(raft::Index index) const;
  void AddFork(const Fork& fork);
  // REQUIRES: !IsServiceCommand(entry).
  void CountOtherEntry(const raft::Entry& entry);
};

// False for the entries of Raft and the framework, and for a service's own upkeep.
bool IsServiceCommand(const raft::Entry& entry);

void EncodeLineage(const Lineage& lineage, MemberWriter& out);
Lineage DecodeLineage(MemberReader& in);
absl::StatusOr<Lineage> ReadLineage(Fiber& fiber, const machine::StoreView& view);
void WriteLineage(const Lineage& lineage, machine::StoreTransaction& store);

// What peers compare: the id of the first group's history, with `names_cluster` as its lowest bit.
// 0: the history has not begun.
uint64_t HistoryTag(const machine::History& history, const Lineage& lineage);
inline bool NamesCluster(uint64_t tag) { return (tag & 1) != 0; }
inline bool AreOtherHistories(uint64_t tag, uint64_t other) {
  return tag != 0 && other != 0 && tag != other;
}
// The same from the member lists of two nodes with equal configured ids, for nodes without a tag.
bool AreOtherHistories(const MemberList& list, const MemberList& other);
inline uint64_t AncestorKey(ClusterId configured, uint64_t tag) {
  return tag != 0 ? tag : configured.value();
}

// The cluster id that clients see. `configured` is the one in the data directory.
ClusterId PublicClusterId(ClusterId configured, uint64_t tag);
// Whether some history of `configured` has that public id.
bool IsPublicIdOf(ClusterId shown, ClusterId configured);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_LINEAGE_H_
