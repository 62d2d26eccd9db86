// PostGate: tells the courier where a handler posts, which a message's bytes do not show.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_

#include <string_view>

#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::service {

class PostGate {
 public:
  virtual ~PostGate() = default;
  // Returns at once if the request may be sent. Otherwise the fiber is unwound here, and the
  // handler is called again when the receiver has room.
  virtual void Enter(Fiber& fiber, std::string_view host, std::string_view url) = 0;
  virtual void NoteRetryAfter(std::string_view url, Duration pause) = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_POST_GATE_H_
