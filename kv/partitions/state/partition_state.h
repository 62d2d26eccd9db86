// PartitionState: what a replica of a partition has in memory. All of it can be loaded from rows.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_STATE_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_STATE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/ids.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/deleted_runs.h"
#include "kv/partitions/state/lock_table.h"
#include "kv/partitions/state/optimistic_locks.h"
#include "kv/partitions/state/rows.h"
#include "kv/partitions/state/tombstones.h"
#include "kv/partitions/state/usage.h"
#include "kv/partitions/state/vote_book.h"
#include "kv/partitions/state/write_journal.h"

namespace lockstep::ranges {

struct Descriptor final {
  Span range;
  uint64_t epoch = 1;
  Duration lifetime = kTransactionLifetime;
  std::map<NodeId, NodeId> replicas{};  // ids by node (framework/replica/replica_ids.h)
  Stamp resized_at = 0;
  Stamp repaired_at = 0;  // transactions that began by then may have seen writes that are lost

  bool operator==(const Descriptor&) const = default;
};

std::string EncodeDescriptor(const Descriptor& descriptor);
// Nothing if it is malformed.
std::optional<Descriptor> DecodeDescriptor(std::string_view bytes);

// As of the last command, whose batch may not be visible in views yet.
struct PartitionState final {
  Descriptor descriptor;
  Head head;
  LockTable locks;
  VoteBook votes;
  Tombstones tombstones;
  OptimisticLocks optimistic_locks;
  internal::TransferState transfer;

  // Not replicated.
  uint64_t released_at = 0;            // the index of the last command that released locks
  uint64_t tombstones_changed_at = 0;  // an index too
  uint64_t swept_bytes = 0;
  DeletedRuns deleted_runs;
  WriteJournal journal;
  RequestSampler requests;
  uint64_t loaded_at = 0;  // an index

  // Mirrors a row of the open column. DATA_LOSS: it is malformed.
  absl::Status LoadOpenRow(std::string_view row_key, std::string_view row);
  bool is_exporting() const { return transfer.phase() == internal::TransferState::EXPORTING; }
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_PARTITION_STATE_H_
