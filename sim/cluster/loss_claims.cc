#include "sim/cluster/loss_claims.h"

#include "sim/cluster/exemptions.h"

namespace lockstep::sim {

void LossClaims::Emit(runtime::TraceLevel level, std::string_view name,
                      absl::Span<const runtime::TraceField> fields) {
  if (name == "replica.discarded") disk_.NoteDiscardedState();
  if (name == "log.repaired" && !Exempts(MayLoseLog(), {"exemption.log_cut"}))
    report_("it cut its log, which was not corrupt");
  if (name == "store.set_aside" &&
      !Exempts(disk_.bad_reads().of_corrupt_state, {"exemption.store_quarantined"}))
    report_("it quarantined its store, which was not corrupt");
  if (name == "replica.state_lost" && !Exempts(MayLoseState(), {"exemption.state_lost"}))
    report_(kLostState);
  trace_.Emit(level, name, fields);
}

bool LossClaims::MayLoseLog() const {
  // A node cannot tell a read that fails repeatedly from an unreadable sector.
  return disk_.bad_reads().of_corrupt_log || disk_.bad_reads().failed > 1 ||
         (world_.rates().torn_beyond_write != 0 && world_.faults().of(FaultClass::kTornPage) > 0);
}

bool LossClaims::MayLoseState() const {
  const FaultCounters& faults = world_.faults();
  // One failed read or fsync of a staged snapshot is enough to reject it.
  return disk_.bad_reads().of_corrupt_state || disk_.bad_reads().failed > 0 || MayLoseLog() ||
         (disk_.has_ever_failed_sync() && faults.of(FaultClass::kSyncErrorMarkClean) > 0) ||
         faults.of(FaultClass::kStatesGivenUp) > 0 ||
         (is_in_fault_budget_ && WasReached(world_, {"operator.store_moved"})) ||
         Exempts(disk_.has_discarded_state(), {"exemption.state_discarded"});
}

}  // namespace lockstep::sim
