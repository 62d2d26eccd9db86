// LonePartition: a partition's machine on a store in memory.
//
// Some requests are first tried with each of their reads failing in turn, which must fail them.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_LONE_PARTITION_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_LONE_PARTITION_H_

#include <memory>
#include <vector>

#include "framework/store/memory_store.h"
#include "kv/partitions/client/client.h"
#include "kv/partitions/state/partition_machine.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

class LonePartition final {
 public:
  using Result = ranges::internal::Result;

  struct Pages final {
    Result::Code code = Result::DONE;
    std::vector<ranges::Change> found;
  };

  LonePartition(Script& script, ranges::Descriptor first);

  Result Apply(const ranges::internal::Command& command, ranges::Stamp time);
  // Reads `view`, or else the newest state.
  ranges::internal::Answer Query(const ranges::internal::Query& query,
                                 const machine::StoreView* view = nullptr);
  // The rows at `at`, or with `after` the changes since then.
  Pages ReadAll(const ranges::Span& span, ranges::Stamp at, ranges::Stamp after = 0);
  // Also checks the machine's invariants.
  void Reload();
  std::unique_ptr<LonePartition> Copy();

  const ranges::Descriptor& first() const { return first_; }
  machine::GroupStore& rows() { return *rows_; }

 private:
  using Attempt = absl::FunctionRef<absl::StatusOr<std::string>(machine::StoreTransaction&)>;
  std::string FailEachRead(Attempt attempt);

  Script& script_;
  const ranges::Descriptor first_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  ranges::PartitionMachine machine_{first_};
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_LONE_PARTITION_H_
