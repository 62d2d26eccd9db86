// StaggeredBackup: copies the partitions one at a time, while they split and merge.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_STAGGERED_BACKUP_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_STAGGERED_BACKUP_H_

#include <map>
#include <memory>
#include <vector>

#include "kv/partitions/coverage.h"
#include "workloads/cluster/conformance/models/split_keyspace.h"

namespace lockstep::mixed {

class StaggeredBackup final {
 public:
  explicit StaggeredBackup(SplitKeyspace& keyspace) : keyspace_(keyspace) {}

  // Returns whether it has all partitions now.
  bool CopyAnother();
  // Keys have changed their owner, so the copies may lack them.
  void NoteHandover() { may_have_gap_ = true; }
  // The backup is refused for a true reason, or restores the rows of the moment that it began.
  void Judge(const std::vector<ranges::Partition>& map);

 private:
  void Restore(const std::vector<ranges::CoveredSpan>& spans);

  SplitKeyspace& keyspace_;
  Script& script_ = keyspace_.script;
  const ranges::Stamp cut_ = keyspace_.now;
  std::map<GroupId, std::unique_ptr<LonePartition>> stores_;
  std::vector<ranges::PartitionCopy> copies_;
  ranges::Stamp horizon_ = 0;
  ranges::Stamp oldest_open_ = ranges::kNewest;
  bool may_have_gap_ = false;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_STAGGERED_BACKUP_H_
