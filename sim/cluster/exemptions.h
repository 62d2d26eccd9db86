// Exemptions: an oracle may skip a check only for a fault that took effect, not for one that the
// profile allows or that a node claims. Each use reaches a mark named "exemption.<name>".
#ifndef LOCKSTEP_SIM_CLUSTER_EXEMPTIONS_H_
#define LOCKSTEP_SIM_CLUSTER_EXEMPTIONS_H_

#include <cstddef>
#include <cstdint>

#include "framework/base/marks.h"
#include "sim/cluster/atlas.h"

namespace lockstep::sim {

// The fault budget has corrupted a sector of a log, of a store or snapshot, or of any file.
inline constexpr marks::Mark kMarkLogCorrupted{"corrupted.log"};
inline constexpr marks::Mark kMarkStateCorrupted{"corrupted.state"};
inline constexpr marks::Mark kMarkFileCorrupted{"corrupted.file"};

// Returns `has_cause`, and counts the use.
inline bool Exempts(bool has_cause, const marks::Mark& exemption) {
  marks::Sometimes(has_cause, exemption);
  return has_cause;
}

// These four concern all nodes of the run so far.
bool WasReached(World& world, const marks::Mark& mark);
bool WasMisdirected(World& world);
bool WasCorruptionRead(World& world);
uint64_t CountDiskErrors(World& world);

// In this file, or below this directory.
bool HasCorruptSectors(const Inode& inode);
// Exact if the fault budget is one node. Otherwise the reader may have been another corrupt node.
bool MayHaveReadCorruption(World& world, const Atlas& atlas, size_t target);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_EXEMPTIONS_H_
