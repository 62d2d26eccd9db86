#include "framework/service/event_waits.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "framework/service/rows.h"

namespace lockstep::service {
namespace {

// Its event comes after 1 ms. Its first answer, which is from before the event, takes 5 ms.
class GroupWithLateAnswer final : public GroupLink {
  absl::StatusOr<std::string> Run(Fiber& fiber, GroupCall call, MonoTime /*deadline*/) override {
    if (call.verb == GroupCall::Verb::kAwaitApplied) {
      fiber.SleepFor(call.index == 1 ? Milliseconds(1) : Seconds(1));
      return Pack(call.index);
    }
    if (std::exchange(has_answered_, true)) return Pack(uint64_t{1});
    fiber.SleepFor(Milliseconds(5));
    return Pack(uint64_t{0});
  }

  bool has_answered_ = false;
};

TEST(EventWaits, ALateAnswerHidesNoEvent) {
  fiber::Scheduler scheduler;
  GroupWithLateAnswer group;
  EventWaits waits(scheduler, group);
  bool has_retried = false;
  fiber::Scope calls(scheduler);
  calls.Spawn("call", [&](Fiber& fiber) {
    const MonoTime until = fiber.now() + Milliseconds(500);
    EXPECT_TRUE(waits.Await(fiber, {}, until, [&] { has_retried = true; }).ok());
  });
  for (scheduler.RunReady(); calls.size() > 0; scheduler.RunReady())
    scheduler.AdvanceTo(scheduler.next_deadline());
  EXPECT_TRUE(has_retried);
}

}  // namespace
}  // namespace lockstep::service
