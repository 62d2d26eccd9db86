// CheckedPartition: a partition's state machine on a store in memory, beside its reference model.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_CHECKED_PARTITION_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_CHECKED_PARTITION_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "framework/store/memory_store.h"
#include "kv/partitions/state/partition_machine.h"
#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::system {

// Each method returns how the machine differs from the model. Nothing suspends.
class CheckedPartition final {
 public:
  CheckedPartition(Fiber& fiber, const ranges::Descriptor& descriptor);

  // Adds the command to the open batch. `junk` follows its bytes and must make them unreadable.
  absl::StatusOr<ranges::internal::Result> Apply(const ranges::internal::Command& command,
                                                 ranges::Stamp time, const std::string& junk = "");
  // Makes the batch visible to queries.
  absl::Status EndBatch();
  // Reads the visible state, also while a batch is open. Searches for garbage are not judged.
  absl::StatusOr<ranges::internal::Answer> Query(const ranges::internal::Query& query);
  // Ends the batch, compares the rows, and loads the machine from them.
  absl::Status Reload();

  // These leave the state as it is. The machine must return the error of a failed read.
  absl::Status CheckFailedRead(const ranges::internal::Command& command,
                               const ranges::internal::Query& query, int good_reads);
  // With the column's values garbled, or with rows that have no key, the command and the query must
  // fail with DATA_LOSS or give their usual results. The query reads the state before the command.
  absl::Status CheckMalformedRows(const ranges::internal::Command& command,
                                  const ranges::internal::Query& query, machine::Column column,
                                  bool adds_rows);
  // The machine's own check must notice the row.
  absl::Status CheckCorruptRow(machine::Column column, const std::string& key,
                               const std::string& value);

  PartitionModel& model() { return model_; }
  machine::GroupStore& rows() { return *rows_; }

 private:
  Fiber& fiber_;
  const ranges::Descriptor descriptor_;
  PartitionModel model_;
  std::optional<PartitionModel> before_batch_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::unique_ptr<machine::StoreTransaction> batch_;
  ranges::PartitionMachine machine_{descriptor_};
};

// The start of its bytes, with C escapes.
std::string ShowMessage(const google::protobuf::MessageLite& message);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_PARTITION_CHECKED_PARTITION_H_
