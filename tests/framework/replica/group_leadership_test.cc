// Hand-overs, idle groups, members and agreed versions, through real replicas.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "absl/strings/match.h"
#include "framework/base/limits.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

bool IsTimeoutNow(const Parcel& parcel) { return parcel.As<raft::TimeoutNow>() != nullptr; }

// How long node 1 takes to stop in good order.
ReplicaGroup::Outcome<Duration> BeginToStop(ReplicaGroup& group) {
  return group.Begin(1, [](Fiber& fiber, Replica& replica) {
    const MonoTime began = fiber.now();
    replica.PrepareToStop();
    replica.AwaitHeir(fiber, began + Seconds(2));
    return fiber.now() - began;
  });
}

TEST(GroupLeadership, TheDutyRunsAtTheLeaderAlone) {
  ReplicaGroup group;
  for (const uint64_t leader : {2U, 3U, 1U}) {
    group.MakeLeader(leader);
    for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(group[id].duties, id == leader ? 1 : 0);
  }
  group[1].is_connected = false;
  group.Pass(Seconds(1));
  EXPECT_EQ(group[1].duties, 0);
}

TEST(GroupLeadership, AHandOverThatNobodyTakesEndsAtItsDeadline) {
  ReplicaGroup group;
  group.loses = IsTimeoutNow;
  EXPECT_TRUE(absl::IsDeadlineExceeded(group.Do(1, [](Fiber& fiber, Replica& replica) {
    return replica.TransferLeadership(fiber, NodeId(2), fiber.now() + Seconds(1));
  })));
  EXPECT_EQ(group.Propose(1, "a"), "a");
}

TEST(GroupLeadership, ALeaderThatStopsHasAnHeirAtOnce) {
  ReplicaGroup group;
  EXPECT_EQ(group.Finish(BeginToStop(group)), Duration(0));
  EXPECT_GT(group.leader(), 1u);
  EXPECT_EQ(group[1]->raft().leader(), NodeId(group.leader()));
}

TEST(GroupLeadership, ALeaderThatStopsAsksAgainUntilItsDeadline) {
  ReplicaGroup group;
  group.loses = IsTimeoutNow;
  EXPECT_EQ(group.Finish(BeginToStop(group)), Seconds(2));
  const auto stopping = BeginToStop(group);
  group.Pass(Milliseconds(100));
  group.loses = nullptr;
  EXPECT_LT(group.Finish(stopping), Seconds(1));
  EXPECT_GT(group.leader(), 1u);
}

TEST(GroupLeadership, TheOnlyVoterStopsWithoutWaiting) {
  ReplicaGroup group(1);
  EXPECT_EQ(group.Finish(BeginToStop(group)), Duration(0));
}

TEST(GroupLeadership, AClosedConnectionToTheLeaderStartsAnElectionEarly) {
  ReplicaGroup group;
  group[1].LosePower();
  group[2]->PeerConnectionLost(NodeId(3));
  EXPECT_EQ(group[2]->raft().leader(), NodeId(1));
  for (const uint64_t id : {2U, 3U}) group[id]->PeerConnectionLost(NodeId(1));
  const auto await_leader = [](Fiber& fiber, Replica& replica) {
    return replica.AwaitLeader(fiber, fiber.now() + Milliseconds(150));
  };
  EXPECT_TRUE(group.Do(2, await_leader));
  EXPECT_GT(group.leader(), 1u);
  group[3].is_connected = false;
  group.Pass(Seconds(1));
  EXPECT_FALSE(group.Do(3, await_leader));
}

class IdleGroup : public testing::Test {
 protected:
  bool AllFallAsleep() {
    return group_.Await(
        [&] { return group_[1].is_asleep && group_[2].is_asleep && group_[3].is_asleep; });
  }
  ReplicaGroup group_{3, [](ReplicaOptions& options) { options.raft.quiesce_ticks = 30; }};
};

TEST_F(IdleGroup, AWriteWakesItAlsoIfTheFirstForwardIsLost) {
  ASSERT_TRUE(AllFallAsleep());
  group_.loses = &Parcel::is_forward;
  const auto outcome = group_.BeginProposal(2, "a");
  group_.Pass(Seconds(1));
  EXPECT_FALSE(group_[2].is_asleep);
  group_.loses = nullptr;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
  EXPECT_TRUE(AllFallAsleep());
}

