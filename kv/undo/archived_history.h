// ArchivedHistory: the History of a keyspace whose earlier part comes from the log archive.
#ifndef LOCKSTEP_KV_UNDO_ARCHIVED_HISTORY_H_
#define LOCKSTEP_KV_UNDO_ARCHIVED_HISTORY_H_

#include <utility>

#include "kv/undo/archive_replay.h"
#include "kv/undo/keyspace_history.h"
#include "kv/undo/partition_history.h"

namespace lockstep::undo {

// It serves one Undo, which must have `request()`. Borrows the live history.
class ArchivedHistory final : public History {
 public:
  ArchivedHistory(KeyspaceHistory& live, ArchivedChanges archived)
      : live_(live), keyspace_(&live), archived_(std::move(archived)) {}
  ArchivedHistory(PartitionHistory& live, ArchivedChanges archived)
      : live_(live), partitions_(&live), archived_(std::move(archived)) {}

  const Request& request() const { return archived_.request; }

  // OUT_OF_RANGE: the keyspace is compacted beyond the archive's end. FAILED_PRECONDITION: the
  // archive is that of a copy of the cluster.
  absl::Status Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) override;

  absl::StatusOr<Present> ReadPresent(Fiber& fiber) override { return live_.ReadPresent(fiber); }
  absl::StatusOr<int64_t> RevisionBefore(Fiber& fiber, int64_t time_ms) override {
    return live_.RevisionBefore(fiber, time_ms);
  }
  absl::StatusOr<bool> Apply(Fiber& fiber, std::span<const Write> writes) override {
    return live_.Apply(fiber, writes);
  }
  absl::StatusOr<std::vector<WriteState>> Check(Fiber& fiber,
                                                std::span<const Write> writes) override {
    return live_.Check(fiber, writes);
  }
  absl::StatusOr<std::optional<int64_t>> ReadRoom(Fiber& fiber) override {
    return live_.ReadRoom(fiber);
  }
  std::string Describe(const Change& change) const override { return live_.Describe(change); }

 private:
  // Returns the revision up to which the live history is to be read.
  absl::StatusOr<int64_t> CheckIsSameCluster(Fiber& fiber);
  absl::Status AddLiveChanges(Fiber& fiber, int64_t until);
  absl::Status FindEndedLeases(Fiber& fiber);
  absl::Status CompareValues(Fiber& fiber);

  History& live_;
  // One of these is `live_`, and the other is null.
  KeyspaceHistory* keyspace_ = nullptr;
  PartitionHistory* partitions_ = nullptr;
  ArchivedChanges archived_;
  bool is_current_ = false;
};

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_ARCHIVED_HISTORY_H_
