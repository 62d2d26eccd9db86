// Writes and reads through three real replicas.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

// Keeps the refusals that are sent, and the newest forward.
class GroupRequests : public testing::Test {
 protected:
  explicit GroupRequests(const std::function<void(ReplicaOptions&)>& adjust = {})
      : group_(3, adjust) {
    group_.loses = [this](const Parcel& parcel) {
      if (parcel.is_forward()) forward_ = parcel;
      if (const auto* refused = std::get_if<wire::ForwardRefused>(&parcel.content)) {
        refusals_.push_back(*refused);
      }
      return loses_ && loses_(parcel);
    };
  }
  void LoseForwards() { loses_ = &Parcel::is_forward; }
  template <typename Body>
  void Lose(uint64_t to) {
    loses_ = [to](const Parcel& parcel) { return parcel.to == to && parcel.As<Body>() != nullptr; };
  }
  // Node 2 has a request "a" that nobody has heard of; `forward_` carries it.
  ReplicaGroup::Outcome<absl::StatusOr<std::string>> BeginUnheard() {
    LoseForwards();
    auto outcome = group_.BeginProposal(2, "a");
    loses_ = nullptr;
    return outcome;
  }
  void DeliverForward(uint64_t to) {
    group_.Deliver({forward_.from, to, forward_.content});
    group_.Settle();
  }
  // Node 1 is away during `meanwhile`, gets all of it in one snapshot, and leads again.
  void Miss(const std::function<void()>& meanwhile) {
    group_.MakeLeader(3);
    group_[1].is_connected = false;
    meanwhile();
    for (int i = 0; i < 2; ++i) ASSERT_EQ(group_.Propose(3, std::string(4000, '.')), "");
    group_[3].Compact();
    group_[1].is_connected = true;
    ASSERT_TRUE(group_.Await([&] { return group_[1].heard["replica.snapshot_installed"] == 1; }));
    group_.MakeLeader(1);
  }
  void RestartNode2() {
    group_[2].Restart();
    group_.Pass(Milliseconds(100));
  }
  absl::Status CatchUp(uint64_t id, Duration staleness) {
    return group_.Do(id, [staleness](Fiber& fiber, Replica& replica) {
      return replica.CatchUp(fiber, fiber.now() + Milliseconds(10), staleness);
    });
  }

  std::function<bool(const Parcel&)> loses_;
  Parcel forward_;
  std::vector<wire::ForwardRefused> refusals_;
  ReplicaGroup group_;
};

std::vector<raft::Payload> MalformedRequests(SessionId session) {
  Envelope keyed;
  keyed.kind = EnvelopeKind::kKeyed;
  keyed.session = session;
  keyed.number = RequestNumber(9);
  keyed.command = "\x01\x7f";
  return {std::make_shared<const std::string>("short"),
          std::make_shared<const std::string>(40, '\xee'),
          std::make_shared<const std::string>(EncodeEnvelope(keyed))};
}

TEST_F(GroupRequests, MalformedOnesReachNoLog) {
  ASSERT_EQ(group_.Propose(2, "a"), "a");
  const Parcel seen = forward_;
  wire::Forward forward = std::get<wire::Forward>(seen.content);
  const raft::Index last = group_[1]->raft().last_index();
  const raft::Term term = group_[1]->raft().term();
  const auto append = [&](const raft::Entry& entry) {
    group_[2]->Receive(
        {NodeId(1), NodeId(2), term, raft::AppendRequest{last, term, last + 1, {entry}}});
  };
  for (const raft::Payload& payload : MalformedRequests(forward.session)) {
    forward.items = {{RequestNumber(9), payload}};
    group_[1]->ReceiveForward(NodeId(2), forward);
    append({term, last + 1, raft::EntryKind::kCommand, 0, payload, nullptr});
  }
  auto joint = std::make_shared<raft::Configuration>();
  joint->voters = joint->outgoing = joint->learners_next = {NodeId(1)};
  append({term, last + 1, raft::EntryKind::kConfiguration, 0, nullptr, joint});
  group_[2]->Receive({NodeId(1), NodeId(2), raft::Term(UINT64_MAX), raft::TimeoutNow{}});
  group_.Settle();
  EXPECT_EQ(group_[2]->raft().last_index(), last);
  EXPECT_EQ(group_[2]->raft().term(), term);
  EXPECT_EQ(group_[2].heard["replica.malformed_message"], 1);
  EXPECT_EQ(group_.Propose(2, "b"), "ab");
}