TEST_F(IdleGroup, ItElectsAnotherWhenItsLeaderFallsSilent) {
  ASSERT_TRUE(AllFallAsleep());
  group_[1].LosePower();
  group_.Pass(Seconds(1));
  EXPECT_EQ(group_.leader(), 0u);
  for (const uint64_t id : {2U, 3U}) group_[id]->PeerSilent(NodeId(1));
  EXPECT_TRUE(group_.Await([&] { return group_.leader() > 1; }));
}

class GroupMembers : public testing::Test {
 protected:
  using Kind = MemberStep::Kind;
  using Place = Replica::Place;

  MemberRefusal Change(Kind kind, const Member& member) {
    return group_
        .Do(2,
            [=](Fiber& fiber, Replica& replica) {
              return replica.ChangeMembers(fiber, {{{kind, member}}}, fiber.now() + Seconds(5));
            })
        .value();
  }
  // As node 2 sees it within a second.
  bool Reaches(uint64_t id, Place place) {
    return group_.Do(2, [=](Fiber& fiber, Replica& replica) {
      return replica.AwaitPlace(fiber, NodeId(id), place, fiber.now() + Seconds(1));
    });
  }
  void ExpectOnly(uint64_t id, Place place) {
    ASSERT_TRUE(Reaches(id, place));
    for (const Place other : {Place::kNone, Place::kLearner, Place::kVoter}) {
      EXPECT_EQ(Reaches(id, other), other == place) << static_cast<int>(other);
    }
    EXPECT_EQ(Reaches(id, Place::kAny), place != Place::kNone);
  }
  absl::Status AgreeOn(uint64_t id, uint32_t version) {
    return group_.Do(id, [=](Fiber& fiber, Replica& replica) {
      return replica.AgreeOn(fiber, version, fiber.now() + Seconds(1));
    });
  }
  absl::Status EnsureAgreed(uint64_t id, uint32_t version) {
    return group_.Do(id, [=](Fiber& fiber, Replica& replica) {
      return replica.EnsureAgreed(fiber, version, fiber.now() + Seconds(1));
    });
  }
  absl::Status RestartWithVersion(uint64_t id, uint32_t version) {
    group_[id].LosePower();
    group_[id].options.protocol_version_max = version;
    return group_[id].Start();
  }

  ReplicaGroup group_;
};

TEST_F(GroupMembers, ALearnerJoinsIsPromotedAndLeaves) {
  const Member fourth = ReplicaGroup::MemberWithId(4, /*is_learner=*/true);
  ASSERT_EQ(group_.Propose(1, "a"), "a");
  ExpectOnly(4, Place::kNone);
  ASSERT_EQ(Change(Kind::kAdd, fourth), MemberRefusal::kNone);
  ExpectOnly(4, Place::kLearner);
  EXPECT_EQ(group_[2].heard["OnConfigurationChanged"], 1);
  EXPECT_EQ(Change(Kind::kPromote, fourth), MemberRefusal::kLearnerNotReady);
  EXPECT_EQ(Change(Kind::kPublish, fourth), MemberRefusal::kNone);
  EXPECT_EQ(Change(Kind::kPromote, ReplicaGroup::MemberWithId(3)), MemberRefusal::kNotLearner);
  EXPECT_EQ(group_[1].heard["members.not_caught_up"], 1);
  group_.Join(4);
  ASSERT_EQ(Change(Kind::kRegister, fourth), MemberRefusal::kNone);
  ASSERT_TRUE(group_.Await([&] { return group_[4].Text() == "a"; }));
  ASSERT_EQ(Change(Kind::kPromote, fourth), MemberRefusal::kNone);
  ExpectOnly(4, Place::kVoter);
  ASSERT_EQ(Change(Kind::kRemove, fourth), MemberRefusal::kNone);
  ExpectOnly(4, Place::kNone);
}

TEST_F(GroupMembers, ALeaderThatIsRemovedHandsOverFirst) {
  const raft::Term term = group_[1]->raft().term();
  ASSERT_EQ(Change(Kind::kRemove, ReplicaGroup::MemberWithId(1)), MemberRefusal::kNone);
  const MonoTime began = group_.now();
  EXPECT_TRUE(Reaches(1, Place::kNone));
  EXPECT_LT(group_.now() - began, Milliseconds(100));
  EXPECT_EQ(group_[2]->raft().term(), term + 1);
}

