// Questions to the leader's office, through real replicas.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

// Hands out numbers from 100 on. All replicas share it.
class CountingOffice final : public LeaderOffice {
 public:
  void Hold(Fiber& fiber, Replica&) override {
    ++holders;
    const absl::Cleanup end = [this] { --holders; };
    fiber::Event().Wait(fiber);
  }
  absl::StatusOr<uint64_t> Answer(Fiber& fiber, Replica&, uint64_t count, MonoTime) override {
    ++calls;
    if (fails) return absl::UnavailableError("closed");
    const uint64_t first = std::exchange(next, next + count);
    if (delay > Duration(0)) fiber.SleepFor(delay);
    return first;
  }

  uint64_t next = 100;
  int holders = 0;
  int calls = 0;
  bool fails = false;
  Duration delay{0};
};

class GroupQuestions : public testing::Test {
 protected:
  explicit GroupQuestions(uint64_t voters = 3)
      : group_(voters, [this](ReplicaOptions& options) { options.office = office_; }) {}

  // The outcome is 0 at the deadline.
  ReplicaGroup::Outcome<uint64_t> Ask(uint64_t id, uint64_t count = 1) {
    return group_.Begin(id, [count](Fiber& fiber, Replica& replica) {
      const auto first = replica.AskLeader(fiber, count, fiber.now() + Seconds(2));
      EXPECT_TRUE(first.ok() || absl::IsDeadlineExceeded(first.status()));
      return first.value_or(0);
    });
  }
  static bool IsConfirmation(const Parcel& parcel) {
    return parcel.As<raft::HeartbeatReply>() != nullptr;
  }
  void ExpectToNeedARound(uint64_t id) {
    group_.Hold(IsConfirmation);
    const auto asked = Ask(id);
    EXPECT_EQ(office_->calls, 0);
    group_.Release();
    EXPECT_EQ(*asked, 100u);
  }

  const std::shared_ptr<CountingOffice> office_ = std::make_shared<CountingOffice>();
  ReplicaGroup group_;
};

TEST_F(GroupQuestions, EveryNodeGetsValuesOfItsOwnAtOnce) {
  for (uint64_t i = 0; i < 6; ++i) EXPECT_EQ(*Ask(1 + i % 3, 5), 100 + 5 * i);
  EXPECT_EQ(office_->holders, 1);
  group_.Pass(Seconds(1));
  EXPECT_EQ(office_->calls, 6);
}

TEST_F(GroupQuestions, CallersThatComeLateShareTheNextQuestion) {
  group_.Hold(&Parcel::is_answer);
  const auto first = Ask(2, 1);
  const auto second = Ask(2, 10);
  const auto third = Ask(2, 5);
  group_.Release();
  EXPECT_EQ(*first, 100u);
  EXPECT_EQ(*second, 101u);
  EXPECT_EQ(*third, 111u);
  EXPECT_EQ(office_->calls, 2);
  EXPECT_EQ(office_->next, 116u);
}

TEST_F(GroupQuestions, CallersThatAreReadyShareOneQuestion) {
  group_[2].Spawn([&](Fiber& fiber) { CHECK(group_[2]->AskLeader(fiber, 1, kNoDeadline).ok()); });
  group_[2].Spawn([&](Fiber& fiber) {
    fiber.Yield();
    CHECK(group_[2]->AskLeader(fiber, 1, kNoDeadline).ok());
  });
  group_.Settle();
  EXPECT_EQ(office_->calls, 1);
}

TEST_F(GroupQuestions, AFollowersQuestionConfirmsALeaderOfThree) {
  group_.loses = IsConfirmation;
  EXPECT_EQ(*Ask(2), 100u);
}

TEST_F(GroupQuestions, TheLeadersOwnQuestionConfirmsNothing) { ExpectToNeedARound(1); }

class QuestionsAmongFive : public GroupQuestions {
 protected:
  QuestionsAmongFive() : GroupQuestions(5) {}
};

TEST_F(QuestionsAmongFive, OneFollowerIsNoQuorum) { ExpectToNeedARound(2); }

// It may have forgotten its vote for a later leader.
TEST_F(GroupQuestions, AFollowerWithAMendedLogConfirmsNothing) {
  group_[2].LosePower();
  ASSERT_EQ(group_.Propose(1, "a"), "a");
  CHECK_OK(group_[2].Start([](RecoveredGroup& log) { log.hard_state.abstains = true; }));
  group_.loses = [](const Parcel& parcel) { return parcel.As<raft::AppendRequest>() != nullptr; };
  group_.Pass(Milliseconds(50));
  ASSERT_TRUE(group_[2]->status().abstains);
  ExpectToNeedARound(2);
}

TEST_F(GroupQuestions, AQuestionOfAnEarlierTermConfirmsNothing) {
  group_.Hold(IsConfirmation);
  group_[1]->ReceiveQuestion(NodeId(2), {ReplicaGroup::kId, 7, group_[1]->raft().term() - 1, 1});
  group_.Settle();
  EXPECT_EQ(office_->calls, 0);
  group_.Release();
  EXPECT_EQ(office_->calls, 1);
}

