#include "sim/cluster/exemptions.h"

#include <algorithm>
#include <initializer_list>

namespace lockstep::sim {
namespace {

uint64_t SumOfFaults(World& world, std::initializer_list<FaultClass> classes) {
  uint64_t sum = 0;
  for (const FaultClass fault : classes) sum += world.faults().of(fault);
  return sum;
}

}  // namespace

bool WasReached(World& world, const marks::Mark& mark) { return world.marks().contains(mark.name); }

bool WasMisdirected(World& world) {
  return SumOfFaults(world, {FaultClass::kMisdirectedRead, FaultClass::kMisdirectedWrite}) > 0;
}

bool WasCorruptionRead(World& world) {
  return WasMisdirected(world) ||
         SumOfFaults(world,
                     {FaultClass::kBitRot, FaultClass::kLatentSector, FaultClass::kLostWrite}) > 0;
}

uint64_t CountDiskErrors(World& world) {
  return SumOfFaults(
      world,
      {FaultClass::kReadError, FaultClass::kWriteError, FaultClass::kSyncErrorKeepDirty,
       FaultClass::kSyncErrorMarkClean, FaultClass::kSyncErrorDropPage, FaultClass::kNoSpace,
       FaultClass::kQuotaReached, FaultClass::kNoSpaceAtSync, FaultClass::kPowerLossInOperation});
}

bool HasCorruptSectors(const Inode& inode) {
  return !inode.damage.empty() || std::ranges::any_of(inode.entries, [](const auto& entry) {
    return HasCorruptSectors(*entry.second);
  });
}

bool MayHaveReadCorruption(World& world, const Atlas& atlas, size_t target) {
  if (atlas.MaySpoil(target) && WasMisdirected(world)) return true;
  return (atlas.Hurt(target) || atlas.Spoiled(target)) && WasCorruptionRead(world);
}

}  // namespace lockstep::sim