TEST_F(GroupRequests, EveryNodeTakesWritesAndNoneNeedsTimeToPass) {
  const MonoTime began = group_.now();
  std::vector<std::string> events;
  group_[3]->SetSubscriber([&](raft::Index, const std::string& event) { events.push_back(event); });
  EXPECT_EQ(group_.Propose(1, "a"), "a");
  EXPECT_EQ(group_.Propose(2, "b"), "ab");
  EXPECT_EQ(group_.Propose(3, "c"), "abc");
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(group_.Read(id), "abc");
  EXPECT_EQ(group_.now(), began);
  EXPECT_EQ(events.size(), 3u);
  EXPECT_TRUE(refusals_.empty());
  const ReplicaCounts counts = group_[2]->counts();
  EXPECT_EQ(counts.failed_proposals + counts.pending_proposals + counts.open_queries, 0u);
  EXPECT_EQ(counts.slow_applies + counts.slow_reads + counts.failed_reads, 0u);
  EXPECT_EQ(group_[2].heard["NoteTime"], 5) << "four commands and a query";
  EXPECT_FALSE(group_[2]->status().no_space);
}

TEST_F(GroupRequests, ALostForwardIsSentAgainAfterTheResendInterval) {
  const auto outcome = BeginUnheard();
  group_.Pass(Milliseconds(480));
  EXPECT_FALSE(outcome->has_value());
  group_.Pass(Milliseconds(40));
  ASSERT_TRUE(outcome->has_value());
  EXPECT_EQ(ReplicaGroup::Shown(**outcome), "a");
}

TEST_F(GroupRequests, ANewLeaderHearsOfWhatIsPendingAtOnce) {
  const auto outcome = BeginUnheard();
  const uint64_t leaders = group_[2]->counts().leaders_seen;
  group_.MakeLeader(3);
  ASSERT_TRUE(outcome->has_value());
  EXPECT_EQ(group_[2]->counts().leaders_seen, leaders + 1);
}

TEST_F(GroupRequests, ACopyIsNotAppendedWhileTheFirstWaitsAndIsNeverAppliedTwice) {
  ASSERT_EQ(group_.Propose(2, "."), "");
  Lose<raft::AppendReply>(1);
  const auto outcome = group_.BeginProposal(2, "a");
  const raft::Index last = group_[1]->status().last_index;
  DeliverForward(1);
  EXPECT_EQ(group_[1]->status().last_index, last);
  loses_ = nullptr;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
  DeliverForward(1);
  EXPECT_EQ(group_.Read(1), "a");
}

TEST_F(GroupRequests, ALeaderDoesNotAppendItsOwnOverdueRequestAgain) {
  Lose<raft::AppendReply>(1);
  const auto outcome = group_.BeginProposal(1, "a");
  const raft::Index last = group_[1]->status().last_index;
  group_.Pass(Seconds(3));
  EXPECT_EQ(group_[1]->status().last_index, last);
  loses_ = nullptr;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
}

TEST_F(GroupRequests, ARequestThatWasCutOffIsAppendedWhenItsNodeLeadsAgain) {
  group_[1].is_connected = false;
  const auto outcome = group_.BeginProposal(1, "a", Seconds(15));
  ASSERT_TRUE(group_.Await([&] { return group_.leader() > 1; }));
  EXPECT_EQ(group_.Propose(group_.leader(), "b"), "b");
  LoseForwards();
  group_[1].is_connected = true;
  ASSERT_TRUE(group_.Await([&] { return group_[1].Text() == "b"; }));
  group_.MakeLeader(1);
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "ba");
}

