// RowSegments: under which prefix this replica keeps the rows of its service.
//
// The prefix is local to the replica, and every state that arrives from outside gets a fresh one.
// Old rows can then never show through a new state, and the change is one commit. The row that
// holds the prefixes (docs/formats.md, "Row segments") is not replicated.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_ROW_SEGMENTS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_ROW_SEGMENTS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/replica/snapshot_store.h"

namespace lockstep::replica {

struct RowSegment final {
  std::string from;  // the first key
  GroupId prefix;

  bool operator==(const RowSegment&) const = default;
};

struct RowSegmentTable final {
  uint64_t generation = 0;           // of the newest prefix
  std::vector<RowSegment> segments;  // one, from the first key on; none before the first state
  std::vector<GroupId> dead;         // prefixes whose rows are to be cleared

  bool operator==(const RowSegmentTable&) const = default;
};

std::string EncodeSegments(const RowSegmentTable& table);
// DATA_LOSS: malformed.
absl::StatusOr<RowSegmentTable> DecodeSegments(std::string_view bytes);

// The rows of any group, with or without segments, for a store that no replica runs on. Suspends.
absl::StatusOr<std::unique_ptr<machine::GroupStore>> OpenGroupRows(Fiber& fiber,
                                                                   machine::OrderedStore& store,
                                                                   GroupId group);

// Owned by the Applier and used by its fiber. Both stores outlive it. The methods suspend.
class RowSegments final {
 public:
  // Waits out back-pressure.
  using Commit = std::function<absl::Status(Fiber&, machine::GroupStore&,
                                            std::unique_ptr<machine::StoreTransaction>)>;

  // REQUIRES: the group's id is below 2^31.
  RowSegments(GroupId group, machine::OrderedStore& whole, machine::GroupStore& store,
              Commit commit);

  // Points the group's store at its rows, and clears what a crash has left behind.
  absl::Status Open(Fiber& fiber);
  // The snapshot, whose beginning was read, becomes the state. Null: an empty state.
  absl::Status Replace(Fiber& fiber, SnapshotReader* reader, const raft::SnapshotMeta& meta);
  // Whether this store has held an earlier state of the group.
  bool was_replaced() const { return table_.generation > 1; }

 private:
  // Writes the service's rows under the prefix, and returns the rows of Column::kSystem.
  absl::StatusOr<std::vector<wire::SnapshotRow>> WriteRows(Fiber& fiber, SnapshotReader& reader,
                                                           GroupId prefix);
  absl::Status Save(Fiber& fiber, std::unique_ptr<machine::StoreTransaction> transaction);
  absl::Status ClearDead(Fiber& fiber);

  const GroupId group_;
  machine::OrderedStore& whole_;
  machine::GroupStore& store_;
  Commit commit_;
  RowSegmentTable table_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_ROW_SEGMENTS_H_
