#include "net/loop.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <ctime>
#include <future>
#include <memory>
#include <thread>
#include <vector>

#include "framework/base/random.h"
#include "net/signals.h"
#include "net/turn_meter.h"
#include "tests/net/support.h"

namespace lockstep::net {
namespace {

TEST(TurnMeter, ReportsOnlyTheTurnThatTakesMuchCpuTime) {
  struct Reports final : runtime::Trace {
    bool enabled(runtime::TraceLevel) const override { return true; }
    void Emit(runtime::TraceLevel, std::string_view name,
              absl::Span<const runtime::TraceField> fields) override {
      // tests/e2e/support.py looks for these names.
      EXPECT_EQ(name, "loop.long_turn");
      EXPECT_EQ(fields[0].key, "cpu_ms");
      cpu_ms.push_back(std::get<int64_t>(fields[0].value));
    }
    std::vector<int64_t> cpu_ms;
  } reports;
  const auto spend = [](int ms) {
    const auto used = [] {
      timespec time{};
      clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
      return Seconds(time.tv_sec) + Nanoseconds(time.tv_nsec);
    };
    for (const Duration end = used() + Milliseconds(ms); used() < end;) {
    }
  };
  Loop loop;
  TurnMeter meter(loop, reports);
  const auto turn = [&](absl::AnyInvocable<void()> task) {
    loop.Post(std::move(task));
    loop.Stop();
    loop.Run();
  };
  for (int i = 0; i < 30; ++i) turn([&] { spend(10); });
  // lint: allow(sleep) as on a machine that does not run the thread
  turn([] { std::this_thread::sleep_for(Milliseconds(350)); });
  turn([&] { spend(350); });
  ASSERT_EQ(reports.cpu_ms.size(), 1U);
  EXPECT_GE(reports.cpu_ms[0], 300);
}

TEST(Loop, RunsPostsOfManyThreadsInTheOrderOfEach) {
  constexpr int kThreads = 4;
  constexpr int kPosts = 20'000;
  Loop loop;
  std::vector<int> next(kThreads, 0);
  int left = kThreads * kPosts;
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < kPosts; ++i) {
        loop.Post([&, t, i] {
          CHECK_EQ(next[static_cast<size_t>(t)]++, i);
          if (--left == 0) loop.Stop();
        });
      }
    });
  }
  loop.Run();
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(left, 0);
}

TEST(Loop, APostWakesALoopThatSleeps) {
  // Back and forth, so that each side sleeps before the other posts.
  Loop here;
  Loop there;
  std::thread thread([&] { there.Run(); });
  int trips = 0;
  std::function<void()> ping = [&] {
    there.Post([&] {
      here.Post([&] {
        if (++trips < 5000) return ping();
        there.Stop();
        here.Stop();
      });
    });
  };
  here.Post(ping);
  here.Run();
  thread.join();
  EXPECT_EQ(trips, 5000);
}

TEST(Loop, WhoeverAsksASleepingLoopRunsItsFibers) {
  constexpr int kThreads = 3;
  constexpr int kCalls = 5'000;
  struct Call final {
    std::promise<void> answer;
    bool done = false;
  };
  Loop loop({}, Loop::Threads::kOwnAndCallers);
  fiber::Scope scope(loop.scheduler());
  int inside = 0;  // no lock: one thread at a time has the loop
  int here = 0;
  int ended = 0;
  int slept = 0;
  std::vector<std::thread> threads;
  std::atomic<int> left = kThreads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&] {
      for (int i = 0; i < kCalls; ++i) {
        // lint: allow(sleep) while all pause, the loop falls asleep
        if (i % 100 == 0) std::this_thread::sleep_for(Milliseconds(2));
        auto call = std::make_shared<Call>();
        std::future<void> answered = call->answer.get_future();
        const auto task = [&, call] {
          scope.Spawn("call", [&, call](Fiber& fiber) {
            CHECK_EQ(inside++, 0);
            --inside;
            fiber.Yield();  // perhaps to go on on another thread
            ++ended;
            call->done = true;
            call->answer.set_value();
          });
        };
        const bool is_here = loop.RunHere(task, [&] { return call->done; });
        if (!is_here) loop.Post(task);
        answered.get();
        loop.Post([&, is_here] { here += is_here; });
      }
      if (--left == 0) loop.Stop();
    });
  }
  // The loop's own thread is not forgotten, however often others have the loop.
  scope.Spawn("sleeper", [&](Fiber& fiber) {
    for (; slept < 20; ++slept) fiber.SleepFor(Milliseconds(1));
  });
  loop.Run();
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(ended, kThreads * kCalls);
  EXPECT_GT(here, 0);
  EXPECT_GT(slept, 0);
}

