// Tells the oracle "log compaction" how far each group's store has been flushed.
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_FLUSH_WATCH_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_FLUSH_WATCH_H_

#include "framework/node/node_options.h"

namespace lockstep::sim {

// A base of the stores that StoreAmbush::Watch opens.
class FlushWatch {
 public:
  virtual ~FlushWatch() = default;

  // Connects the stores of the options to their observer, if they have one.
  static void Attach(replica::NodeOptions& options);

 protected:
  // `applied_row`: what a power loss would leave of the group's applied index.
  void OnFlushed(GroupId group, const std::optional<std::string>& applied_row) const;

 private:
  replica::ReplicaObserver* observer_ = nullptr;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_FLUSH_WATCH_H_
