// Fork and join for fibers.
#ifndef LOCKSTEP_FRAMEWORK_FIBER_PARALLEL_H_
#define LOCKSTEP_FRAMEWORK_FIBER_PARALLEL_H_

#include <cstddef>

#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"

namespace lockstep::fiber {

// Runs `work(fiber, i)` for every i below `count` at the same time, and waits for all. `name` is a
// literal. Suspends.
template <typename Work>
void RunInParallel(Fiber& fiber, const char* name, size_t count, const Work& work) {
  if (count == 0) return;
  size_t running = count - 1;
  WaitQueue ended;
  Scope scope(fiber.scheduler());
  for (size_t i = 1; i < count; ++i) {
    scope.Spawn(name, [&, i, timeline = fiber.timeline()](Fiber& own) {
      own.set_timeline(timeline);
      own.set_client(fiber.client());
      work(own, i);
      if (--running == 0) ended.WakeOne();
    });
  }
  work(fiber, 0);
  // NOLINTNEXTLINE(bugprone-infinite-loop): the spawned fibers count down
  while (running > 0) ended.Wait(fiber);
}

}  // namespace lockstep::fiber

#endif  // LOCKSTEP_FRAMEWORK_FIBER_PARALLEL_H_
