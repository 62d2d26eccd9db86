#include "framework/arguments/similar_words.h"

#include <gtest/gtest.h>

namespace lockstep::cli {
namespace {

TEST(SimilarWords, ErrorsAreLettersLeftOutAddedReplacedOrSwapped) {
  EXPECT_EQ(TypingErrors("status", "status"), 0u);
  EXPECT_EQ(TypingErrors("stats", "status"), 1u);
  EXPECT_EQ(TypingErrors("statuss", "status"), 1u);
  EXPECT_EQ(TypingErrors("stadus", "status"), 1u);
  EXPECT_EQ(TypingErrors("sttaus", "status"), 1u);
  EXPECT_EQ(TypingErrors("", "kv"), 2u);
  EXPECT_EQ(TypingErrors("kitten", "sitting"), 3u);
}

TEST(SimilarWords, TheNearestIsMeantIfAnyIsNear) {
  const std::vector<std::string> known = {"status", "serve", "get", "del"};
  EXPECT_EQ(SimilarWord("stauts", known), "status");
  EXPECT_EQ(SimilarWord("gte", known), "get");
  EXPECT_EQ(SimilarWord("status", known), "status");
  EXPECT_EQ(SimilarWord("x", known), "");
  EXPECT_EQ(SimilarWord("snapshot", known), "");
  EXPECT_EQ(SimilarWord(std::string(1'000'000, 's'), known), "");
}

}  // namespace
}  // namespace lockstep::cli
