// The times of entries, from the leader's wall clock or from a shared one, through real replicas.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/limits.h"
#include "framework/members/envelope.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

using Times = std::vector<int64_t>;

Times LastTimes(GroupNode& node, uint64_t count) {
  const raft::Raft& raft = node->raft();
  Times times;
  while (count > 0) times.push_back(raft.EntryAt(raft.last_index() - --count).timestamp_ns);
  return times;
}

int64_t TimeOfANewConfiguration(ReplicaGroup& group) {
  MemberList list = *group[1]->members();
  list.members.push_back(ReplicaGroup::MemberWithId(4, /*is_learner=*/true));
  group.Pass(ReplicaGroup::kTick);
  group[1]->SetWanted(std::make_shared<const MemberList>(list));
  CHECK(group.Await([&] { return !group[1]->raft().configuration().learners.empty(); }));
  return LastTimes(group[1], 1)[0];
}

TEST(GroupWithoutStamps, EntriesHaveTheLeadersWallTime) {
  ReplicaGroup group;
  group[1].wall = WallTime{5000};
  ASSERT_EQ(group.Propose(2, "a"), "a");
  EXPECT_EQ(LastTimes(group[2], 2), (Times{5000, 5000}));
  group[1].wall = WallTime{6000};
  EXPECT_EQ(TimeOfANewConfiguration(group), 6000);
}

// Stamps count from 100. They are handed out at once, and take `delay_` to reach the leader.
class GroupStamps : public testing::Test {
 protected:
  GroupStamps() {
    next_ = 100;
    group_[1].wall = WallTime{5000};
  }
  absl::StatusOr<int64_t> Draw(Fiber& fiber, uint64_t count) {
    if (fails_) return absl::UnavailableError("no clock");
    const int64_t first = std::exchange(next_, next_ + static_cast<int64_t>(count));
    if (delay_ > Duration(0)) fiber.SleepFor(delay_);
    return first;
  }
  // The text, read at that stamp.
  ReplicaGroup::Outcome<std::string> ReadAt(uint64_t id, int64_t stamp) {
    return group_.Begin(id, [stamp](Fiber& fiber, Replica& replica) {
      const absl::Status status =
          replica.CatchUpWithAccepted(fiber, WallTime{stamp}, fiber.now() + Seconds(1));
      if (!status.ok()) return ReplicaGroup::Shown(status);
      return *replica.Query(fiber, "", Consistency::kSerializable, kNoDeadline);
    });
  }
  void HoldRefusals() {
    group_.Hold([](const Parcel& parcel) {
      return std::holds_alternative<wire::ForwardRefused>(parcel.content);
    });
  }
  wire::ForwardRefusal LastRefusal() const {
    CHECK(!group_.held.empty());
    return std::get<wire::ForwardRefused>(group_.held.back().content).reason;
  }

  int64_t next_ = 1;
  Duration delay_{0};
  bool fails_ = false;
  ReplicaGroup group_{3, [this](ReplicaOptions& options) {
                        options.draw_stamps = [this](Fiber& fiber, uint64_t count, MonoTime) {
                          return Draw(fiber, count);
                        };
                      }};
};

TEST_F(GroupStamps, EachEntryHasItsOwnStampDrawnAfterItWasAccepted) {
  delay_ = Milliseconds(50);
  group_.BeginProposal(1, "a");
  next_ = 200;
  // Each of these comes with a registration.
  group_.BeginProposal(2, "b");
  group_.BeginProposal(3, "c");
  group_.Pass(2 * delay_);
  EXPECT_EQ(group_[3].Text(), "abc");
  EXPECT_EQ(LastTimes(group_[3], 5), (Times{100, 200, 201, 202, 203}));
  EXPECT_EQ(next_, 204);
  EXPECT_EQ(TimeOfANewConfiguration(group_), 203);
}

TEST_F(GroupStamps, WithoutAClockRequestsAreRefusedAndNothingIsAppended) {
  for (const uint64_t id : {1, 2}) {
    fails_ = true;
    const raft::Index last = group_[1]->raft().last_index();
    EXPECT_EQ(group_.Propose(id, "a", Seconds(3)), "<RESOURCE_EXHAUSTED>");
    EXPECT_EQ(group_[1]->raft().last_index(), last);
    // The outage ends before the leader would hand over.
    fails_ = false;
    EXPECT_EQ(group_.Propose(id, ""), "");
  }
}

TEST_F(GroupStamps, ALeaderThatGetsNoStampsForSecondsHandsOver) {
  for (int outage = 0; outage < 3; ++outage) {
    fails_ = true;
    EXPECT_EQ(group_.Propose(2, "x", Seconds(3)), "<RESOURCE_EXHAUSTED>");
    fails_ = false;
    EXPECT_EQ(group_.Propose(2, ""), "");
    EXPECT_EQ(group_[2]->status().leader, NodeId(1)) << "short outages do not add up";
  }
  fails_ = true;
  const auto outcome = group_.BeginProposal(2, "a", Seconds(60));
  group_.Pass(Seconds(5));
  EXPECT_NE(group_[2]->status().leader, NodeId(1));
  fails_ = false;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
}