class LateFirstForward : public GroupRequests {
 protected:
  // Node 2's first request is answered, and the node restarts. `copy_` is that request again.
  LateFirstForward() {
    CHECK_EQ(group_.Propose(2, "a"), "a");
    copy_ = forward_;
    RestartNode2();
  }
  void DeliverCopy() {
    group_.Deliver(copy_);
    group_.Settle();
  }
  Parcel copy_;
};

TEST_F(LateFirstForward, IsNotAppliedAgainAfterTheNextSessionOpened) {
  ASSERT_EQ(group_.Propose(2, "b"), "ab");
  DeliverCopy();
  EXPECT_EQ(group_.Propose(2, "c"), "abc");
}

TEST_F(LateFirstForward, IsNotAppliedAgainBehindARegistrationThatIsNotAppliedYet) {
  Lose<raft::AppendReply>(1);
  const auto second = group_.BeginProposal(2, "b");
  DeliverCopy();
  loses_ = nullptr;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(second)), "ab");
  EXPECT_EQ(group_.Propose(2, "c"), "abc");
}

TEST_F(LateFirstForward, IsNotAppliedAgainByALeaderThatMissedTheNextSessionsEntries) {
  Miss([&] { ASSERT_EQ(group_.Propose(2, "b"), "ab"); });
  ASSERT_EQ(group_[1].Text(), "ab");
  ASSERT_EQ(group_[1].heard["replica.snapshot_installed"], 1);
  DeliverCopy();
  EXPECT_EQ(group_.Propose(2, "c"), "abc");
}

using ALeaderFromASnapshot = GroupRequests;

TEST_F(ALeaderFromASnapshot, DoesNotReopenASessionThatItNeverSaw) {
  Parcel copy;
  Miss([&] {
    ASSERT_EQ(group_.Propose(2, "a"), "a");
    copy = forward_;
    RestartNode2();
    ASSERT_EQ(group_.Propose(2, "b"), "ab");
  });
  forward_ = copy;
  DeliverForward(1);
  EXPECT_EQ(group_.Propose(2, "c"), "abc");
}

TEST_F(ALeaderFromASnapshot, CallsAFirstRequestOfThatTimeUnknownAndTakesTheNext) {
  ReplicaGroup::Outcome<absl::StatusOr<std::string>> first;
  Miss([&] {
    ASSERT_EQ(group_.Propose(2, "a"), "a");
    RestartNode2();
    loses_ = [](const Parcel& parcel) { return parcel.is_forward() && parcel.to == 3; };
    first = group_.BeginProposal(2, "b", Seconds(30));
  });
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(first)), "<ABORTED>");
  EXPECT_EQ(group_.Propose(2, "c"), "ac");
}

TEST_F(GroupRequests, AFollowerRefusesAForwardAndNamesTheLeader) {
  const auto outcome = BeginUnheard();
  DeliverForward(3);
  ASSERT_EQ(refusals_.size(), 1u);
  EXPECT_EQ(refusals_[0].reason, wire::ForwardRefusal::kNotLeader);
  EXPECT_EQ(refusals_[0].leader, NodeId(1));
  EXPECT_EQ(refusals_[0].numbers.back(), RequestNumber(1));
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "a");
}

TEST_F(GroupRequests, WhatIsRefusedDuringAHandOverIsSentAgain) {
  loses_ = [](const Parcel& parcel) { return parcel.As<raft::TimeoutNow>() != nullptr; };
  group_[1]->GiveUpLeadership();
  const auto local = group_.BeginProposal(1, ".");
  const auto forwarded = group_.BeginProposal(2, "a");
  ASSERT_EQ(refusals_.size(), 1u);
  EXPECT_EQ(refusals_[0].reason, wire::ForwardRefusal::kTransferring);
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(forwarded)), "a");
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(local)), "");
}