TEST(Loop, WhoeverRunsALoopLeavesItTheTimersThatCameMeanwhile) {
  Loop loop({}, Loop::Threads::kOwnAndCallers);
  fiber::Scope scope(loop.scheduler());
  std::thread thread([&] { loop.Run(); });
  const auto sleep_and_stop = [&] {
    scope.Spawn("sleeper", [&](Fiber& fiber) {
      fiber.SleepFor(Milliseconds(5));
      loop.Stop();
    });
  };
  while (!loop.RunHere(sleep_and_stop, [] { return false; })) std::this_thread::yield();
  thread.join();
}

TEST(Loop, StopBeforeRunIsNotForgotten) {
  Loop loop;
  loop.Stop();
  loop.Run();
  bool ran = false;
  loop.Post([&] {
    ran = true;
    loop.Stop();
  });
  loop.Run();
  EXPECT_TRUE(ran) << "and one Stop ends one Run";
}

TEST(Loop, TenThousandTimersFireAndNoneTooEarly) {
  constexpr int kSleepers = 2'000;  // ThreadSanitizer takes no more than 8,128 stacks
  constexpr int kSleeps = 5;
  Loop loop({.stack_bytes = 16 * 1024});
  base::SequentialRandom random(1);
  int fired = 0;
  fiber::Scope scope(loop.scheduler());
  for (int i = 0; i < kSleepers; ++i) {
    scope.Spawn("sleeper", [&](Fiber& f) {
      for (int n = 0; n < kSleeps; ++n) {
        const MonoTime due = f.now() + Nanoseconds(static_cast<int64_t>(random.Below(50'000'000)));
        f.SleepUntil(due);
        CHECK_GE(ReadMonotonicClock(), due);
        if (++fired == kSleepers * kSleeps) loop.Stop();
      }
    });
  }
  loop.Run();
  EXPECT_EQ(fired, kSleepers * kSleeps);
}

TEST(Loop, SleepsAreFinerThanAMillisecond) {
  Loop loop;
  const MonoTime start = loop.scheduler().now();
  Duration fastest = kPatience;
  RunFibers(loop, {[&](Fiber& f) {
              for (int i = 0; i < 50; ++i) {
                const MonoTime before = f.now();
                f.SleepFor(Microseconds(100));
                const Duration slept = f.now() - before;
                EXPECT_GE(slept, Microseconds(100));
                fastest = std::min(fastest, slept);
              }
            }});
  EXPECT_LT(fastest, Microseconds(900)) << "the best of 50, so that a busy machine does not matter";
  EXPECT_GT(loop.scheduler().now(), start);
}

TEST(Loop, AFiberThatNeverWaitsDoesNotKeepOutTimersAndPosts) {
  Loop loop;
  bool posted = false;
  bool slept = false;
  std::thread poster([&] { loop.Post([&] { posted = true; }); });
  RunFibers(loop, {[&](Fiber& f) {
                     while (!posted || !slept) f.Yield();
                   },
                   [&](Fiber& f) {
                     f.SleepFor(Milliseconds(1));
                     slept = true;
                   }});
  poster.join();
}

TEST(Loop, DroppedPostsAreDestroyedAndNotRun) {
  auto token = std::make_shared<int>(0);
  bool ran = false;
  Loop loop;
  loop.Post([token, &ran] { ran = true; });
  EXPECT_EQ(token.use_count(), 2);
  loop.DropPosts();
  EXPECT_EQ(token.use_count(), 1);
  EXPECT_FALSE(ran);
}

TEST(Signals, AreCallsOnTheLoop) {
  Signals signals({SIGINT, SIGTERM});
  Loop loop;
  std::vector<int> seen;
  signals.Deliver(loop, [&](int number) {
    seen.push_back(number);
    if (seen.size() == 1) {
      kill(getpid(), SIGINT);
    } else {
      loop.Stop();
    }
  });
  kill(getpid(), SIGTERM);
  loop.Run();
  EXPECT_EQ(seen, (std::vector<int>{SIGTERM, SIGINT}));
}

}  // namespace
}  // namespace lockstep::net
