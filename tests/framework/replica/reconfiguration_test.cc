#include "framework/replica/reconfiguration.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "framework/members/envelope.h"
#include "framework/members/member_change.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/raft/solo.h"

namespace lockstep::replica {
namespace {

std::shared_ptr<const MemberList> ListOf(const std::vector<uint64_t>& ids) {
  std::vector<Member> members;
  for (const uint64_t id : ids) members.emplace_back().id = NodeId(id);
  return std::make_shared<const MemberList>(InitialList(members));
}

// Three voters, of which node 1 leads.
class ReconfigurationTest : public testing::Test {
 protected:
  ReconfigurationTest() {
    cluster_.Campaign(1);
    cluster_.Settle();
  }
  Reconfiguration::Step Next(const std::vector<uint64_t>& wanted) {
    steps_.SetWanted(ListOf(wanted));
    return steps_.Next(cluster_.raft(1));
  }

  raft::testing::Cluster cluster_{3};
  raft::Options limits_;
  Reconfiguration steps_{NodeId(1), limits_};
};

TEST_F(ReconfigurationTest, NothingIsToBeDoneForWhatIsThere) {
  EXPECT_FALSE(steps_.Next(cluster_.raft(1)).propose.has_value()) << "nobody said who is wanted";
  const Reconfiguration::Step step = Next({1, 2, 3});
  EXPECT_FALSE(step.propose.has_value());
  EXPECT_EQ(step.hand_over_to, NodeId(0));
}

TEST_F(ReconfigurationTest, WhoIsNotWantedGoes) {
  const Reconfiguration::Step step = Next({1, 2});
  ASSERT_TRUE(step.propose.has_value());
  EXPECT_EQ(step.propose->voters, (std::vector<NodeId>{NodeId(1), NodeId(2)}));
  EXPECT_EQ(step.hand_over_to, NodeId(0));
}

TEST_F(ReconfigurationTest, ALeaderThatIsToGoHandsOverFirst) {
  const Reconfiguration::Step step = Next({2, 3});
  EXPECT_FALSE(step.propose.has_value());
  EXPECT_TRUE(step.hand_over_to == NodeId(2) || step.hand_over_to == NodeId(3));
}

TEST_F(ReconfigurationTest, OnlyTheLeaderTakesSteps) {
  steps_.SetWanted(ListOf({1, 2}));
  EXPECT_FALSE(steps_.Next(cluster_.raft(2)).propose.has_value());
}

TEST(BestHeir, IsAVoterThatStaysIsHeardKeepsUpAndHasMost) {
  using raft::testing::Voters;
  raft::testing::Solo solo(
      raft::testing::WithLog({}, raft::testing::WithLearners({1, 3, 4, 5}, {2})));
  solo.Lead();
  solo.Propose();
  for (const uint64_t peer : {2, 4, 5}) solo.Acknowledge(peer);
  EXPECT_EQ(BestHeir(solo.raft, Voters({2, 3, 4, 5})), NodeId(4));
  EXPECT_EQ(BestHeir(solo.raft, Voters({3, 5})), NodeId(5));
  solo.Receive(3, raft::HeartbeatReply{.lags = true});
  solo.Receive(5, raft::HeartbeatReply{.lags = true});
  EXPECT_EQ(BestHeir(solo.raft, Voters({3})), NodeId(3));
  solo.Receive(3, raft::HeartbeatReply{});
  EXPECT_EQ(BestHeir(solo.raft, Voters({3, 5})), NodeId(3));
  solo.TickWith(250, {3, 5});
  EXPECT_EQ(BestHeir(solo.raft, Voters({4})), NodeId(0));
}

// Learner 4 has everything, learner 5 nothing.
class TwoLearners : public testing::Test {
 protected:
  TwoLearners() {
    solo_.Win();
    for (const uint64_t peer : {2, 3, 4}) solo_.Acknowledge(peer);
    solo_.raft.Compact({raft::Index(1), raft::Term(1), solo_.raft.configuration(), 0});
    for (uint64_t id = 1; id <= 5; ++id) {
      list_.members.push_back({NodeId(id), "", {"h" + std::to_string(id)}, {}, id > 3, {id}});
    }
  }

  raft::testing::Solo solo_{
      raft::testing::WithLog({}, raft::testing::WithLearners({1, 2, 3}, {4, 5}))};
  raft::Options limits_;
  MemberList list_;
};

TEST_F(TwoLearners, OnlyWhoHasCaughtUpGetsItsVote) {
  for (Member& member : list_.members) member.is_learner = false;
  Reconfiguration steps(NodeId(1), limits_);
  steps.SetWanted(std::make_shared<const MemberList>(list_));
  EXPECT_EQ(steps.Next(solo_.raft).propose, raft::testing::WithLearners({1, 2, 3, 4}, {5}));
}

TEST_F(TwoLearners, TheLeaderAddsWhatItSeesToAChange) {
  NoTrace trace;
  for (const uint64_t id : {5, 4}) {
    const std::string change =
        EncodeMemberChange({{{MemberStep::Kind::kPromote, list_.members[id - 1]}}});
    const auto seen = [&](EnvelopeKind kind) {
      const auto payload = std::make_shared<const std::string>(
          EncodeEnvelope({kind, SessionId(1), RequestNumber(1), {}, {}, change}));
      const raft::Payload longer =
          WithWhatIsSeen(payload, solo_.raft, NodeId(1), limits_, GroupId(1), trace);
      return std::string(DecodeEnvelope(*longer)->command);
    };
    EXPECT_EQ(seen(EnvelopeKind::kCommand), change) << "a user's command stays as it is";
    EXPECT_EQ(Grant(seen(EnvelopeKind::kMembers), solo_.raft.configuration(), list_),
              id == 4 ? MemberRefusal::kNone : MemberRefusal::kLearnerNotReady);
  }
}

TEST_F(TwoLearners, WhoHasTheSnapshotButLacksMuchOfTheLogGetsNoVote) {
  for (int i = 0; i < 5; ++i) solo_.Propose();
  for (Member& member : list_.members) member.is_learner = false;
  Reconfiguration steps(NodeId(1), limits_);
  steps.SetWanted(std::make_shared<const MemberList>(list_));
  EXPECT_EQ(steps.Next(solo_.raft).propose, std::nullopt);
}

TEST_F(TwoLearners, AMalformedChangeStaysAsItIs) {
  NoTrace trace;
  const std::string whole =
      EncodeEnvelope({EnvelopeKind::kMembers, SessionId(1), RequestNumber(1), {}, {}, "junk"});
  for (size_t size = 0; size <= whole.size(); ++size) {
    const auto payload = std::make_shared<const std::string>(whole, 0, size);
    EXPECT_EQ(WithWhatIsSeen(payload, solo_.raft, NodeId(1), limits_, GroupId(1), trace), payload);
  }
}

TEST(JointConfiguration, NoStepIsTakenUntilItIsLeft) {
  raft::Configuration joint = raft::testing::Voters({1, 2, 3});
  joint.outgoing = {NodeId(1), NodeId(2)};
  raft::testing::Solo solo(raft::testing::WithLog({}, joint));
  solo.Win();
  const raft::Options limits;
  Reconfiguration steps(NodeId(1), limits);
  steps.SetWanted(ListOf({1, 3}));
  EXPECT_EQ(steps.Next(solo.raft).propose, std::nullopt);
}

}  // namespace
}  // namespace lockstep::replica