TEST_F(GroupRequests, AnOverloadedLeaderSendsAClientAwayAndNothingHappens) {
  group_[1].faults = {"replica.forward_refused", "replica.too_many_proposals"};
  EXPECT_EQ(group_.Propose(2, "a"), "<RESOURCE_EXHAUSTED>");
  EXPECT_EQ(refusals_.back().reason, wire::ForwardRefusal::kOverloaded);
  EXPECT_EQ(group_.Propose(1, "b"), "<RESOURCE_EXHAUSTED>");
  EXPECT_EQ(group_[2]->counts().failed_proposals, 0u);
  const auto upkeep = group_.Do(1, [](Fiber& fiber, Replica& replica) {
    return replica.Propose(fiber, "c", fiber.now() + Seconds(1), machine::Purpose::kUpkeep);
  });
  EXPECT_EQ(ReplicaGroup::Shown(upkeep), "c");
}

// Request numbers begin anew in each process, so the refusal would hit another request.
TEST_F(GroupRequests, ARefusalForAnotherSessionTellsNobody) {
  LoseForwards();
  const auto outcome = group_.BeginProposal(2, "a", Milliseconds(400));
  group_.Pass(Milliseconds(300));
  const SessionId other = std::get<wire::Forward>(forward_.content).session + 1;
  group_[2]->ReceiveForwardRefused(
      {ReplicaGroup::kId, other, {RequestNumber(1)}, wire::ForwardRefusal::kOverloaded, NodeId(1)});
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(outcome)), "<DEADLINE_EXCEEDED>");
  EXPECT_EQ(group_[2]->counts().failed_proposals, 1u);
}

TEST_F(GroupRequests, ALeaderWithAFullDiskRefusesAndHandsOver) {
  group_[1].FillDisk(true);
  group_.BeginProposal(1, ".");
  ASSERT_TRUE(group_[1]->status().no_space);
  EXPECT_EQ(group_.Propose(1, "a"), "<RESOURCE_EXHAUSTED>");
  const auto change = group_.Do(1, [](Fiber& fiber, Replica& replica) {
    return replica.ChangeMembers(fiber, {{{MemberStep::Kind::kRemove, {}}}}, kNoDeadline);
  });
  EXPECT_TRUE(absl::IsResourceExhausted(change.status()));
  const auto forwarded = group_.BeginProposal(2, "b");
  ASSERT_EQ(refusals_.size(), 1u);
  EXPECT_EQ(refusals_[0].reason, wire::ForwardRefusal::kOverloaded);
  EXPECT_TRUE(group_.Await([&] { return group_.leader() > 1; }, Milliseconds(50)));
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(forwarded)), "b");
  group_[1].FillDisk(false);
  EXPECT_TRUE(group_.Await([&] { return group_[1].Text() == "b"; }));
}

TEST_F(GroupRequests, AMachineThatFailsEndsItsReplica) {
  group_.BeginProposal(1, "!");
  EXPECT_TRUE(absl::IsInternal(group_[1].ended)) << group_[1].ended;
}

TEST_F(GroupRequests, ASlowCommandIsCounted) {
  EXPECT_EQ(group_.Propose(1, "~"), "");
  EXPECT_EQ(group_.Propose(1, "a"), "a");
  EXPECT_EQ(group_[1]->counts().slow_applies, 1u);
}

TEST_F(GroupRequests, AFollowerReadsOnlyWhenItHasAppliedWhatTheLeaderConfirmed) {
  Lose<raft::AppendRequest>(3);
  EXPECT_EQ(group_.Propose(1, "a"), "a");
  EXPECT_EQ(group_.Read(3), "<DEADLINE_EXCEEDED>");
  EXPECT_EQ(group_[3].Text(), "");
  const auto read = group_.Begin(3, [](Fiber& fiber, Replica& replica) {
    return replica.Query(fiber, "", Consistency::kLinearizable, fiber.now() + Seconds(5));
  });
  loses_ = nullptr;
  EXPECT_EQ(ReplicaGroup::Shown(group_.Finish(read)), "a");
}

