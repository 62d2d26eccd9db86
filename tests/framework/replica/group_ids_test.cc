// Raft knows a replica by an id of its own, so a node can come back to a group as another replica.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "framework/replica/replica_ids.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

// Replicas sort the other way round than their nodes.
ReplicaIds WithThird(uint64_t third) {
  return ReplicaIds(
      {{NodeId(1), ReplicaId(90)}, {NodeId(2), ReplicaId(80)}, {NodeId(3), ReplicaId(third)}});
}

TEST(ReplicaIdsTest, AReplacedReplicaHasNoNode) {
  const ReplicaIds ids = WithThird(71);
  EXPECT_EQ(ids.NodeOf(ReplicaId(71)), NodeId(3));
  EXPECT_NE(ids.NodeOf(ReplicaId(70)), NodeId(3));
  EXPECT_NE(ids.NodeOf(ReplicaId(3)), NodeId(3));
  EXPECT_EQ(ids.ReplicaAt(NodeId(4)), ReplicaId(4));
  EXPECT_FALSE(ReplicaIds::AreValid({{NodeId(1), ReplicaId(0)}}));
  EXPECT_FALSE(ReplicaIds::AreValid({{NodeId(1), ReplicaId(2)}, {NodeId(2), ReplicaId(9)}}));
  EXPECT_FALSE(ReplicaIds::AreValid({{NodeId(1), ReplicaId(9)}, {NodeId(2), ReplicaId(9)}}));
}

class GroupWithIds : public testing::Test {
 protected:
  // Node 3 loses all that it had of the group, and comes back as replica 71.
  void ReplaceThird() {
    group_[3].LosePower();
    group_.SetIds(WithThird(71));
    group_[1].Restart();
    group_[2].Restart();
    group_.Join(3);
    group_.MakeLeader(1);
  }
  void AwaitThirdVotes() {
    group_[1]->SetWanted(std::make_shared<const MemberList>(group_[1].options.members));
    const std::vector voters = {ReplicaId(71), ReplicaId(80), ReplicaId(90)};
    ASSERT_TRUE(group_.Await([&] { return group_[1]->raft().configuration().voters == voters; }));
  }

  int64_t stamp_ = 1;
  ReplicaGroup group_{3, [this](ReplicaOptions& options) {
                        options.is_hosted = true;
                        options.ids = WithThird(70);
                        options.bootstrap = options.ids.ReplicasAt(options.bootstrap);
                        options.draw_stamps = [this](Fiber&, uint64_t count, MonoTime) {
                          return std::exchange(stamp_, stamp_ + static_cast<int64_t>(count));
                        };
                      }};
};

TEST_F(GroupWithIds, RaftSeesReplicasAndCallersSeeNodes) {
  EXPECT_EQ(group_.Propose(3, "a"), "a");
  group_.MakeLeader(2);
  EXPECT_EQ(group_[3]->raft().leader(), ReplicaId(80));
  EXPECT_EQ(group_[3]->status().leader, NodeId(2));
  EXPECT_TRUE(group_[2]->Peer(NodeId(3)).has_value());
  EXPECT_EQ(group_[3]->status().configuration.voters,
            (std::vector{NodeId(1), NodeId(2), NodeId(3)}));
  EXPECT_EQ(group_.Read(1), "a");
}

TEST_F(GroupWithIds, ANodeThatComesBackGetsTheStateAndThenAVote) {
  ASSERT_EQ(group_.Propose(3, "a"), "a");
  ASSERT_EQ(group_.Propose(1, std::string(8000, '.')), "");
  group_[1].Compact();
  ReplaceThird();
  AwaitThirdVotes();
  EXPECT_EQ(group_[3].heard["replica.snapshot_installed"], 1);
  EXPECT_EQ(group_.Propose(3, "b"), "ab");
  group_[1].LosePower();
  EXPECT_EQ(group_.Propose(3, "c"), "abc");
}

// Under its old id, node 3 would elect node 2, which lacks a committed entry.
TEST_F(GroupWithIds, ANewReplicaDoesNotVoteForTheOldOne) {
  group_[2].LosePower();
  ASSERT_EQ(group_.Propose(1, "a"), "a");
  group_[1].LosePower();
  group_.SetIds(WithThird(71));
  group_.Join(3);
  group_[2].options.ids = WithThird(70);
  CHECK_OK(group_[2].Start());
  EXPECT_FALSE(group_.Await([&] { return group_.leader() != 0; }, Seconds(5)));
  CHECK_OK(group_[1].Start());
  EXPECT_EQ(group_.Propose(2, "b"), "ab");
}

TEST_F(GroupWithIds, AnswersOfTheOldReplicaNeitherCommitNorConfirm) {
  ReplaceThird();
  AwaitThirdVotes();
  group_.Hold([](const Parcel&) { return true; });
  const auto proposal = group_.BeginProposal(1, "a");
  const raft::Raft& leader = group_[1]->raft();
  raft::AppendReply reply;
  reply.index = leader.last_index();
  for (const uint64_t third : {70, 71}) {
    group_[1]->Receive({ReplicaId(third), ReplicaId(90), leader.term(), reply});
    group_[1]->ReceiveQuestion(NodeId(3),
                               {ReplicaGroup::kId, 1, leader.term(), 0, ReplicaId(third)});
    group_.Settle();
    EXPECT_EQ(leader.commit() == reply.index, third == 71);
    EXPECT_EQ(std::ranges::any_of(group_.held, &Parcel::is_answer), third == 71);
  }
}

}  // namespace
}  // namespace lockstep::replica
