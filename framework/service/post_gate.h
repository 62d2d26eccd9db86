// PostGate: tells the courier where a handler posts, which a message's bytes do not show, and
// lends the handler what its calls share.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_

#include <memory>
#include <string_view>

#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::edge {
class OutsidePool;
}

namespace lockstep::service {

class CallKeys;

class PostGate {
 public:
  struct Terms final {
    std::shared_ptr<edge::OutsidePool> pool{};
    CallKeys* keys = nullptr;  // null if the message has no call keys
    bool may_repeat = false;   // whether the receiver must expect a request twice
  };

  virtual ~PostGate() = default;
  // Returns at once if the request may be sent. Otherwise the fiber is unwound here, and the
  // handler is called again when the receiver has room.
  virtual void Enter(Fiber& fiber, std::string_view host, std::string_view url) = 0;
  virtual void NoteRetryAfter(std::string_view url, Duration pause) = 0;
  virtual Terms terms() = 0;
  // Suspends until the message remembers the calls in `Terms::keys`, also under a later leader.
  virtual void StoreCalls(Fiber& fiber) = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_
