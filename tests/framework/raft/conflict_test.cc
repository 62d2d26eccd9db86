#include "framework/raft/conflict.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/base/random.h"

namespace lockstep::raft {
namespace {

class ConflictTest : public ::testing::Test {
 protected:
  ConflictTest() { Restart(); }

  static SnapshotMeta SnapshotOf(uint64_t index, uint64_t term) {
    SnapshotMeta meta;
    meta.index = Index(index);
    meta.term = Term(term);
    meta.configuration.voters = {NodeId(1), NodeId(2), NodeId(3)};
    return meta;
  }
  static AppendRequest AppendOf(uint64_t prev, uint64_t prev_term,
                                const std::vector<uint64_t>& terms, uint64_t commit) {
    AppendRequest append{Index(prev), Term(prev_term), Index(commit), {}};
    for (const uint64_t term : terms) {
      Entry& entry = append.entries.emplace_back();
      entry.index = Index(++prev);
      entry.term = Term(term);
    }
    return append;
  }
  // A snapshot at 3 and entries up to 6, all of term 2, and committed up to 5.
  void Restart() {
    InitialState initial;
    initial.hard_state = {Term(2), NodeId(0), Index(5)};
    initial.snapshot = SnapshotOf(3, 2);
    initial.entries = AppendOf(3, 2, {2, 2, 2}, 0).entries;
    initial.applied = Index(3);
    initial.configuration = initial.snapshot.configuration;
    raft_ = std::make_unique<Raft>(Options{.self = NodeId(1)}, initial);
  }
  std::string Verdict(const MessageBody& body, uint64_t term = 3, uint64_t applied_before = 0) {
    const auto found =
        FindConflict(*raft_, {NodeId(2), NodeId(1), Term(term), body}, Index(applied_before));
    if (!found) return "none";
    return (found->is_proven ? "proven at " : "dropped at ") + std::to_string(found->index.value());
  }
  void Carry(const Effects& effects) {
    if (effects.persist) Carry(raft_->Persisted(effects.persist->id));
    if (effects.install_snapshot) Carry(raft_->Applied(effects.install_snapshot->index));
    if (!effects.committed.empty()) Carry(raft_->Applied(effects.committed.back().index));
  }
  void WinElection() {
    const Term term = raft_->term() + 1;
    Carry(raft_->Campaign());
    for (const bool pre_vote : {true, false})
      Carry(raft_->Step({NodeId(3), NodeId(1), term, VoteReply{pre_vote, true, {}, {}}}));
  }
  MessageBody AnyBody(base::SequentialRandom& random) {
    const auto index = [&] { return Index(random.Below(raft_->last_index().value() + 3)); };
    const auto term = [&] { return Term(random.Below(raft_->term().value() + 2)); };
    const auto coin = [&] { return random.Below(2) == 0; };
    AppendRequest append =
        AppendOf(index().value(), term().value(),
                 std::vector<uint64_t>(random.Below(4), term().value()), index().value());
    append.commit_offer = index();
    const std::vector<MessageBody> bodies = {
        append,
        AppendReply{coin(), index(), index(), term(), coin()},
        Heartbeat{index(), random.Below(3), index(), 0, coin()},
        HeartbeatReply{
            .read = random.Below(3), .wants_snapshot = index(), .commit_ceiling = index()},
        InstallSnapshot{SnapshotOf(index().value(), term().value())},
        VoteRequest{coin(), coin(), index(), term(), index(), term()},
        VoteReply{coin(), coin(), index(), term()},
        TimeoutNow{},
        ReadIndexRequest{ReadId(1), coin()},
        ReadIndexReply{ReadId(1), index(), coin(), coin()}};
    return bodies[random.Below(bodies.size())];
  }

  std::unique_ptr<Raft> raft_;
};

TEST_F(ConflictTest, IsProvenOnlyByTheCommitsOfBothSides) {
  EXPECT_EQ(Verdict(AppendOf(4, 2, {3}, 5)), "proven at 5");
  EXPECT_EQ(Verdict(AppendOf(4, 2, {3}, 4)), "dropped at 5");
  EXPECT_EQ(Verdict(AppendOf(4, 2, {2, 3}, 6)), "none");
  EXPECT_EQ(Verdict(AppendOf(4, 2, {2, 3}, 6), 3, /*applied_before=*/6), "proven at 6");
  EXPECT_EQ(Verdict(AppendOf(4, 1, {}, 4), /*term=*/1), "none");
}

TEST_F(ConflictTest, FollowsFromTheOrderOfTermsOutsideTheLog) {
  EXPECT_EQ(Verdict(AppendOf(1, 1, {3}, 2)), "proven at 2");
  EXPECT_EQ(Verdict(AppendOf(1, 1, {2}, 2)), "none");
  EXPECT_EQ(Verdict(InstallSnapshot{SnapshotOf(9, 1)}), "proven at 9");
  EXPECT_EQ(Verdict(InstallSnapshot{SnapshotOf(9, 2)}), "none");
  EXPECT_EQ(Verdict(InstallSnapshot{SnapshotOf(4, 3)}), "proven at 4");
}

TEST_F(ConflictTest, ShowsInTheEntriesThatASnapshotCovers) {
  const auto conflicts = [&](uint64_t index, uint64_t term) {
    const Message message{NodeId(2), NodeId(1), Term(3), InstallSnapshot{SnapshotOf(9, 3)}};
    const std::vector<EntryId> covered = {{Index(index), Term(term)}};
    return FindConflict(*raft_, message, Index(0), covered).value_or(Conflict()).is_proven;
  };
  EXPECT_TRUE(conflicts(2, 3));
  EXPECT_TRUE(conflicts(5, 3));
  EXPECT_TRUE(conflicts(7, 1));
  EXPECT_FALSE(conflicts(1, 1));
  EXPECT_FALSE(conflicts(5, 2));
  EXPECT_FALSE(conflicts(6, 3)) << "entry 6 is not committed";
}

TEST_F(ConflictTest, ASecondLeaderOfATermStopsOnlyALeader) {
  Carry(raft_->Step({NodeId(3), NodeId(1), Term(3), Heartbeat{}}));
  EXPECT_EQ(Verdict(Heartbeat{}), "dropped at 6");
  WinElection();
  EXPECT_EQ(Verdict(Heartbeat{}, 4), "proven at 7");
}

TEST_F(ConflictTest, NoOtherMessageAbortsTheCoreOrReplacesACommittedEntry) {
  base::SequentialRandom random(1);
  for (int step = 0; step < 20'000; ++step) {
    if (step % 50 == 0) Restart();
    if (random.Below(15) == 0) WinElection();
    if (step % 50 == 25) raft_->EnableShortcuts();
    const Term term = random.Below(8) == 0 ? raft_->term() - 1 + random.Below(3) : raft_->term();
    const Message message{NodeId(2 + random.Below(3)), NodeId(1), term, AnyBody(random)};
    if (FindConflict(*raft_, message, Index(0))) continue;
    const Index commit = raft_->commit();
    const Term committed = raft_->TermAt(commit);
    Carry(raft_->Step(message));
    Carry(raft_->Tick());
    raft_->CheckInvariants();
    ASSERT_TRUE(commit < raft_->snapshot().index || raft_->TermAt(commit) == committed) << step;
  }
}

}  // namespace
}  // namespace lockstep::raft
