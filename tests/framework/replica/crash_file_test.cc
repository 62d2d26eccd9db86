#include "framework/replica/crash_file.h"

#include <gtest/gtest.h>

#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

constexpr GroupId kCrashedGroup(4);

class CrashFileTest : public testing::Test {
 protected:
  void Add(CrashCause cause, uint64_t index = 7) {
    file_.Add({.program = 1,
               .group = kCrashedGroup.value(),
               .index = index,
               .cause = cause,
               .culprit = {.call = 2, .handler = 3}});
  }
  CrashRecord Only() const { return file_.Of(kCrashedGroup).at(0); }

  MemoryDisk disk_;
  CrashFile file_{disk_, "."};
};

TEST_F(CrashFileTest, ASlowEntryCountsEachCrashOnce) {
  RunInFiber([this](Fiber& fiber) {
    file_.Maintain(fiber);
    for (int crashes = 1; crashes <= 2; ++crashes) {
      Add(CrashCause::kEndlessLoop);
      Add(CrashCause::kOutOfMemory);
      EXPECT_EQ(Only().cause, CrashCause::kOutOfMemory);
      EXPECT_EQ(Only().count, crashes);
    }
  });
}

TEST_F(CrashFileTest, ASlowCallCountsOnlyForTheNextProcess) {
  RunInFiber([this](Fiber& fiber) {
    file_.Maintain(fiber);
    Add(CrashCause::kEndlessLoop, /*index=*/0);
    EXPECT_EQ(file_.CountCallsOf(1, 3), 0U);
    CrashFile next(disk_, ".");
    next.Load(fiber);
    EXPECT_EQ(next.CountCallsOf(1, 3), 1U);
  });
}

}  // namespace
}  // namespace lockstep::replica
