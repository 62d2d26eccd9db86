// Compares two clusters that claim the same members: what each wrote since they parted, which one
// must stop taking writes, and how an operator chooses (docs/decisions/0132). Nothing suspends.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVALRY_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVALRY_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "framework/node/safety/history_report.h"

namespace lockstep::replica {

// The id of the cluster that `creator` creates by itself, without data.
ClusterId AutoCreatedCluster(NodeId creator);
// False for a cluster that an operator has bootstrapped, restored or recovered.
bool IsAutoCreated(const JoinInfo& cluster);

// One cluster, as its running members report it together.
struct RivalSide final {
  HistoryReport report;
  std::set<runtime::Address> running;  // their first peer addresses

  bool RunsAt(const Member& member) const;
  bool HasQuorum() const;
};

// The commands of clients (IsServiceCommand).
struct WritesSinceParting final {
  uint64_t first_group = 0;
  uint64_t other_groups = 0;
};

// Without a known common ancestor, it counts all writes.
WritesSinceParting CountWrites(const HistoryReport& side, const HistoryReport& other);
bool HaveCommonAncestor(const HistoryReport& side, const HistoryReport& other);
// Whether clients may have written since the earliest recovery that the side knows of.
bool HasWrittenSinceRecovery(const HistoryReport& side);

// In the data directory, while the node is superseded.
inline constexpr char kGaveWayPath[] = "shard-0/GAVE_WAY";

struct Rivalry final {
  uint64_t rival = 0;  // its AncestorKey
  // It yields and lacks writes of the rival, so it goes on yielding when that is out of reach.
  bool is_superseded = false;
  // The verdict does not come from an outage of the rival, so it may replace a stored one.
  bool is_conclusive = false;
  bool yields = false;               // this side is unready and refuses writes
  bool fails_health = false;         // its clients may miss acknowledged writes
  std::string problem;               // empty: there is no rival
  std::vector<std::string> choices;  // how to keep this side, and how to keep the other

  // The problem and the choices in one line.
  std::string Describe() const;
};

// `is_auto`: this node runs with --initial-cluster-state auto.
Rivalry JudgeRivalry(const RivalSide& own, const RivalSide& rival, bool is_auto);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_RIVALRY_H_
