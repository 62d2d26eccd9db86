#include "sim/cluster/premises/flush_watch.h"

#include "framework/wire/codec.h"
#include "sim/cluster/premises/replica_premises.h"

namespace lockstep::sim {

void FlushWatch::Attach(replica::NodeOptions& options) {
  options.open_store = [open = options.open_store, observer = options.observer](
                           Fiber& fiber, runtime::Environment& environment,
                           const std::string& directory) {
    auto store = open(fiber, environment, directory);
    if (store.ok()) dynamic_cast<FlushWatch&>(**store).observer_ = observer;
    return store;
  };
}

void FlushWatch::OnFlushed(GroupId group, const std::optional<std::string>& applied_row) const {
  auto* const premises = dynamic_cast<ReplicaPremises*>(replica::PremisesOf(observer_, group));
  if (premises == nullptr) return;
  premises->OnFlushed(applied_row ? wire::DecodeSnapshotMeta(*applied_row).value().index
                                  : raft::Index(0));
}

}  // namespace lockstep::sim