TEST_F(GroupMembers, TheLeaderHasThemAgreeOnAVersionThatItSpeaks) {
  EXPECT_TRUE(absl::IsInvalidArgument(AgreeOn(1, wire::kAgreeingVersion - 1)));
  EXPECT_TRUE(absl::IsInvalidArgument(AgreeOn(1, wire::kProtocolVersion + 1)));
  EXPECT_TRUE(absl::IsFailedPrecondition(AgreeOn(2, wire::kAgreeingVersion)));
  for (const uint32_t version : {wire::kAgreeingVersion, wire::kProtocolVersion}) {
    EXPECT_TRUE(AgreeOn(1, version).ok());
    EXPECT_EQ(group_[3]->agreed_version(), version);
  }
  group_[3].is_connected = false;
  EXPECT_TRUE(AgreeOn(1, wire::kProtocolVersion).ok()) << "nobody is asked again";
  EXPECT_TRUE(EnsureAgreed(2, wire::kProtocolVersion).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(RestartWithVersion(3, wire::kProtocolVersion - 1)));
  EXPECT_TRUE(RestartWithVersion(3, wire::kProtocolVersion).ok());
}

TEST_F(GroupMembers, AnOlderOrAbsentMemberPreventsAnAgreement) {
  ASSERT_TRUE(RestartWithVersion(3, 4).ok());
  EXPECT_TRUE(absl::StrContains(AgreeOn(1, 5).message(), "member 3 speaks protocol version 4"));
  EXPECT_TRUE(absl::IsFailedPrecondition(EnsureAgreed(2, 5)));
  EXPECT_TRUE(absl::IsFailedPrecondition(EnsureAgreed(3, 5)));
  group_[3].is_connected = false;
  EXPECT_TRUE(absl::StrContains(AgreeOn(1, 4).message(), "member 3 is not connected"));
  group_[3].is_connected = true;
  EXPECT_TRUE(EnsureAgreed(3, 4).ok());
  EXPECT_EQ(group_[1]->agreed_version(), 4u);
}

TEST_F(GroupMembers, WhoWasAddedOrRemovedCountsBeforeRaftKnows) {
  for (const auto& [kind, id] : {std::pair(Kind::kRemove, 3U), std::pair(Kind::kAdd, 4U)}) {
    group_[3].is_connected = kind == Kind::kAdd;
    ASSERT_EQ(Change(kind, ReplicaGroup::MemberWithId(id, true)), MemberRefusal::kNone);
    EXPECT_TRUE(absl::IsFailedPrecondition(AgreeOn(1, 3))) << id;
    ASSERT_TRUE(Reaches(3, Place::kNone));
  }
}

TEST_F(GroupMembers, TheLeaderChecksAForwardedAgreementItself) {
  group_.loses = &Parcel::is_forward;
  const auto outcome = group_.Begin(2, [](Fiber& fiber, Replica& replica) {
    return replica.EnsureAgreed(fiber, 5, fiber.now() + Seconds(2));
  });
  ASSERT_TRUE(RestartWithVersion(3, 4).ok());
  group_.loses = nullptr;
  EXPECT_TRUE(absl::IsDeadlineExceeded(group_.Finish(outcome)));
  EXPECT_EQ(group_[1]->agreed_version(), wire::kProtocolVersionMin);
}

TEST_F(GroupMembers, ALargeCommandNeedsMembersThatCanReadIt) {
  const auto of_size = [](size_t entry) { return std::string(entry - kEnvelopeHeaderBytes, '.'); };
  ASSERT_TRUE(RestartWithVersion(3, wire::kLargeEntriesVersion - 1).ok());
  EXPECT_EQ(group_.Propose(1, of_size(limits::kEntryBytesForAll + 1)), "<INVALID_ARGUMENT>");
  ASSERT_TRUE(RestartWithVersion(3, wire::kLargeEntriesVersion).ok());
  EXPECT_EQ(group_.Propose(1, of_size(limits::kEntryBytesMax + 1)), "<INVALID_ARGUMENT>");
  EXPECT_EQ(group_.Propose(1, of_size(limits::kEntryBytesForAll)), "");
  EXPECT_EQ(group_[1]->agreed_version(), wire::kProtocolVersionMin);
  EXPECT_EQ(group_.Propose(1, of_size(limits::kEntryBytesForAll + 1)), "");
  EXPECT_EQ(group_[1]->agreed_version(), wire::kLargeEntriesVersion);
}

