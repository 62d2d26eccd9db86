#include "framework/replica/crash_file.h"

#include <gtest/gtest.h>

#include "framework/replica/watched_call.h"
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

enum class End { kInCall, kWhileItWaits, kAfterCall };

// One process, which runs a call of that entry and ends there. Returns what its start has found.
std::vector<CrashRecord> RunProcess(Fiber& fiber, runtime::Disk& disk, uint64_t index,
                                    End end = End::kInCall) {
  CrashFile file(disk, ".");
  file.Load(fiber);
  file.Maintain(fiber);
  std::vector<CrashRecord> found = file.Of(kCrashedGroup);
  const auto raw = disk.Open(fiber, "./CRASHES", runtime::OpenMode::kReadWrite).value();
  std::string left(raw->Size(fiber).value(), '\0');
  const auto keep = [&](Fiber& own) { CHECK(raw->Read(own, 0, absl::MakeSpan(left)).ok()); };
  {
    const WatchedCall call(fiber, file,
                           {.program = 1,
                            .group = kCrashedGroup.value(),
                            .index = index,
                            .cause = CrashCause::kSilentEnd});
    fiber::Scope others(fiber.scheduler());
    others.Spawn("other", [&](Fiber& own) {
      { const WatchedCall other(own, file, {.program = 1, .cause = CrashCause::kSilentEnd}); }
      keep(own);
    });
    fiber.Yield();
    if (end == End::kInCall) keep(fiber);
  }
  if (end != End::kAfterCall) CHECK(raw->WriteToCache(0, left).ok());
  return found;
}

TEST_F(CrashFileTest, OnlyTwoEndsInOneCallWithoutAReturnAreACrash) {
  RunInFiber([this](Fiber& fiber) {
    for (const End end :
         {End::kInCall, End::kAfterCall, End::kWhileItWaits, End::kWhileItWaits, End::kInCall})
      EXPECT_TRUE(RunProcess(fiber, disk_, 7, end).empty());
    for (const uint64_t index : {8U, 9U, 7U}) EXPECT_TRUE(RunProcess(fiber, disk_, index).empty());
    for (int start = 0; start < 2; ++start) {
      const std::vector<CrashRecord> found = RunProcess(fiber, disk_, 10, End::kAfterCall);
      ASSERT_EQ(found.size(), 1U);
      EXPECT_EQ(found[0].index, 7U);
      EXPECT_EQ(found[0].cause, CrashCause::kSilentEnd);
    }
  });
}

}  // namespace
}  // namespace lockstep::replica
