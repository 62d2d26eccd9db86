// What is JSON and what is not, in etcd's words (those of Go's encoding/json).
#include "framework/gateway/json_values.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace lockstep::gateway {
namespace {

// All values of the text, and behind them what is wrong with the rest.
std::vector<std::string> ValuesOf(std::string_view text) {
  JsonValues values(text);
  std::vector<std::string> all;
  for (;;) {
    const auto value = values.Next();
    if (!value.ok()) all.emplace_back(value.status().message());
    if (!value.ok() || value->empty()) return all;
    all.emplace_back(*value);
  }
}

using Values = std::vector<std::string>;

TEST(JsonValues, StandOneBehindTheOther) {
  EXPECT_EQ(ValuesOf(""), Values());
  EXPECT_EQ(ValuesOf(" \r\n\t"), Values());
  EXPECT_EQ(ValuesOf(R"({"a":[1,-2.5e+3,{}]}{ } [ ]"x"null)"),
            Values({R"({"a":[1,-2.5e+3,{}]})", "{ }", "[ ]", R"("x")", "null"}));
  EXPECT_EQ(ValuesOf("{}\n{}\n"), Values({"{}", "{}"}));
  // A zero is a number of its own.
  EXPECT_EQ(ValuesOf("01"), Values({"0", "1"}));
}

TEST(JsonValues, WhatIsBehindTheOneThatWasAskedForIsNotLookedAt) {
  JsonValues values(R"({"key":"Zm9v"} trailing)");
  EXPECT_EQ(*values.Next(), R"({"key":"Zm9v"})");
  EXPECT_FALSE(values.Next().ok());
  EXPECT_EQ(*values.Next(), "");
}

TEST(JsonValues, SayWhatIsWrongInGosWords) {
  const std::pair<std::string, std::string> texts[] = {
      {"xx", "invalid character 'x' looking for beginning of value"},
      {"{", "unexpected EOF"},
      {R"({"a)", "unexpected EOF"},
      {"{a:1}", "invalid character 'a' looking for beginning of object key string"},
      {R"({"a":1,})", "invalid character '}' looking for beginning of object key string"},
      {R"({"a" 1})", "invalid character '1' after object key"},
      {R"({"a":1 "b"})", "invalid character '\"' after object key:value pair"},
      {"[1 2]", "invalid character '2' after array element"},
      {"[1,]", "invalid character ']' looking for beginning of value"},
      {"{'a':1}", R"(invalid character '\'' looking for beginning of object key string)"},
      {"\"a\nb\"", R"(invalid character '\n' in string literal)"},
      {R"("\x")", "invalid character 'x' in string escape code"},
      {R"("\u12g4")", R"(invalid character 'g' in \u hexadecimal character escape)"},
      {"trve", "invalid character 'v' in literal true (expecting 'u')"},
      {"-a", "invalid character 'a' in numeric literal"},
      {"[1.]", "invalid character ']' after decimal point in numeric literal"},
      {"[1e]", "invalid character ']' in exponent of numeric literal"},
      {std::string(1, '\0'), R"(invalid character '\x00' looking for beginning of value)"},
      {"\xE9", "invalid character 'é' looking for beginning of value"},
      {"\x80", R"(invalid character '\u0080' looking for beginning of value)"},
  };
  for (const auto& [text, reason] : texts) EXPECT_EQ(ValuesOf(text), Values({reason})) << text;
}

TEST(JsonValues, MayBeNestedSoFar) {
  const auto nested = [](size_t depth) {
    return std::string(depth, '[') + std::string(depth, ']');
  };
  EXPECT_EQ(ValuesOf(nested(kJsonDepthMax)), Values({nested(kJsonDepthMax)}));
  EXPECT_EQ(ValuesOf(nested(kJsonDepthMax + 1)), Values({"exceeded max depth"}));
  EXPECT_EQ(ValuesOf(std::string(1'000'000, '[')), Values({"exceeded max depth"}));
  // Side by side is not nested.
  std::string many = "[";
  for (int i = 0; i < 1000; ++i) many += "[],{},";
  EXPECT_EQ(ValuesOf(many + "0]"), Values({many + "0]"}));
}

}  // namespace
}  // namespace lockstep::gateway
