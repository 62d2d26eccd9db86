// WindowObserver: tells an oracle how clients' writes pass a WriteWindow.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_WINDOW_OBSERVER_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_WINDOW_OBSERVER_H_

#include <cstddef>
#include <cstdint>

namespace lockstep::replica {

// A PremiseObserver that checks fair service also derives from this. Calls must not suspend.
class WindowObserver {
 public:
  virtual ~WindowObserver() = default;
  // Returns an id for the write. `window_max`: the window never grows beyond this cost.
  // `is_held`: the write has to wait, or is refused.
  virtual uint64_t OnWriteArrived(uint64_t client, size_t cost, size_t window_max,
                                  bool is_held) = 0;
  // Also if its fiber is unwound.
  virtual void OnWriteEnded(uint64_t client, uint64_t id) = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_WINDOW_OBSERVER_H_