TEST_F(GroupRequests, AReadThatMayBeOldNeedsNoLeaderForThatLong) {
  ASSERT_EQ(group_.Read(3), "");
  group_[3].is_connected = false;
  EXPECT_TRUE(CatchUp(3, Seconds(1)).ok());
  EXPECT_TRUE(absl::IsDeadlineExceeded(CatchUp(3, Duration(0))));
  group_.Pass(Seconds(1));
  EXPECT_TRUE(absl::IsDeadlineExceeded(CatchUp(3, Seconds(1))));
}

TEST_F(GroupRequests, AReadOutlastsFailedRoundsAndAChangeOfLeader) {
  group_[3].faults = {"replica.read_round_fails"};
  EXPECT_EQ(group_.Read(3), "<DEADLINE_EXCEEDED>");
  group_[3].faults.clear();
  group_[1].LosePower();
  EXPECT_EQ(group_.Read(3, Consistency::kLinearizable, Seconds(5)), "");
  EXPECT_GT(group_[3]->counts().failed_reads, 0u);
}

class GroupWithLeases : public GroupRequests {
 protected:
  GroupWithLeases()
      : GroupRequests([](ReplicaOptions& options) {
          options.raft.lease_ns = Duration(Milliseconds(100)).count();
        }) {}
};

TEST_F(GroupWithLeases, ALeaderReadsAloneUntilItsLeaseEnds) {
  group_.Pass(Milliseconds(100));
  group_[1].is_connected = false;
  EXPECT_EQ(group_.Read(1), "");
  group_.Pass(Milliseconds(100));
  EXPECT_EQ(group_.Read(1), "<DEADLINE_EXCEEDED>");
}

class GroupWithSmallLogs : public GroupRequests {
 protected:
  GroupWithSmallLogs()
      : GroupRequests([](ReplicaOptions& options) { options.log_bytes_retained = 1000; }) {}
  static std::string Padding(size_t bytes) { return std::string(bytes, '.'); }
};

TEST_F(GroupWithSmallLogs, AFullLogHoldsRequestsBackUntilItIsCut) {
  EXPECT_EQ(group_[1].heard["OnLogGrown"], 0);
  ASSERT_EQ(group_.Propose(1, Padding(4200)), "");
  EXPECT_EQ(group_[1].heard["OnLogGrown"], 1);
  const auto outcome = group_.BeginProposal(1, "a");
  // The first round asks for the flush, and the second one cuts what that covers.
  for (int round = 0; round < 2; ++round) {
    EXPECT_FALSE(outcome->has_value());
    group_[1].Spawn(
        [&](Fiber& fiber) { CHECK_OK(group_[1]->CompactLog(fiber, LogPressure::kNone)); });
    group_.Settle();
  }
  EXPECT_TRUE(outcome->has_value());
}

TEST_F(GroupWithSmallLogs, AFullLeaderRefusesForwards) {
  ASSERT_EQ(group_.Propose(1, Padding(5200)), "");
  group_[2].Compact();
  EXPECT_EQ(group_.Propose(2, "a"), "<RESOURCE_EXHAUSTED>");
  group_[1].Compact();
  EXPECT_EQ(group_.Propose(2, "b"), "b");
}

TEST_F(GroupWithSmallLogs, AFullFollowerTakesNoEntriesUntilItsLogIsCut) {
  ASSERT_EQ(group_.Propose(1, Padding(6200)), "");
  group_[1].Compact();
  group_[2].Compact();
  EXPECT_EQ(group_.Propose(1, "a"), "a");
  group_.Pass(Seconds(1));
  EXPECT_EQ(group_[3].Text(), "");
  group_[3].Compact();
  EXPECT_TRUE(group_.Await([&] { return group_[3].Text() == "a"; }));
}

