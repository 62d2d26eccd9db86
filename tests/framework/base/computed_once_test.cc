#include "framework/base/computed_once.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <latch>
#include <thread>

namespace lockstep::base {
namespace {

TEST(ComputedOnce, EachLambdaHasOneValue) {
  static int calls = 0;
  const auto first = [] { return ++calls; };
  EXPECT_EQ(ComputedOnce(first), 1);
  EXPECT_EQ(ComputedOnce([] { return ++calls; }), 2);
  EXPECT_EQ(ComputedOnce(first), 1);
}

TEST(ComputedOnce, AChildComputesWhatTheForkInterrupted) {
#ifdef __SANITIZE_THREAD__
  GTEST_SKIP() << "ThreadSanitizer replaces pthread_once";
#endif
  static std::latch started(1);
  static std::latch forked(1);
  const auto process_id = [] {
    if (!started.try_wait()) {
      started.count_down();
      forked.wait();
    }
    return getpid();
  };
  const std::jthread thread([&] { EXPECT_EQ(ComputedOnce(process_id), getpid()); });
  started.wait();
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);  // ends a child that hangs
    _exit(ComputedOnce(process_id) == getpid() ? 0 : 1);
  }
  forked.count_down();
  ASSERT_GT(child, 0);
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace lockstep::base
