#include "framework/edge/http/retry_policy.h"

#include <gtest/gtest.h>

namespace lockstep::edge {
namespace {

// At 08:49:00 on 6 November 1994.
Duration PauseOf(const char* value, const char* date = "", const char* name = "retry-after") {
  HttpHeaders headers;
  headers.Add(name, value);
  headers.Add("Date", date);
  return RetryAfter(headers, WallTime() + Seconds(784'111'740));
}

TEST(RetryPolicy, ReadsSecondsAndBoundsThem) {
  EXPECT_EQ(PauseOf("120"), Seconds(120));
  EXPECT_EQ(PauseOf("1.5"), Milliseconds(1500));
  EXPECT_EQ(PauseOf("20", "", "retry-after-ms"), Milliseconds(20));
  EXPECT_EQ(PauseOf("99999999999999"), kRetryAfterMax);
  for (const char* bad : {"", "-1", "soon", "inf", "5m", "infinite-future"})
    EXPECT_EQ(PauseOf(bad), Duration(0)) << bad;
}

TEST(RetryPolicy, CountsADateFromTheServersClock) {
  for (const char* date : {"Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT",
                           "Sun Nov  6 08:49:37 1994"}) {
    EXPECT_EQ(PauseOf(date), Seconds(37)) << date;
    EXPECT_EQ(PauseOf(date, "Sun, 06 Nov 1994 08:49:30 GMT"), Seconds(7));
    EXPECT_EQ(PauseOf(date, "Mon, 07 Nov 1994 00:00:00 GMT"), Duration(0));
  }
}

TEST(RetryPolicy, BackoffGrowsToItsLimitAndYieldsToTheServer) {
  const absl::Status error = absl::UnavailableError("");
  Backoff backoff(Seconds(4), 1);
  EXPECT_LE(backoff.After(error), Milliseconds(100));
  for (int i = 0; i < 100; ++i) EXPECT_LE(backoff.After(error), Seconds(4));
  EXPECT_GE(backoff.After(error), Seconds(2));
  EXPECT_EQ(backoff.After(WithRetryAfter(error, Seconds(9))), Seconds(9));
}

}  // namespace
}  // namespace lockstep::edge
