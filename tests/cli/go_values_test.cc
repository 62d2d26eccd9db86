#include "framework/arguments/go_values.h"

#include <gtest/gtest.h>

#include <limits>
#include <map>
#include <string>

namespace lockstep::cli {
namespace {

TEST(GoValues, BooleansAreThoseOfGoAndOfYaml) {
  for (const char* yes : {"1", "t", "T", "true", "TRUE", "True", "yes", "on", "Y"}) {
    EXPECT_EQ(ParseGoBool(yes), true) << yes;
  }
  for (const char* no : {"0", "f", "F", "false", "FALSE", "no", "off", "n"}) {
    EXPECT_EQ(ParseGoBool(no), false) << no;
  }
  for (const char* neither : {"", "2", "maybe", " true", "truee"}) {
    EXPECT_FALSE(ParseGoBool(neither)) << neither;
  }
}

TEST(GoValues, IntegersHaveBasesUnderscoresAndExponents) {
  const std::map<std::string, int64_t> numbers = {
      {"0", 0},
      {"100", 100},
      {"-1", -1},
      {"+7", 7},
      {"1_000_000", 1'000'000},
      {"0x64", 100},
      {"0X_64", 100},
      {"0144", 100},
      {"0o144", 100},
      {"0b1100100", 100},
      {"8.589934592e+09", 8'589'934'592},  // as templates print a large number
      {"1e3", 1000},
      {"9223372036854775807", std::numeric_limits<int64_t>::max()},
      {"-9223372036854775808", std::numeric_limits<int64_t>::min()},
  };
  for (const auto& [text, number] : numbers) EXPECT_EQ(ParseGoInteger(text), number) << text;
}

TEST(GoValues, WhatIsNoWholeNumberOf64BitsIsNone) {
  for (const char* text :
       {"", "-", "+", "--1", "-+1", "1_", "_1", "1__0", "0x", "0b2", "1.5", "1e400", "nan", "inf",
        "8GB", " 1", "1 ", "9223372036854775808", "0x1p3"}) {
    EXPECT_FALSE(ParseGoInteger(text)) << text;
  }
}

}  // namespace
}  // namespace lockstep::cli
