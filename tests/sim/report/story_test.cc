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

TEST(KeyStory, MatchesWholeKeys) {
  Timeline timeline;
  timeline.OnInvoked(AtMs(10), {1, 0, "", "put", {"a", "ann", "7", "zoë"}, ""});
  for (const char* other :
       {"a row is lost", "ann-2 is lost", "ann.b is lost", "\"ann lee\" is lost", "the key 77"})
    EXPECT_EQ(KeyStory(timeline, other), "") << other;
  EXPECT_TRUE(KeyStory(timeline, "a row of ann.").starts_with("story of the key \"ann\""));
  EXPECT_TRUE(KeyStory(timeline, "a row [\"zoë\",1]").starts_with("story of the key \"zoë\""));
  EXPECT_TRUE(KeyStory(timeline, "for the key 7;").starts_with("story of the key \"7\""));
}

TEST(KeyStory, GivesAnEntryOnlyToItsOwnOperation) {
  Timeline timeline;
  uint64_t id = 0;
  for (const char* token : {"c1-1", "add a", "add ab", "add ab"})
    timeline.OnInvoked(AtMs(10), {++id, 0, "", token, {}, token});
  timeline.OnApplied(AtMs(11), NodeId(1), 5, "[c1-17]");
  timeline.OnApplied(AtMs(12), NodeId(1), 6, "[add ab]");
  timeline.OnApplied(AtMs(13), NodeId(2), 6, "[add ab]");
  timeline.OnApplied(AtMs(14), NodeId(1), 7, "[add ab]");
  const std::vector<uint64_t> expected = {0, 0, 6, 7};
  for (size_t i = 0; i < expected.size(); ++i)
    EXPECT_EQ(timeline.operations()[i].index, expected[i]) << i;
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
