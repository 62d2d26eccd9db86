// PartitionMachine: the state machine of one partition.
//
// Commands, queries and results are the messages of kv/partitions/proto/partition.proto. An entry's
// time is its stamp, so the group must be stamped (framework/replica/stamping.h).
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_MACHINE_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_MACHINE_H_

#include <memory>
#include <string>
#include <string_view>

#include "framework/machine/state_machine.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

class PartitionMachine final : public machine::StateMachine {
 public:
  // `first`: what the partition begins with, the same on all replicas. The first command stores it.
  explicit PartitionMachine(Descriptor first);
  ~PartitionMachine() override;

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override;
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override;
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override;
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override;

  // Reads the descriptor, the locks and the unfinished votes. Suspends.
  absl::StatusOr<PartitionState> StateOf(Fiber& fiber, const machine::StoreView& view) const;

 private:
  void TellFacts(uint32_t votes_max, internal::Facts& facts) const;

  const Descriptor first_;
  PartitionState state_;
  const std::unique_ptr<internal::Command> command_;  // reused, which spares most allocations
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_MACHINE_H_
