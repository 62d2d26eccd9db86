// WaitingPulls: wakes the long polls of the namespaces that have changed, so that a write costs the
// same however many other users are waiting.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_WAITING_PULLS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_WAITING_PULLS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "framework/fiber/sync.h"
#include "lockstep/group.h"

namespace lockstep::docs {

class WaitingPulls final {
 public:
  // Hears of every change to its scope that is applied while it exists, and sometimes of others.
  class Waiter final {
   public:
    Waiter(WaitingPulls& pulls, std::string scope);
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;
    ~Waiter() { pulls_.waiters_.erase(entry_); }

    // False at the deadline. Suspends.
    bool Wait(Fiber& fiber, MonoTime deadline) { return changed_.Wait(fiber, deadline); }

   private:
    WaitingPulls& pulls_;
    fiber::Event changed_;
    const std::multimap<std::string, fiber::Event*>::iterator entry_;
  };

  WaitingPulls(fiber::Scheduler& scheduler, Group group)
      : group_(std::move(group)), worker_(scheduler) {}

 private:
  void Run(Fiber& fiber);
  // An error: any scope may have changed.
  absl::Status WakeChanged(Fiber& fiber);

  const Group group_;
  std::multimap<std::string, fiber::Event*> waiters_;
  uint64_t told_ = 0;  // the last index whose waiters were woken
  fiber::WaitQueue has_waiters_;
  fiber::Scope worker_;  // last: its fiber uses all of the above
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_WAITING_PULLS_H_
