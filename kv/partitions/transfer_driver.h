// Carries out a split or a merge (kv/partitions/state/transfer.h) on the node that leads its
// source.
//
// The driver keeps nothing that a crash could lose, and two may run at once.
#ifndef LOCKSTEP_KV_PARTITIONS_TRANSFER_DRIVER_H_
#define LOCKSTEP_KV_PARTITIONS_TRANSFER_DRIVER_H_

#include <optional>

#include "absl/status/statusor.h"
#include "kv/partitions/partitions.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/settler.h"

namespace lockstep::ranges {

struct Transfer final {
  Stamp id = 0;
  GroupId source;
  GroupId target;
  Span span;
};

struct Handover final {
  // With their new ranges and epochs.
  Partition source;
  Partition target;
  uint64_t copied_bytes = 0;
  std::optional<MonoTime> frozen_at{};  // unless an earlier driver released the span
};

internal::TransferStep StepOf(const Transfer& transfer, internal::TransferStep::Kind kind);

// Repeats the step a few times if it gets no answer. ABORTED: the partition is at another transfer.
// Suspends.
absl::StatusOr<internal::Result> ProposeStep(Fiber& fiber, Partitions& partitions, GroupId group,
                                             internal::TransferStep step);

// Copies the rows and hands the span over. CANCELLED: the transfer has been given up. After any
// other error it has to be repeated. Suspends.
absl::StatusOr<Handover> HandOver(Fiber& fiber, Partitions& partitions, Settler& settler,
                                  const Transfer& transfer);

// Deletes the copy that is not needed. Suspends. REQUIRES: HandOver returned OK or CANCELLED.
absl::Status CleanUp(Fiber& fiber, Partitions& partitions, const Transfer& transfer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_TRANSFER_DRIVER_H_