TEST_F(GroupQuestions, ANewLeaderAnswersOnlyAfterItHasCommitted) {
  group_.Hold([](const Parcel& parcel) { return parcel.As<raft::AppendReply>() != nullptr; });
  group_.MakeLeader(3);
  const auto asked = Ask(2);
  group_.Pass(Milliseconds(600));
  EXPECT_EQ(office_->calls, 0);
  group_.Release();
  EXPECT_GE(group_.Finish(asked), 100u);
}

TEST_F(GroupQuestions, ALeaderThatIsCutOffAnswersNobody) {
  group_[1].is_connected = false;
  EXPECT_EQ(group_.Finish(Ask(1)), 0u);
  EXPECT_EQ(office_->calls, 0);
}

TEST_F(GroupQuestions, AFollowerSaysAtOnceThatItHasNoAnswer) {
  group_.Hold([](const Parcel&) { return true; });
  group_[3]->ReceiveQuestion(NodeId(2), {ReplicaGroup::kId, 7, group_[3]->raft().term(), 1});
  group_.Settle();
  ASSERT_EQ(group_.held.size(), 1u);
  EXPECT_EQ(std::get<wire::Answer>(group_.held[0].content).term, raft::Term(0));
  EXPECT_EQ(office_->calls, 0);
}

TEST_F(GroupQuestions, ALeaderThatIsDeposedDuringItsRoundDoesNotAskItsOffice) {
  group_.loses = [](const Parcel& parcel) { return parcel.to == 1 && IsConfirmation(parcel); };
  const auto asked = Ask(1);
  group_.MakeLeader(2);
  EXPECT_EQ(group_.Finish(asked), 100u);
}

TEST_F(GroupQuestions, AnAnswerIsDroppedIfItsTermEndsThoughTheSameNodeLeadsAgain) {
  office_->delay = Milliseconds(100);
  const auto asked = Ask(1);
  group_.MakeLeader(2);
  group_.MakeLeader(1);
  EXPECT_EQ(group_.Finish(asked), 101u);
}

TEST_F(GroupQuestions, ALostQuestionIsRepeatedAndANewLeaderIsAskedSoon) {
  group_.Hold(&Parcel::is_question);
  const auto asked = Ask(2);
  group_.Pass(Milliseconds(600));
  EXPECT_EQ(group_.held.size(), 2u);
  group_.loses = nullptr;
  group_.MakeLeader(3);
  group_.Pass(Milliseconds(20));
  EXPECT_EQ(*asked, 100u);
}

TEST_F(GroupQuestions, AnOfficeThatFailsIsAskedAgainAfterAPause) {
  office_->fails = true;
  const auto asked = Ask(2);
  group_.Pass(Milliseconds(50));
  EXPECT_EQ(office_->calls, 3);
  office_->fails = false;
  EXPECT_EQ(group_.Finish(asked), 100u);
}

TEST_F(GroupQuestions, AnswersToAnEarlierQuestionOrProcessAreNotTaken) {
  group_.Hold(&Parcel::is_answer);
  Ask(2);
  group_[2].Restart();
  group_.Pass(Milliseconds(50));
  const auto asked = Ask(2);
  for (const size_t earlier : {0U, 1U}) {
    ASSERT_TRUE(group_.Await([&] { return group_.held.size() == earlier + 2; }));
    group_.Deliver(group_.held[earlier]);
    group_.Settle();
    EXPECT_FALSE(asked->has_value());
  }
  group_.Release();
  EXPECT_EQ(*asked, 102u);
}

TEST_F(GroupQuestions, OpenQuestionsAreBounded) {
  for (uint64_t id = 0; id < 2100; ++id) {
    group_[1]->ReceiveQuestion(NodeId(2), {ReplicaGroup::kId, id, group_[1]->raft().term(), 1});
  }
  group_.Settle();
  EXPECT_EQ(office_->calls, 2048);
}

TEST_F(GroupQuestions, AReplicaThatHasFailedIgnoresQuestions) {
  group_.BeginProposal(1, "!");
  ASSERT_FALSE(group_[1].ended.ok());
  group_[1]->ReceiveQuestion(NodeId(2), {ReplicaGroup::kId, 7, group_[1]->raft().term(), 1});
  group_.Settle();
  EXPECT_EQ(office_->calls, 0);
}

TEST(GroupWithoutAnOffice, RefusesCallersAndIgnoresPeers) {
  ReplicaGroup group;
  group.Hold(&Parcel::is_answer);
  group[1]->ReceiveQuestion(NodeId(2), {ReplicaGroup::kId, 7, group[1]->raft().term(), 1});
  group[1]->ReceiveAnswer({});
  EXPECT_TRUE(group.Do(1, [](Fiber& fiber, Replica& replica) {
    return absl::IsFailedPrecondition(replica.AskLeader(fiber, 1, kNoDeadline).status()) &&
           absl::IsFailedPrecondition(replica.CatchUpWithAccepted(fiber, {}, kNoDeadline));
  }));
  EXPECT_TRUE(group.held.empty());
}

}  // namespace
}  // namespace lockstep::replica
