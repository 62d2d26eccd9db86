#include "framework/access/user_rates.h"

#include <gtest/gtest.h>

namespace lockstep::kv {
namespace {

using access::UserRates;

int Taken(UserRates& rates, const std::string& user, MonoTime now, int asked) {
  int taken = 0;
  for (int i = 0; i < asked; ++i) taken += rates.Take(user, now) ? 1 : 0;
  return taken;
}

TEST(UserRates, EachUserHasASecondsWorthAndThenTheRate) {
  UserRates rates(10);
  const MonoTime start{5'000'000'000};
  EXPECT_EQ(Taken(rates, "ann", start, 100), 10);
  EXPECT_EQ(Taken(rates, "bob", start, 100), 10);
  EXPECT_EQ(Taken(rates, "ann", start + Milliseconds(99), 100), 0);
  EXPECT_EQ(Taken(rates, "ann", start + Milliseconds(100), 100), 1);
  EXPECT_EQ(Taken(rates, "ann", start + Milliseconds(600), 100), 5);
  EXPECT_EQ(Taken(rates, "ann", start + Seconds(60), 100), 10) << "a long pause counts no more";
  EXPECT_FALSE(UserRates(0).is_on());
}

TEST(UserRates, ManyUsersAreToldApartAndForgottenInTime) {
  UserRates rates(1);
  const MonoTime start{};
  for (int i = 0; i < 5000; ++i) {
    const std::string user = std::to_string(i);
    ASSERT_EQ(Taken(rates, user, start + Milliseconds(i), 2), 1) << user;
  }
}

}  // namespace
}  // namespace lockstep::kv
