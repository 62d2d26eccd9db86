#include "sim/cluster/loss_claims.h"

#include "sim/cluster/exemptions.h"

namespace lockstep::sim {

void LossClaims::Emit(runtime::TraceLevel level, std::string_view name,
                      absl::Span<const runtime::TraceField> fields) {
  if (name == "log.repaired" && !Exempts(MayLoseLog(), {"exemption.log_cut"}))
    report_("it cut its log, which was never corrupt");
  if (name == "store.set_aside" &&
      !Exempts(HasRead(kMarkStateCorrupted), {"exemption.store_quarantined"}))
    report_("it quarantined its store, which was never corrupt");
  if (name == "replica.state_lost" && !Exempts(MayLoseState(), {"exemption.state_lost"}))
    report_("it lost a group's state, although no fault took it");
  trace_.Emit(level, name, fields);
}

bool LossClaims::HasRead(const marks::Mark& corruption) const {
  return MayHaveReadCorruption(world_, atlas_, target_) &&
         (WasReached(world_, corruption) || WasMisdirected(world_));
}

bool LossClaims::MayLoseLog() const {
  const FaultCounters& faults = world_.faults();
  // A node cannot tell a read that fails repeatedly from an unreadable sector.
  return HasRead(kMarkLogCorrupted) || faults.of(FaultClass::kReadError) > 1 ||
         (world_.rates().torn_beyond_write != 0 && faults.of(FaultClass::kTornPage) > 0);
}

bool LossClaims::MayLoseState() const {
  const FaultCounters& faults = world_.faults();
  // One failed read or fsync of a staged snapshot is enough to reject it.
  return HasRead(kMarkStateCorrupted) || MayLoseLog() ||
         faults.of(FaultClass::kReadError) + faults.of(FaultClass::kSyncErrorMarkClean) +
                 faults.of(FaultClass::kStatesGivenUp) >
             0 ||
         (atlas_.MaySpoil(target_) && WasReached(world_, {"operator.store_moved"})) ||
         WasReached(world_, {"replica.discarded"});
}

}  // namespace lockstep::sim
