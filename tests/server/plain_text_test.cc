#include "server/config/plain_text.h"

#include <gtest/gtest.h>

#include <string_view>

namespace lockstep::server {
namespace {

using std::string_view_literals::operator""sv;

TEST(PlainText, EveryWayToSaveATextGivesTheSame) {
  for (const std::string_view saved : {
           "a\n\u00e9\n"sv,
           "\xef\xbb\xbf"
           "a\r\n\u00e9\r\n"sv,
           "a\r\u00e9\r"sv,
           "\xff\xfe"
           "a\0\n\0\xe9\0\n\0"sv,
           "\xfe\xff\0a\0\r\0\n\0\xe9\0\r\0\n"sv,
           "a\0\n\0\xe9\0\n\0"sv,
           "\0a\0\n\0\xe9\0\n"sv,
           "\xff\xfe\0\0a\0\0\0\n\0\0\0\xe9\0\0\0\n\0\0\0"sv,
           "\0\0\0a\0\0\0\n\0\0\0\xe9\0\0\0\n"sv,
       }) {
    const auto text = PlainText(std::string(saved), "f");
    ASSERT_TRUE(text.ok()) << text.status();
    EXPECT_EQ(*text, "a\n\u00e9\n");
  }
  EXPECT_EQ(*PlainText("", "f"), "");
}

// What std::getline has left of the first line.
TEST(PlainText, APasswordIsWhatSomebodyTyped) {
  for (const std::string_view line : {"p\u00e4ss "sv, "p\u00e4ss \r"sv, "\xef\xbb\xbfp\u00e4ss "sv,
                                      "\xff\xfep\0\xe4\0s\0s\0 \0\r\0"sv}) {
    EXPECT_EQ(PlainLine(std::string(line), "f").value(), "p\u00e4ss ");
  }
  EXPECT_EQ(PlainLine("", "f").value(), "");
  EXPECT_FALSE(PlainLine("p\xe4ss", "f").ok());
}

TEST(PlainText, OtherBytesAreRefusedWithTheirLine) {
  const auto message = [](std::string_view bytes) {
    return std::string(PlainText(std::string(bytes), "f").status().message());
  };
  EXPECT_EQ(message("a\ncaf\xe9\n"),
            "line 2 of f is not UTF-8: save the file as UTF-8, not in a code page");
  EXPECT_EQ(message("a\nbcd\0e"sv), "line 2 of f has a zero byte: this is no text file");
  // Half a pair of surrogates, and half a unit.
  EXPECT_NE(message("a\0\n\0\0\xd8"sv).find("line 2 of f"), std::string::npos);
  EXPECT_NE(message("a\0b"sv).find("line 1 of f"), std::string::npos);
}

}  // namespace
}  // namespace lockstep::server
