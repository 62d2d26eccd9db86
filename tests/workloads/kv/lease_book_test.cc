#include "workloads/kv/lease_book.h"

#include <gtest/gtest.h>

#include <string>

#include "workloads/kv/lost_time.h"

namespace lockstep::kv {
namespace {

// Times are in seconds here.
constexpr int64_t kSecond = 1'000'000'000;

class LeaseBookTest : public testing::Test {
 protected:
  LeaseBookTest() {
    book_.Granted(7, 10 * kSecond, 0, kSecond);
    book_.Put("a", 7, 2, kSecond);
    book_.Put("b", 7, 3, kSecond);
  }
  std::string Oracle() const { return book_.violation() ? book_.violation()->oracle : ""; }
  void Saw(const SeenKeys& seen, int64_t at) {
    book_.Saw(seen, 9, at * kSecond, [](int64_t, int64_t) { return int64_t{0}; });
  }

  LeaseBook book_{{.drift_percent = 0, .slack = kSecond}};
};

TEST_F(LeaseBookTest, WhatMustBeThereIsNoContradiction) {
  Saw({{"a", 7}, {"b", 7}}, 11);
  EXPECT_EQ(book_.Ended({}), std::vector<int64_t>{7});
  book_.SawEnd(7, {}, 12 * kSecond);
  Saw({}, 13);
  EXPECT_EQ(Oracle(), "");
  EXPECT_EQ(book_.dead(), std::vector<int64_t>{7});
}

TEST_F(LeaseBookTest, NoticesAnEndThatIsTooEarly) {
  book_.SawEnd(7, {}, 9 * kSecond);
  EXPECT_EQ(Oracle(), "lease: not early");
}

TEST_F(LeaseBookTest, NoticesALeaseThatIsThereForTooLong) {
  Saw({{"a", 7}, {"b", 7}}, 13);
  EXPECT_EQ(Oracle(), "lease: not late");
}

TEST_F(LeaseBookTest, NoticesAKeyThatStays) {
  EXPECT_EQ(book_.Ended({{"b", 7}}), std::vector<int64_t>{7});
  book_.SawEnd(7, {{"b", 7}}, 11 * kSecond);
  EXPECT_EQ(Oracle(), "lease: together");
}

TEST_F(LeaseBookTest, NoticesThatAMovedKeyGoesWithItsOldLease) {
  book_.Granted(8, 50 * kSecond, 0, kSecond);
  book_.Put("b", 8, 4, kSecond);
  book_.SawEnd(7, {}, 11 * kSecond);
  EXPECT_EQ(Oracle(), "");
  EXPECT_EQ(book_.Ended({}), std::vector<int64_t>{8});
  book_.SawEnd(8, {}, 11 * kSecond);
  EXPECT_EQ(Oracle(), "lease: not early");
}

TEST_F(LeaseBookTest, NoticesALeaseThatComesBack) {
  book_.ToldGone(7, 12 * kSecond);
  EXPECT_EQ(Oracle(), "");
  book_.Renewed(7, 13 * kSecond, 14 * kSecond);
  EXPECT_EQ(Oracle(), "lease: dead");
}

TEST_F(LeaseBookTest, NoticesKeysThatOutliveARevokedLease) {
  book_.RevokeSent(7);
  book_.ToldGone(7, 2 * kSecond);
  EXPECT_EQ(Oracle(), "") << "it was asked for";
  Saw({{"a", 7}, {"b", 7}}, 3);
  EXPECT_EQ(Oracle(), "lease: dead");
}

TEST_F(LeaseBookTest, NoticesTooLittleTimeLeft) {
  book_.ToldTimeLeft(7, 5 * kSecond, 5 * kSecond);
  EXPECT_EQ(Oracle(), "");
  book_.ToldTimeLeft(7, 4 * kSecond, 5 * kSecond);
  EXPECT_EQ(Oracle(), "lease: time left");
}

TEST_F(LeaseBookTest, ExpectsNothingOfWhatItForgot) {
  book_.ForgetKey("a");
  Saw({{"b", 7}}, 3);
  book_.ForgetLease(7);
  Saw({}, 4);
  EXPECT_EQ(Oracle(), "");
}

TEST(LostTime, IsWhenNothingWasWrittenAndALittlePerTerm) {
  LostTime lost;
  const int64_t ms = kSecond / 1000;
  for (int64_t at = 0; at <= 2000; at += 100) lost.OnWritten(at * ms, (at + 10) * ms, 1);
  EXPECT_EQ(lost.Between(500 * ms, 2000 * ms), 0);
  lost.OnWritten(2100 * ms, 5000 * ms, 1);  // says nothing about the time before it
  lost.OnWritten(5000 * ms, 5010 * ms, 1);
  EXPECT_EQ(lost.Between(500 * ms, 5100 * ms), 3000 * ms);
  lost.OnWritten(5020 * ms, 5030 * ms, 2);
  EXPECT_GT(lost.Between(5015 * ms, 5100 * ms), 1000 * ms);
}

}  // namespace
}  // namespace lockstep::kv