TEST_F(GroupWithSmallLogs, AFullFollowerStillSaysThatItDoesNotLead) {
  BeginUnheard();
  ASSERT_EQ(group_.Propose(1, Padding(5200)), "");
  DeliverForward(3);
  EXPECT_EQ(refusals_.at(0).reason, wire::ForwardRefusal::kNotLeader);
}

TEST_F(GroupWithLeases, ARestartedNodeKeepsThePromiseThatItMayHaveGiven) {
  group_.Pass(Seconds(1));
  group_[2].is_connected = false;
  group_[2].Restart();
  const raft::Term term = group_[2]->raft().term();
  for (const raft::Term expected : {term, term + 1}) {
    group_[2]->Receive({NodeId(3), NodeId(2), term + 1, raft::VoteRequest{}});
    EXPECT_EQ(group_[2]->raft().term(), expected);
    group_.Pass(Milliseconds(110));
  }
}

TEST_F(GroupRequests, CallersThatAreReadyShareOneForwardAndOneRound) {
  int asked = 0;
  loses_ = [&](const Parcel& parcel) {
    asked += parcel.is_forward() || parcel.As<raft::ReadIndexRequest>() != nullptr ? 1 : 0;
    return false;
  };
  for (const bool reads : {false, true, true}) {
    for (const bool is_second : {false, true}) {
      group_[2].Spawn([this, reads, is_second](Fiber& fiber) {
        if (is_second) fiber.Yield();
        CHECK_OK(reads ? group_[2]->CatchUp(fiber, kNoDeadline)
                       : group_[2]->Propose(fiber, "a", kNoDeadline).status());
      });
    }
    group_.Settle();
    EXPECT_EQ(std::exchange(asked, 0), 1) << reads;
  }
}

TEST_F(GroupRequests, NothingIsForwardedForACallerWhoseTimeIsOver) {
  ASSERT_EQ(group_.Propose(2, "a"), "a");
  group_.Hold(&Parcel::is_forward);
  EXPECT_EQ(group_.Propose(2, "b", Duration(0)), "<DEADLINE_EXCEEDED>");
  EXPECT_TRUE(group_.held.empty());
}

TEST(GroupWithFewUnapplied, AWaitingRequestGoesOnAsSoonAsThoseOfOthersAreApplied) {
  ReplicaGroup group(3, [](ReplicaOptions& options) { options.raft.unapplied_max = 2; });
  group.Hold([](const Parcel& parcel) { return parcel.As<raft::AppendReply>() != nullptr; });
  for (int i = 0; i < 2; ++i) group.BeginProposal(2, "a");
  const auto outcome = group.BeginProposal(1, "b");
  ASSERT_EQ(group[1]->held().pending_count, 0u);
  group.Release();
  EXPECT_TRUE(outcome->has_value());
}

// The leader's memory would grow with every request otherwise.
TEST_F(GroupRequests, ALeaderForgetsARequestOnceItIsApplied) {
  ASSERT_EQ(group_.Propose(2, "a"), "a");
  ASSERT_EQ(group_.Propose(2, "b"), "ab");
  const raft::Index last = group_[1]->status().last_index;
  DeliverForward(1);
  EXPECT_EQ(group_[1]->status().last_index, last + 1);
  EXPECT_EQ(group_.Read(1), "ab");
}

TEST(GroupResults, AreAcknowledgedInRuns) {
  ReplicaGroup group(3,
                     [](ReplicaOptions& options) { options.proposals.acknowledged_at_once = 3; });
  std::vector<uint64_t> floors;
  group.loses = [&](const Parcel& parcel) {
    const auto* forward = std::get_if<wire::Forward>(&parcel.content);
    if (forward != nullptr) floors.push_back(forward->acked_below.value());
    return false;
  };
  for (size_t i = 1; i <= 7; ++i) ASSERT_EQ(group.Propose(2, "a"), std::string(i, 'a'));
  EXPECT_EQ(floors, (std::vector<uint64_t>{1, 1, 1, 4, 4, 4, 7}));
}

}  // namespace
}  // namespace lockstep::replica
