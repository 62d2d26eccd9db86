#include "sim/report/story.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/report/difference.h"
#include "sim/report/promises.h"

namespace lockstep::sim {
namespace {

VirtualTime AtMs(int64_t ms) { return {ms * 1'000'000}; }

TEST(KeyStory, FollowsTheKeyOfTheVerdictAcrossNodes) {
  Timeline timeline;
  for (const uint64_t node : {1, 2})
    timeline.OnReplica(AtMs(0), {NodeId(node), "follower", 1, 6, 6, 6});
  timeline.OnInvoked(AtMs(10), {1, 0, "n1:2379", "put k1 = a", {"k1"}, "value-a"});
  timeline.OnInvoked(AtMs(11), {2, 1, "n1:2379", "put k11 = b", {"k11"}, "value-b"});
  timeline.OnApplied(AtMs(12), NodeId(1), 7, "...value-a...");
  timeline.OnReplica(AtMs(12), {NodeId(1), "leader", 1, 7, 7, 7});
  timeline.OnReturned(AtMs(13), 1, "done");
  timeline.OnInvoked(AtMs(20), {3, 2, "n2:2379", "get all", {"k11", "k1"}, ""});
  timeline.OnReturned(AtMs(21), 3, "nothing");
  timeline.OnInvoked(AtMs(30), {4, 0, "n1:2379", "put k1 = late", {"k1"}, "value-c"});

  const std::string verdict = "missing \"k1\"; called at 20000000";
  timeline.MarkOffenders(verdict);
  EXPECT_EQ(KeyStory(timeline, verdict),
            "story of the key \"k1\":\n"
            "   0.010s  c1 to n1:2379: put k1 = a\n"
            "             entry 7 applied:  n1 0.012s  n2 never\n"
            "             answer at 0.013s: done\n"
            " X 0.020s  c3 to n2:2379: get all\n"
            "             answer at 0.021s: nothing\n");
}

TEST(KeyStory, TakesNoNumberOfTheVerdictForAKey) {
  Timeline timeline;
  timeline.OnInvoked(AtMs(10), {1, 0, "", "put 83", {"83"}, ""});
  EXPECT_EQ(KeyStory(timeline, "entry 83 differs"), "");
  EXPECT_NE(KeyStory(timeline, "the key '83' differs"), "");
}

TEST(VerdictLines, BreaksOnlyALongVerdictAndAtItsClauses) {
  EXPECT_EQ(VerdictLines("a; b", " "), " a; b");
  const std::string clause(80, 'x');
  EXPECT_EQ(VerdictLines(clause + "; " + clause, " "), " " + clause + ";\n   " + clause);
}

TEST(Difference, OfTwoDumpsIsTheirOneRow) {
  std::vector<std::string> expected;
  expected.reserve(500);
  for (int i = 0; i < 500; ++i) expected.push_back(absl::StrCat("row ", i));
  std::vector<std::string> found = expected;
  found.erase(found.begin() + 77);
  EXPECT_EQ(ShowDifference(found, expected), "found 499 rows, expected 500; missing row 77");
  found.emplace_back("row 77");
  EXPECT_EQ(
      ShowDifference(found, expected),
      "found 500 rows, expected 500; the order differs at row 78: found row 78, expected row 77");
}

TEST(Difference, OfTwoTextsHasLittleContext) {
  const std::string side(1000, 'x');
  const std::string context(40, 'x');
  EXPECT_EQ(ShowDifference(side + "A" + side, side + "BB" + side),
            absl::StrCat("found ...", context, "A", context, "..., expected ...", context, "BB",
                         context, "..."));
  EXPECT_EQ(ShowDifference("", "a"), "found , expected a");
}

TEST(Promises, AnOracleNamesItsPromiseAndGuide) {
  EXPECT_EQ(PromiseLine("election safety"),
            "promise: A term has one leader. (docs/protocol.md#safety-arguments)\n");
  EXPECT_EQ(PromiseLine("serial: commit"), PromiseLine("stamp certificate"));
  EXPECT_NE(PromiseLine("lease: not early"), PromiseLine("lease"));
  EXPECT_EQ(PromiseLine("an oracle of a user"), "");
}

}  // namespace

}  // namespace lockstep::sim
