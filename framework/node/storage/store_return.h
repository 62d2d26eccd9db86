// StoreReturn: a state that was set aside, taken back if it is whole and nobody sends another. As a
// whole, or, if some groups of the shard have gone on without it, of those that still wait.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_RETURN_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_RETURN_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/shard.h"
#include "framework/node/storage/store_reader.h"

namespace lockstep::replica {

// Why that is safe: the state at some index is the same on every node, whoever applied it, and what
// this node has promised meanwhile rests on its log and on its vote. All that is needed is that the
// log goes on where the state ends.
// Belongs to RunNode; outlives the shards that it is given.
class StoreReturn final {
 public:
  // `aside`: where the store is kept, and what becomes of it (store_care.h).
  StoreReturn(runtime::Environment& environment, const StoreReader& reader, std::string aside)
      : environment_(environment), reader_(reader), aside_(std::move(aside)) {}

  // Returns when the store should be taken back, and never if it should not. Says now and then what
  // an operator has to do if no member sends a state. Suspends.
  void Await(Fiber& fiber, Shard& shard);

 private:
  bool IsWanted(Fiber& fiber, Shard& shard, const std::vector<GroupId>& groups);
  // Whether the log goes on where the store ends, of every group. `waiting`: the groups of which it
  // does and that have no state.
  absl::StatusOr<bool> Fits(Fiber& fiber, machine::OrderedStore& store, Shard& shard,
                            const std::vector<GroupId>& groups, std::vector<GroupId>& waiting);
  // Gives the replica the state that `view` shows, as if its leader had sent it.
  absl::Status Install(Fiber& fiber, Replica& replica, const machine::StoreView& view);
  void TellOperator();

  runtime::Environment& environment_;
  const StoreReader& reader_;
  const std::string aside_;
  bool is_of_no_use_ = false;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_STORE_RETURN_H_
