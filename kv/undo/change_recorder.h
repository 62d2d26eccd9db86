// ChangeRecorder: watches one replay of the log archive, and keeps the changes that an undo needs
// before the replayed commands drop them.
#ifndef LOCKSTEP_KV_UNDO_CHANGE_RECORDER_H_
#define LOCKSTEP_KV_UNDO_CHANGE_RECORDER_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "framework/node/node_options.h"
#include "kv/undo/collected_changes.h"
#include "kv/undo/undo.h"

namespace lockstep::undo {

struct ArchivedChanges final {
  // Without time spans. For an etcd keyspace, it has revisions for the times that the archive
  // reaches.
  Request request;
  CollectedChanges changes;  // up to the archive's end
  int64_t end_time_ms = 0;   // of that revision, in an etcd keyspace
};

class ChangeRecorder {
 public:
  virtual ~ChangeRecorder() = default;

  // Hooks into a restore, which this object must outlive. The restore then ends with RecordingDone.
  virtual void Configure(replica::NodeOptions& options) = 0;
  // Nothing: it needs all groups.
  virtual std::optional<GroupId> only_group() const = 0;
  // Whether the restore has failed because the backup's history begins after the request's.
  virtual bool is_too_late() const = 0;
  // Call it once, after RecordingDone. OUT_OF_RANGE: the archive ends before the request begins.
  virtual absl::StatusOr<ArchivedChanges> Finish() = 0;
};

inline absl::Status RecordingDone() {
  return absl::CancelledError("the copy is of no further use");
}

// The request has no time span. `backup_ms`: when the backup was taken.
std::unique_ptr<ChangeRecorder> RecordKeyspace(GroupId group, Request request, int64_t backup_ms);
// Its Configure REQUIRES options that can restore the whole key-value store.
std::unique_ptr<ChangeRecorder> RecordPartitions(Request request);

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_CHANGE_RECORDER_H_