TEST_F(GroupMembers, ALateRequestForWhatIsAgreedNeedsNobodyToBeThere) {
  group_.Hold(&Parcel::is_forward);
  const auto outcome = group_.Begin(2, [](Fiber& fiber, Replica& replica) {
    return replica.EnsureAgreed(fiber, 5, fiber.now() + Seconds(2));
  });
  ASSERT_TRUE(AgreeOn(1, 5).ok());
  group_[3].is_connected = false;
  group_.Release();
  EXPECT_TRUE(group_.Finish(outcome).ok());
}

TEST_F(IdleGroup, UpkeepWakesItAlsoIfTheFirstForwardIsLost) {
  for (const bool agrees : {false, true}) {
    ASSERT_TRUE(AllFallAsleep());
    group_.loses = &Parcel::is_forward;
    const auto outcome = group_.Begin(2, [agrees](Fiber& fiber, Replica& replica) {
      const MonoTime deadline = fiber.now() + Seconds(2);
      const MemberStep step{MemberStep::Kind::kPublish, ReplicaGroup::MemberWithId(2)};
      return agrees ? replica.EnsureAgreed(fiber, 5, deadline)
                    : replica.ChangeMembers(fiber, {{step}}, deadline).status();
    });
    group_.loses = nullptr;
    EXPECT_TRUE(group_.Finish(outcome).ok()) << agrees;
  }
}

TEST_F(IdleGroup, TheShardHearsOnceThatItWokeForAnUnreachableFollower) {
  ASSERT_TRUE(AllFallAsleep());
  group_[1]->PeerUnreachable(NodeId(9));
  EXPECT_EQ(group_[1].heard["OnAwake"], 0);
  group_[1]->PeerUnreachable(NodeId(2));
  group_.Settle();
  EXPECT_EQ(group_[1].heard["OnAwake"], 1);
}

TEST(GroupLeadership, APreferredLeaderThatStopsDoesNotGetItBack) {
  ReplicaGroup group;
  group[2].options.raft.priority = 5;
  group[2].Restart();
  ASSERT_TRUE(group.Await([&] { return group.leader() == 2; }));
  group[2]->PrepareToStop();
  EXPECT_FALSE(group.Await([&] { return group.leader() == 2; }));
}

TEST(GroupLeadership, WhoStopsWithoutALeaderStaysToVote) {
  ReplicaGroup group;
  group[1].is_connected = false;
  group.Pass(Seconds(1));
  EXPECT_EQ(group.Finish(BeginToStop(group)), Seconds(2));
}

TEST(GroupLeadership, TheGroupsOfALostNodeGoToDifferentHeirs) {
  std::set<uint64_t> heirs;
  for (uint64_t number = 1; number <= 8; ++number) {
    ReplicaGroup group(3, [&](ReplicaOptions& options) { options.group = GroupId(number); });
    group[1].LosePower();
    for (const uint64_t id : {2U, 3U}) group[id]->PeerConnectionLost(NodeId(1));
    group.Pass(Milliseconds(100));
    heirs.insert(group.leader());
  }
  EXPECT_EQ(heirs, (std::set<uint64_t>{2, 3}));
}

TEST(GroupLeadership, EachTimeItsDiskFillsALeaderHandsOverAtTheNextTick) {
  ReplicaGroup group;
  for (int round = 0; round < 2; ++round) {
    group.MakeLeader(1);
    group[1].FillDisk(true);
    group.BeginProposal(1, ".");
    group.Pass(ReplicaGroup::kTick);
    EXPECT_GT(group.leader(), 1u);
    group[1].FillDisk(false);
    group.Pass(Seconds(3));
  }
}

TEST_F(GroupMembers, TheLargestCommandIsTooLargeOnlyForOlderMembers) {
  ASSERT_TRUE(RestartWithVersion(3, wire::kLargeEntriesVersion - 1).ok());
  const absl::Status refusal = group_.Do(1, [](Fiber& fiber, Replica& replica) {
    const size_t bytes = limits::kEntryBytesMax - kEnvelopeHeaderBytes;
    return replica.Propose(fiber, std::string(bytes, '.'), kNoDeadline).status();
  });
  EXPECT_TRUE(absl::StrContains(refusal.message(), "needs newer members")) << refusal;
}

}  // namespace
}  // namespace lockstep::replica
