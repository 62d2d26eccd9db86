// FairShare: the oracle of one replica's write window. It keeps its own account of open writes.
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_FAIR_SHARE_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_FAIR_SHARE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {

class FairShare final {
 public:
  // The arguments are those of replica::WindowObserver.
  BrokenPremise Check(uint64_t client, size_t cost, size_t window_max, bool is_held) const {
    size_t own = 0;
    for (auto at = open_.lower_bound({client, 0});
         at != open_.end() && at->first.first == client && own <= window_max; ++at) {
      own += at->second;
    }
    if (own == 0 && is_held) {
      return PremiseFails("fair share", "holds back the only write of a client, beside ",
                          open_.size(), " writes of others");
    }
    if (own > 0 && own + cost > window_max && !is_held) {
      return PremiseFails("fair share", "lets one client have writes of cost ", own + cost,
                          " under way, but its window is at most ", window_max);
    }
    return std::nullopt;
  }
  uint64_t Open(uint64_t client, size_t cost) {
    open_[{client, ++last_id_}] = cost;
    return last_id_;
  }
  void Close(uint64_t client, uint64_t id) { open_.erase({client, id}); }

 private:
  std::map<std::pair<uint64_t, uint64_t>, size_t> open_;  // costs by client and id
  uint64_t last_id_ = 0;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_FAIR_SHARE_H_
