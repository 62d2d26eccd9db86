#include "tests/framework/raft/exploration.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <string>

#include "absl/strings/str_join.h"
#include "framework/base/mutant_on.h"
#include "framework/raft/mutants.h"

namespace lockstep::raft::testing {
namespace {

Exploration ExpectSafe(const Bounds& bounds) {
  Exploration found = Explore(bounds);
  EXPECT_EQ(found.violation, "") << absl::StrJoin(found.path, "\n");
  // Bounds that leave no room for a leader in each term, or for a commit, would prove nothing.
  EXPECT_EQ(found.leaders_max, bounds.terms);
  EXPECT_EQ(found.committed_max, bounds.terms + bounds.proposals);
  EXPECT_EQ(found.read_answered, bounds.reads);
  std::printf("%s states of the cluster, %s of a node\n", std::to_string(found.states).c_str(),
              std::to_string(found.node_states).c_str());
  return found;
}

TEST(Exhaustively, TwoTermsWithTwoMessagesAndACrash) {
  ExpectSafe({.terms = 2, .in_flight = 2, .campaigns = 2, .crashes = 1});
}

TEST(Exhaustively, TwoTermsWithAProposalAndACrash) {
  ExpectSafe({.terms = 2, .in_flight = 1, .campaigns = 2, .crashes = 1, .proposals = 1});
}

TEST(Exhaustively, TwoTermsWithAReadAndACrash) {
  ExpectSafe({.terms = 2, .in_flight = 1, .campaigns = 2, .crashes = 1, .reads = true});
}

TEST(Exhaustively, TwoTermsWithHeartbeats) {
  ExpectSafe({.terms = 2, .in_flight = 1, .campaigns = 2, .heartbeats = true});
}

TEST(Exhaustively, OneTermWithMessagesThatArriveTwice) {
  ExpectSafe({.terms = 1, .in_flight = 2, .campaigns = 1, .proposals = 1, .duplicates = true});
}

TEST(Exhaustively, ShortcutsInTwoTermsWithAProposalAndARead) {
  ExpectSafe({.terms = 2,
              .in_flight = 1,
              .campaigns = 2,
              .proposals = 1,
              .reads = true,
              .shortcuts = true});
}

TEST(Exhaustively, ShortcutsInOneTermWithTwoMessagesAndACrash) {
  ExpectSafe(
      {.terms = 1, .campaigns = 1, .crashes = 1, .proposals = 1, .reads = true, .shortcuts = true});
}

// These take 16 s and 270 MB: --gtest_also_run_disabled_tests.
TEST(Exhaustively, DISABLED_TwoTermsWithThreeMessagesAndACrash) {
  ExpectSafe({.terms = 2, .in_flight = 3, .campaigns = 2, .crashes = 1});
}

TEST(Exhaustively, DISABLED_TwoTermsWithTwoMessagesAProposalAndACrash) {
  ExpectSafe({.terms = 2, .in_flight = 2, .campaigns = 2, .crashes = 1, .proposals = 1});
}

TEST(Exploration, SymmetryMergesNearlySixStatesAndNoMore) {
  Bounds bounds{.terms = 2, .in_flight = 1, .campaigns = 2};
  const uint64_t merged = ExpectSafe(bounds).states;
  bounds.symmetry = false;
  const uint64_t all = ExpectSafe(bounds).states;
  EXPECT_GT(all, 5 * merged);
  EXPECT_LE(all, 6 * merged);
}

std::string ViolationWith(mutant::Id bug, const Bounds& bounds) {
  mutant::Plant(bug);
  const Exploration found = Explore(bounds);
  mutant::Plant(mutant::Id::kNone);
  EXPECT_EQ(found.path.empty(), found.violation.empty());
  return found.violation;
}

TEST(Exploration, FindsPlantedBugs) {
  EXPECT_EQ(ViolationWith(mutant::kM09CommitByOwnLog, {}),
            "what is committed is durable on a quorum");
  EXPECT_EQ(ViolationWith(mutant::kM13VoteCountedAcrossTerms, {}), "election safety");
  EXPECT_EQ(ViolationWith(mutant::kM07TruncateOnDuplicateAppend,
                          {.terms = 1, .campaigns = 1, .proposals = 2}),
            "what is committed is durable on a quorum");
  EXPECT_EQ(ViolationWith(mutant::kM06CommitBeyondMatch,
                          {.in_flight = 1, .campaigns = 2, .heartbeats = true}),
            "state machine safety");
  for (const mutant::Id bug :
       {mutant::kM02ReadBeforeOwnTermCommit, mutant::kM04ReadWithoutQuorum}) {
    EXPECT_EQ(ViolationWith(bug, {.in_flight = 1, .campaigns = 2, .reads = true}),
              "linearizable read");
  }
}

}  // namespace
}  // namespace lockstep::raft::testing