TEST_F(GroupStamps, AStampOfAnEarlierTermIsNotUsed) {
  delay_ = Milliseconds(50);
  group_.loses = &Parcel::is_forward;
  const auto outcome = group_.BeginProposal(1, "a");
  group_.MakeLeader(2);
  group_.MakeLeader(1);
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
  EXPECT_EQ(LastTimes(group_[1], 2), (Times{2, 101}));
}

TEST_F(GroupStamps, ADeposedLeaderRefusesWhatWaitsAndDrawsNoMore) {
  delay_ = Milliseconds(50);
  HoldRefusals();
  group_.BeginProposal(2, "a");
  group_.BeginProposal(2, "b");
  delay_ = Duration(0);
  group_.MakeLeader(3);
  const int64_t next = next_;
  group_.Pass(Milliseconds(50));
  EXPECT_EQ(group_.held.size(), 2u);
  EXPECT_EQ(LastRefusal(), wire::ForwardRefusal::kNotLeader);
  EXPECT_EQ(next_, next);
  EXPECT_EQ(group_[1].Text(), "ab");
}

TEST_F(GroupStamps, TheBytesThatWaitForStampsAreBounded) {
  constexpr size_t kBytes = size_t{1} << 16;
  wire::Forward forward{ReplicaGroup::kId, SessionId(9), {}, {}};
  const std::string command(kBytes - kEnvelopeHeaderBytes, '.');
  const Envelope request{EnvelopeKind::kCommand, SessionId(9), RequestNumber(1), {}, {}, command};
  forward.items = {{request.number, std::make_shared<const std::string>(EncodeEnvelope(request))}};
  delay_ = Milliseconds(50);
  HoldRefusals();
  group_.BeginProposal(1, "a");
  for (size_t bytes = 0; bytes <= limits::kSentProposalBytesMax; bytes += kBytes) {
    ASSERT_TRUE(group_.held.empty());
    group_[1]->ReceiveForward(NodeId(2), forward);
    group_.Settle();
  }
  EXPECT_EQ(LastRefusal(), wire::ForwardRefusal::kOverloaded);
  fails_ = true;
  group_.Pass(delay_);
  fails_ = false;
  EXPECT_EQ(group_.Propose(1, "b"), "ab");
}

TEST_F(GroupStamps, AReaderWaitsForAStampThatIsOnItsWay) {
  EXPECT_EQ(*ReadAt(2, 99), "");
  delay_ = Milliseconds(50);
  group_.BeginProposal(1, "a");
  const auto at_leader = ReadAt(1, 100);
  const auto at_follower = ReadAt(2, 100);
  group_.Pass(delay_);
  EXPECT_EQ(*at_leader, "a");
  EXPECT_EQ(*at_follower, "a");
  delay_ = Milliseconds(1500);
  group_.BeginProposal(1, "b");
  EXPECT_EQ(group_.Finish(ReadAt(1, 101)), "<DEADLINE_EXCEEDED>");
  group_.Pass(delay_);
  EXPECT_EQ(next_, 102) << "the leader has not sent its own request again";
}

TEST_F(GroupStamps, AReaderNeedsNoLeaderForAStampThatIsApplied) {
  ASSERT_EQ(group_.Propose(1, "a"), "a");
  group_[2].is_connected = false;
  EXPECT_EQ(*ReadAt(2, 100), "a");
  EXPECT_EQ(group_.Finish(ReadAt(2, 101)), "<DEADLINE_EXCEEDED>");
}

TEST_F(GroupStamps, AReaderWaitsForUncommittedEntriesUntilALaterTermDropsThem) {
  group_.loses = [](const Parcel& parcel) {
    return parcel.from == 1 && parcel.As<raft::AppendRequest>() != nullptr;
  };
  for (int i = 0; i < 3; ++i) group_.BeginProposal(1, "a");
  EXPECT_EQ(group_.Finish(ReadAt(2, 102)), "<DEADLINE_EXCEEDED>");
  const auto read = ReadAt(2, 102);
  group_[1].LosePower();
  EXPECT_EQ(group_.Finish(read), "");
}

TEST_F(GroupStamps, ForwardsThatShareADrawReachAFollowerInOneAppend) {
  delay_ = ReplicaGroup::kTick;
  int appends = 0;
  group_.loses = [&](const Parcel& parcel) {
    const auto* append = parcel.As<raft::AppendRequest>();
    appends += parcel.to == 3 && append != nullptr && !append->entries.empty() ? 1 : 0;
    return false;
  };
  group_.BeginProposal(1, "a");
  group_.BeginProposal(2, "b");
  const auto last = group_.BeginProposal(3, "c");
  group_.Pass(2 * delay_);
  ASSERT_TRUE(last->has_value());
  EXPECT_EQ(group_[3].Text(), "abc");
  EXPECT_EQ(appends, 2);
}

}  // namespace
}  // namespace lockstep::replica
