#include "workloads/kv/rights_log.h"

#include <gtest/gtest.h>

namespace lockstep::kv {
namespace {

TEST(RightsLog, WhatWasGivenMustBeAllowedAndWhatWasTakenMustNot) {
  RightsLog log;
  Fact right;
  uint64_t began = log.Now();
  log.Refused(right, began, "too early");
  right.beginning = log.Now();
  log.Allowed(right, began, "meanwhile");
  log.Refused(right, began, "meanwhile");
  right.begun = log.Now();
  log.Refused(right, began, "called before it was given");
  began = log.Now();
  log.Allowed(right, began, "held");
  right.ending = log.Now();
  log.Refused(right, began, "called before it was taken");
  log.Allowed(right, began, "called before it was taken");
  right.ended = log.Now();
  log.Allowed(right, began, "called before it was taken");
  EXPECT_FALSE(log.violation().has_value());
  log.Allowed(right, log.Now(), "late");
  ASSERT_TRUE(log.violation().has_value());
  EXPECT_EQ(log.violation()->verdict,
            "late was allowed, although the right to it had been taken away");
}

TEST(RightsLog, RefusalOfWhatIsHeldIsAViolation) {
  RightsLog log;
  const Fact right{.beginning = log.Now(), .begun = log.Now()};
  log.Refused(right, log.Now(), "it");
  EXPECT_EQ(log.violation()->oracle, "rights");
}

TEST(RightsLog, NobodyHasWhatWasNeverGiven) {
  RightsLog log;
  log.Refused(Fact(), log.Now(), "it");
  EXPECT_FALSE(log.violation().has_value());
  log.Allowed(Fact(), log.Now(), "it");
  EXPECT_TRUE(log.violation().has_value());
}

TEST(RightsLog, WhatMayBeGivenOnceMoreProvesNothing) {
  RightsLog log;
  Fact right{.beginning = log.Now(), .begun = log.Now(), .is_stray = true};
  right.ending = log.Now();
  right.ended = log.Now();
  log.Allowed(right, log.Now(), "it");
  EXPECT_FALSE(log.violation().has_value());
}

}  // namespace
}  // namespace lockstep::kv
