// WriteLanes: makes a node's writes to the same documents take turns. Without it, n concurrent
// updates of one counter would be planned and proposed about n * n / 2 times.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_WRITE_LANES_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_WRITE_LANES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "framework/fiber/sync.h"

namespace lockstep::docs {

class WriteLanes final {
  struct Lane final {
    fiber::Semaphore free{1};
    uint64_t turns = 0;
  };

 public:
  // Holds a lane until it is destroyed. Must not outlive the lanes.
  class Turn final {
   public:
    // Suspends until the lane is free, or until the deadline.
    Turn(Fiber& fiber, WriteLanes& lanes, const std::string& name, MonoTime deadline)
        : lane_(lanes.Share(name)),
          is_granted_(lane_->free.Acquire(fiber, deadline)),
          number_(++lane_->turns) {}
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    ~Turn() {
      if (is_granted_) lane_->free.Release();
    }
    bool is_granted() const { return is_granted_; }
    // Counts from 1 since the lane was last idle.
    uint64_t number() const { return number_; }

   private:
    const std::shared_ptr<Lane> lane_;
    const bool is_granted_;
    const uint64_t number_;
  };

 private:
  // A lane exists while a Turn holds it or waits for it.
  std::shared_ptr<Lane> Share(const std::string& name) {
    if (auto lane = lanes_[name].lock()) return lane;
    std::shared_ptr<Lane> lane(new Lane(), [this, name](Lane* unused) {
      lanes_.erase(name);
      delete unused;
    });
    lanes_[name] = lane;
    return lane;
  }

  std::map<std::string, std::weak_ptr<Lane>> lanes_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_WRITE_LANES_H_
