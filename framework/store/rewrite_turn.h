// RewriteTurn: limits how many real stores of a process rewrite their files at once.
//
// A rewrite opens its database again beside the open one, which takes about 40 more descriptors.
// A store that cannot get them refuses writes from then on.
#ifndef LOCKSTEP_FRAMEWORK_STORE_REWRITE_TURN_H_
#define LOCKSTEP_FRAMEWORK_STORE_REWRITE_TURN_H_

#include <cstdint>

#include "framework/fiber/scheduler.h"

namespace lockstep::store {

// A place in the queue, first come first served. Not for simulated stores.
class RewriteTurn final {
 public:
  RewriteTurn();
  RewriteTurn(const RewriteTurn&) = delete;
  RewriteTurn& operator=(const RewriteTurn&) = delete;
  ~RewriteTurn();

  // Suspends until the rewrite may begin. The turn lasts until the object is destroyed.
  void Await(Fiber& fiber) const;

 private:
  uint64_t ticket_ = 0;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_REWRITE_TURN_H_
