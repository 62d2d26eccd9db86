// The premises that no planted bug breaks. tests/workloads/simulator/premises.sh covers the others.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <tuple>

#include "framework/members/envelope.h"
#include "kv/cluster/stamp_clock.h"
#include "kv/partitions/proto/partition.pb.h"
#include "sim/cluster/premises/group_premises.h"
#include "sim/cluster/time_bound.h"
#include "workloads/cluster/lock_monitor.h"

namespace lockstep::sim {
namespace {

using ranges::internal::Command;
using ranges::internal::Result;
using replica::EnvelopeKind;

std::string OracleOf(const BrokenPremise& broken) { return broken ? broken->oracle : ""; }

raft::Entry CommandAt(uint64_t index, int64_t stamp) {
  raft::Entry entry;
  entry.kind = raft::EntryKind::kCommand;
  entry.index = raft::Index(index);
  entry.timestamp_ns = stamp;
  return entry;
}

TEST(TimeBound, OneClockDoesNotExcuseAJump) {
  const Duration hour = Seconds(3600);
  EXPECT_EQ(OracleOf(CheckTimeBound(hour, {{}, hour, {}}, Seconds(60))), "group time");
  EXPECT_FALSE(CheckTimeBound(hour, {hour, {}, hour}, Seconds(60)));
}

TEST(GroupPremises, ANumberNamesOneCommandAndAClosedSessionStaysClosed) {
  GroupPremises group;
  const auto apply = [&](EnvelopeKind kind, uint64_t session, std::string_view command = "") {
    raft::Entry entry = CommandAt(1, 0);
    entry.payload = std::make_shared<const std::string>(replica::EncodeEnvelope(
        {kind, SessionId(session), RequestNumber(1), RequestNumber(0), NodeId(1), command}));
    return OracleOf(group.CheckSession(entry));
  };
  for (const uint64_t session : {5, 5, 6}) {
    EXPECT_EQ(apply(EnvelopeKind::kRegister, session), "");
    EXPECT_EQ(apply(EnvelopeKind::kCommand, session, "put"), "");
  }
  EXPECT_EQ(apply(EnvelopeKind::kCommand, 6, "delete"), "session");
  EXPECT_EQ(apply(EnvelopeKind::kRegister, 5), "session");
}

TEST(GroupPremises, OnlyConcurrentRequestsGetTimestampsOutOfOrder) {
  GroupPremises group;
  const auto early = group.OnRequest();
  EXPECT_EQ(OracleOf(group.CheckDrawn(group.OnRequest(), 20, 5)), "");
  EXPECT_EQ(OracleOf(group.CheckDrawn(group.OnRequest(), 10, 1)), "timestamp oracle");
  EXPECT_EQ(OracleOf(group.CheckDrawn(early, 18, 3)), "timestamp oracle");
  EXPECT_EQ(OracleOf(group.CheckDrawn(early, 18, 2)), "");
  EXPECT_EQ(OracleOf(group.CheckDrawn(group.OnRequest(), 25, 1)), "");
}

TEST(GroupPremises, AReadNeedsEveryCommandUpToItsTimestamp) {
  GroupPremises group;
  EXPECT_EQ(OracleOf(group.CheckStamp(CommandAt(2, 10))), "");
  EXPECT_EQ(OracleOf(group.CheckClosed(9, raft::Index(1))), "");
  EXPECT_EQ(OracleOf(group.CheckClosed(10, raft::Index(1))), "closed timestamp");
  EXPECT_EQ(OracleOf(group.CheckClosed(20, raft::Index(2))), "");
  EXPECT_EQ(OracleOf(group.CheckStamp(CommandAt(3, 20))), "closed timestamp");
}

TEST(GroupPremises, AnAnswerNeedsAQuorumThatConfirmsAfterTheQuestion) {
  raft::Options options;
  options.self = NodeId(1);
  raft::InitialState initial;
  initial.configuration.voters = {NodeId(1), NodeId(2), NodeId(3)};
  initial.snapshot.configuration = initial.configuration;
  raft::Raft core(options, initial);
  const raft::Term term(1);
  const auto vote = [&](bool is_pre_vote) {
    return core.Step({NodeId(2), NodeId(1), term, raft::VoteReply{is_pre_vote, true, {}, {}}});
  };
  std::ignore = core.Campaign();
  std::ignore = core.Persisted(vote(true).persist.value().id);
  GroupPremises group;
  EXPECT_EQ(OracleOf(group.OnStep(NodeId(1), {core, vote(false), nullptr})), "");
  ASSERT_EQ(core.role(), raft::Role::kLeader);

  options.self = NodeId(3);
  raft::Raft follower(options, initial);
  const raft::Message beat{NodeId(1), NodeId(3), term, raft::Heartbeat()};
  group.OnStep(NodeId(3), {follower, follower.Step(beat), &beat});
  const auto begin = group.OnRequest();
  EXPECT_EQ(OracleOf(group.CheckConfirmed(begin, NodeId(1), term)), "leader answer");
  EXPECT_EQ(OracleOf(group.CheckConfirmed(begin, NodeId(2), term)), "") << "the asker counts";
  group.OnStep(NodeId(3), {follower, follower.Step(beat), &beat});
  EXPECT_EQ(OracleOf(group.CheckConfirmed(begin, NodeId(1), term)), "");

  const raft::Message acknowledged{NodeId(2), NodeId(1), term,
                                   raft::AppendReply{false, raft::Index(1), {}, {}}};
  std::ignore = core.Step(acknowledged);
  group.OnStep(NodeId(1),
               {core, core.Step({NodeId(3), NodeId(1), term, acknowledged.body}), nullptr});
  EXPECT_EQ(OracleOf(GroupPremises::CheckFresh(begin, raft::Index(0))), "");
  EXPECT_EQ(OracleOf(GroupPremises::CheckFresh(group.OnRequest(), raft::Index(0))), "fresh read");
}

// Transaction "t" has read "a" and written "b", and is prepared at timestamp 10.
class PreparedTransaction : public ::testing::Test {
 protected:
  PreparedTransaction() {
    monitor_.OnSystemCommand(system::RaiseBoundCommand(100));
    EXPECT_EQ(Prepare("t", "a", "b", 10), "");
  }

