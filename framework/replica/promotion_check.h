// A leader gives no vote to a learner whose state differs from its own. Nothing suspends.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_PROMOTION_CHECK_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_PROMOTION_CHECK_H_

#include "framework/replica/divergence_check.h"
#include "framework/replica/reconfiguration.h"

namespace lockstep::replica {

// Replaces `next`, the step of `plan`, with one that promotes only verified learners. The voters
// that the others replace stay. Returns whether a learner has to wait.
bool HoldBackUnverified(const Replica& leader, const Reconfiguration& plan, DivergenceCheck& check,
                        Reconfiguration::Step& next);

// Takes a change of members from WithWhatIsSeen. If it promotes a learner that differs, returns
// one that is refused with kLearnerNotReady.
raft::Payload WithoutDivergedPromotion(const raft::Payload& payload, const DivergenceCheck& check);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_PROMOTION_CHECK_H_
