#include "kv/api/watch/local_watch.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/kv/api/watch_testing.h"

namespace lockstep::kv {
namespace {

TEST_F(WatchTest, ServicesOfTheNodeWatchToo) {
  Put("a", "1");
  WatchHub hub(group_, environment_.parts, {.cluster = ClusterId(11), .limits = {}});
  Lines heard;
  fiber::Scope scope(kv_.machine.scheduler());
  scope.Spawn("lock", [&](Fiber& fiber) {
    const auto create = CreateOf("a", "", 2);
    LocalWatch watch(hub, create.create_request());
    while (const auto response = watch.Next(fiber, fiber.now() + Seconds(5))) {
      heard.push_back(Show(*response));
    }
    heard.push_back("end");
  });
  kv_.machine.scheduler().RunReady();
  const std::string large(600'000, 'x');
  for (int i = 0; i < 5; ++i) Put("a", large);
  Delete("a");
  Pass(Seconds(6));
  ASSERT_GE(heard.size(), 4u);
  EXPECT_EQ(heard[0], "0 created @2");
  EXPECT_EQ(heard[1], "0 @2: put a=1");
  EXPECT_EQ(heard[heard.size() - 2].substr(heard[heard.size() - 2].size() - 8), "delete a");
  EXPECT_EQ(heard.back(), "end");
}

// A store that is slow to answer whoever reads of the past.
class SlowReads final : public runtime::FaultPoints {
 public:
  bool Fire(std::string_view site) override { return site == "watch.slow_read"; }
};

TEST_F(WatchTest, WhoCatchesUpWhenTheOthersHaveLeftHearsOfWhatTheyHeard) {
  Put("a", "1");
  SlowReads slow_reads;
  const runtime::Environment& given = environment_.parts;
  runtime::Environment slow{given.node,    given.shard,   given.scheduler, given.clock,
                            given.random,  given.network, given.disk,      given.offload,
                            given.mailbox, slow_reads,    given.trace};
  WatchHub hub(group_, slow, {.cluster = ClusterId(11), .limits = {}});
  fiber::Scope scope(kv_.machine.scheduler());
  Lines heard;
  const auto listen = [&](int64_t start, int count) {
    scope.Spawn("listener", [&, start, count](Fiber& fiber) {
      const auto create = CreateOf("a", "", start);
      LocalWatch watch(hub, create.create_request());
      for (int i = 0; i < count; ++i) {
        if (const auto response = watch.Next(fiber, kNoDeadline)) heard.push_back(Show(*response));
      }
    });
    kv_.machine.scheduler().RunReady();
  };
  listen(0, 2);   // is level, and leaves after the next put
  listen(2, 10);  // is being read for
  EXPECT_EQ(heard, Lines({"0 created @2", "0 created @2"}));
  Put("a", "2");
  Pass(Seconds(1));
  EXPECT_EQ(heard, Lines({"0 created @2", "0 created @2", "0 @3: put a=2", "0 @2: put a=1",
                          "0 @3: put a=2"}));
}

}  // namespace
}  // namespace lockstep::kv
