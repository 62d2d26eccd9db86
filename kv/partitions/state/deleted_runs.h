// DeletedRuns: a cache of ranges in which every key is deleted, such as the consumed part of a
// queue. Queries fill it and skip them. It is not replicated, so no command's result depends on it.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_DELETED_RUNS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_DELETED_RUNS_H_

#include <string>
#include <vector>

#include "kv/partitions/state/lock_table.h"

namespace lockstep::ranges {

// No key from `begin` up to `end` exists at `stamp`, has a later version, or has a write lock.
struct DeletedRun final {
  std::string begin;
  std::string end;  // equal to `begin` in an empty run; never unbounded
  Stamp stamp = 0;
};

class DeletedRuns final {
 public:
  // The run that leads furthest from the key for a reader at the stamp; it may be empty.
  DeletedRun Find(const std::string& key, Stamp at) const;
  void Add(DeletedRun run);
  // Ends each run before the first of these keys.
  void Cut(const Changes& changes);

 private:
  std::vector<DeletedRun> runs_;  // the oldest first
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_DELETED_RUNS_H_