  // It has read at `stamp` - 5.
  std::string Prepare(const char* id, const char* read, const char* written, int64_t stamp) {
    Command command;
    auto& part = *command.mutable_part();
    part.set_id(id);
    part.set_read_stamp(stamp - 5);
    part.add_read_keys(read);
    part.add_writes()->set_key(written);
    part.add_anchors(read);
    return Apply(command, Result::VOTED, stamp);
  }
  std::string Apply(const Command& command, Result::Code code, int64_t stamp = 0) {
    Result result;
    result.set_code(code);
    result.set_stamp(stamp);
    monitor_.OnPartitionCommand(GroupId(9), command.SerializeAsString(),
                                result.SerializeAsString());
    return OracleOf(monitor_.violation());
  }

  system::LockMonitor monitor_;
};

TEST_F(PreparedTransaction, SharesItsReadsWithReadersOnly) {
  EXPECT_EQ(Prepare("u", "a", "x", 11), "");
  EXPECT_EQ(Prepare("v", "y", "a", 12), "lock exclusion");
}

TEST_F(PreparedTransaction, ExcludesReadersOfItsWrites) {
  EXPECT_EQ(Prepare("t", "a", "b", 10), "") << "a retry";
  EXPECT_EQ(Prepare("u", "b", "x", 11), "lock exclusion");
}

TEST_F(PreparedTransaction, InvalidatesEarlierReadsWhenItCommits) {
  Command command;
  auto& resolution = *command.mutable_conclude()->add_resolve();
  resolution.set_id("t");
  resolution.set_stamp(10);
  command.mutable_conclude()->add_finish("t");
  EXPECT_EQ(Apply(command, Result::DONE), "");
  EXPECT_EQ(Prepare("u", "b", "x", 15), "");
  EXPECT_EQ(Prepare("v", "b", "y", 14), "read validation");
}

TEST_F(PreparedTransaction, KeepsItsRecordUntilItIsResolved) {
  Command command;
  command.mutable_conclude()->add_finish("t");
  EXPECT_EQ(Apply(command, Result::DONE), "prepare record");
}

TEST_F(PreparedTransaction, NeedsATimestampBelowTheStoredBound) {
  EXPECT_EQ(Prepare("u", "a", "x", 99), "");
  EXPECT_EQ(Prepare("v", "a", "y", 100), "timestamp bound");
}

}  // namespace

}  // namespace lockstep::sim
