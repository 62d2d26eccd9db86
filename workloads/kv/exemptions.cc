#include "workloads/kv/exemptions.h"

#include <algorithm>
#include <initializer_list>

namespace lockstep::kv {
namespace {

using sim::FaultClass;

bool TookEffect(sim::World& world, std::initializer_list<FaultClass> classes) {
  return std::ranges::any_of(classes, [&](FaultClass one) { return world.faults().of(one) > 0; });
}

bool WasDiskFilled(sim::World& world) { return sim::WasReached(world, {"disk.was_filled"}); }

bool WasDataDestroyed(sim::World& world) {
  using enum FaultClass;
  return sim::WasCorruptionRead(world) || sim::WasReached(world, sim::kMarkFileCorrupted) ||
         TookEffect(world, {kDiskWiped, kDiskSetBack, kDirectoryMoved, kDiskCloned});
}

}  // namespace

bool WasFaultInjected(sim::World& world) {
  using enum FaultClass;
  constexpr FaultClass kNoise[] = {kPartialWrite, kPartialRead, kNoDirectReads, kClockOffset,
                                   kClockDrift,   kFiberOrder,  kFiberDelay};
  for (int number = 0; number < static_cast<int>(kCount); ++number) {
    const auto fault = static_cast<FaultClass>(number);
    if (world.faults().of(fault) > 0 && std::ranges::count(kNoise, fault) == 0) return true;
  }
  return WasDiskFilled(world) || WasDataDestroyed(world);
}

bool IsExemptByFullDisk(sim::World& world) {
  return sim::Exempts(WasDiskFilled(world), {"exemption.kv_disk_was_filled"});
}

bool IsExemptByStorageFault(sim::World& world) {
  using enum FaultClass;
  // A power loss takes only unsynced data, unless it tears more than was being written.
  const bool tore_synced_data =
      world.rates().torn_beyond_write != 0 && TookEffect(world, {kTornPage});
  return sim::Exempts(sim::CountDiskErrors(world) > 0 || WasDiskFilled(world) ||
                          WasDataDestroyed(world) || tore_synced_data ||
                          TookEffect(world, {kDiskSwapped, kStatesGivenUp}),
                      {"exemption.kv_storage_fault"});
}

bool IsExemptByDestroyedData(sim::World& world) {
  return sim::Exempts(WasDataDestroyed(world), {"exemption.kv_data_destroyed"});
}

bool IsExemptByFrozenClock(sim::World& world) {
  return sim::Exempts(sim::WasReached(world, {"clock.stood_still"}),
                      {"exemption.kv_clock_stood_still"});
}

bool IsExemptByDrift(sim::World& world, const sim::ClockBudget& clocks) {
  return sim::Exempts(!clocks.leases_hold && sim::WasReached(world, {"oracle.leader_deposed"}),
                      {"exemption.kv_drift_beyond_lease"});
}

bool IsExemptByLastingFault(sim::World& world) {
  using enum FaultClass;
  return sim::Exempts(WasDataDestroyed(world) || TookEffect(world, {kNodeLost, kCoreHealed}) ||
                          sim::WasReached(world, {"exemption.node_written_off"}),
                      {"exemption.kv_lasting_fault"});
}

}  // namespace lockstep::kv
