#include "framework/replica/replica.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/replica/mutants.h"
#include "framework/store/memory_store.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/support.h"
#include "tests/framework/replica/text_machine.h"
#include "workloads/raft/support.h"

namespace lockstep::replica {
namespace {

// Node 3's replica with a real log and store. The test is its shard and the other nodes.
class ReplicaTest : public testing::Test,
                    protected SilentLink,
                    protected runtime::Clock,
                    protected runtime::Random {
 protected:
  static constexpr GroupId kGroup{4};
  static constexpr NodeId kLeader{1};
  static constexpr NodeId kOther{2};
  static constexpr NodeId kSelf{3};
  static constexpr Duration kTick = Milliseconds(10);

  ~ReplicaTest() override { Stop(); }

  // Opens what the disk has.
  void Start(std::vector<NodeId> voters) {
    CHECK_OK(bench_.Start());
    ReplicaOptions options;
    options.group = kGroup;
    options.raft.heartbeat_ticks = 3;
    options.raft.election_ticks = 20;
    options.bootstrap.voters = std::move(voters);
    const auto found = bench_.recovered.find(kGroup);
    fibers_ = std::make_unique<fiber::Scope>(scheduler());
    fibers_->Spawn("replica", [&, options](Fiber& fiber) {
      auto opened =
          Replica::Open(fiber,
                        {environment_, *bench_.log, *store_, snapshots_, *this,
                         std::make_unique<TextMachine>(), nullptr},
                        options, found == bench_.recovered.end() ? nullptr : &found->second);
      CHECK_OK(opened.status());
      replica_ = *std::move(opened);
      ended_ = replica_->Run(fiber);
    });
    scheduler().RunReady();
    ASSERT_NE(replica_, nullptr);
  }
  void Stop() {
    fibers_.reset();
    replica_.reset();
    bench_.Kill();
  }

  // Lets time pass until `is_done`, at most ten seconds.
  template <typename Condition>
  bool Await(Condition is_done) {
    for (int i = 0; i < 1000 && !is_done(); ++i) {
      scheduler().AdvanceTo(scheduler().now() + kTick);
      scheduler().RunReady();
      replica_->Tick(++ticks_);
      scheduler().RunReady();
    }
    return is_done();
  }
  // Calls `call` in a fiber and lets time pass until it returns.
  template <typename Call>
  auto Do(Call call) {
    std::optional<decltype(call(std::declval<Fiber&>()))> result;
    fiber::Scope scope(scheduler());
    scope.Spawn("test", [&](Fiber& fiber) { result = call(fiber); });
    scheduler().RunReady();
    CHECK(Await([&] { return result.has_value(); }));
    return *std::move(result);
  }
  absl::StatusOr<std::string> Propose(const std::string& command, Duration patience = Seconds(5)) {
    return Do(
        [&](Fiber& fiber) { return replica_->Propose(fiber, command, fiber.now() + patience); });
  }
  absl::StatusOr<std::string> Read(Consistency consistency, Duration patience = Seconds(5)) {
    return Do([&](Fiber& fiber) {
      return replica_->Query(fiber, "", consistency, fiber.now() + patience);
    });
  }
  void Receive(raft::MessageBody body) {
    replica_->Receive({kLeader, kSelf, raft::Term(1), std::move(body)});
    scheduler().RunReady();
  }
  fiber::Scheduler& scheduler() { return bench_.environment.scheduler; }

  // PeerLink
  void Send(GroupId, raft::Message message) override { sent_.push_back(std::move(message)); }
  void SendForward(NodeId to, wire::Forward forward) override {
    EXPECT_EQ(to, kLeader);
    forwards_.push_back(std::move(forward));
  }
  uint32_t VersionOf(NodeId) const override { return wire::kProtocolVersion; }
  // Clock, Random
  MonoTime Monotonic() override { return scheduler().now(); }
  WallTime Wall() override { return {}; }
  uint64_t Draw(std::string_view) override { return ++drawn_; }

  LogBench bench_;
  std::unique_ptr<store::MemoryStore> store_ = std::make_unique<store::MemoryStore>();
  SnapshotStore snapshots_{bench_.disk, "snapshots"};
  runtime::Environment environment_ = With(*this, *this, bench_.environment);
  std::unique_ptr<Replica> replica_;
  absl::Status ended_;
  std::vector<wire::Forward> forwards_;
  std::vector<raft::Message> sent_;
  uint64_t ticks_ = 0;
  uint64_t drawn_ = 0;
  std::unique_ptr<fiber::Scope> fibers_;  // last: its fibers use all of the above
};

TEST_F(ReplicaTest, TheOnlyVoterLeadsAndAnswersWhatItHasApplied) {
  Start({kSelf});
  EXPECT_EQ(Propose("a").value(), "a");
  EXPECT_EQ(Propose("b").value(), "ab");
  EXPECT_EQ(Read(Consistency::kLinearizable).value(), "ab");
  const ReplicaStatus status = replica_->status();
  EXPECT_EQ(status.role, raft::Role::kLeader);
  EXPECT_EQ(status.applied, status.last_index);
  EXPECT_EQ(replica_->counts().leaders_seen, 1u);
}

TEST_F(ReplicaTest, WhatWasAnsweredIsThereAfterAPowerLoss) {
  Start({kSelf});
  EXPECT_EQ(Propose("a").value(), "a");
  fibers_.reset();
  replica_.reset();
  bench_.LosePower();
  // The store had flushed nothing.
  store_ = std::make_unique<store::MemoryStore>();
  Start({kSelf});
  EXPECT_EQ(Propose("b").value(), "ab");
}

TEST_F(ReplicaTest, AFollowerHandsOverToTheLeaderAndAnswersWhenItHasAppliedThat) {
  Start({kLeader, kOther, kSelf});
  Receive(raft::Heartbeat{});
  std::optional<absl::StatusOr<std::string>> answer;
  fibers_->Spawn("client", [&](Fiber& fiber) {
    answer = replica_->Propose(fiber, "a", fiber.now() + Seconds(5));
  });
  scheduler().RunReady();
  ASSERT_EQ(forwards_.size(), 1u);
  raft::AppendRequest append;
  for (const wire::ForwardItem& item : forwards_[0].items) {
    raft::Entry entry = Command(append.entries.size() + 1, 1, "");
    entry.payload = item.payload;
    append.entries.push_back(std::move(entry));
  }
  Receive(append);
  EXPECT_FALSE(answer.has_value());
  append.prev_index = append.commit = raft::Index(append.entries.size());
  append.prev_term = raft::Term(1);
  append.entries.clear();
  Receive(append);
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->value(), "a");
}

class RestartedReader : public ReplicaTest {
 protected:
  ~RestartedReader() override { mutant::Plant(mutant::Id::kNone); }

  // A real leader has a round under way for this node, commits a write, and confirms the round with
  // the answer of this node's next process.
  bool MissesACommittedWrite() {
    raft::testing::Cluster peers(3);
    peers.Campaign(1);
    peers.Settle();
    Start({kLeader, kOther, kSelf});
    Receive(raft::AppendRequest{{}, {}, raft::Index(1), {peers.raft(1).EntryAt(raft::Index(1))}});
    bool is_answered = false;
    const auto read = [&] {
      fibers_->Spawn("client", [&](Fiber& fiber) {
        is_answered = replica_->CatchUp(fiber, fiber.now() + Seconds(5)).ok();
      });
      scheduler().RunReady();
    };
    // Node 2 acknowledges the write, and its answers to the round are late.
    std::vector<raft::Message> for_self;
    peers.set_drop([&](const raft::Message& message) {
      if (message.to == kSelf) for_self.push_back(message);
      return message.to == kSelf || std::holds_alternative<raft::HeartbeatReply>(message.body);
    });
    const auto tell_leader = [&] {
      for_self.clear();
      for (raft::Message& message : std::exchange(sent_, {})) {
        peers.Handle(1, peers.raft(1).Step(std::move(message)));
      }
      peers.Settle();
    };
    const auto hear = [&]<typename Body>(Body) {
      for (const raft::Message& message : for_self) {
        if (std::holds_alternative<Body>(message.body)) Receive(message.body);
      }
    };
    peers.Propose(1, "a");
    read();
    tell_leader();
    EXPECT_EQ(peers.raft(1).commit(), raft::Index(2));
    Stop();
    Start({kLeader, kOther, kSelf});
    hear(raft::Heartbeat{});
    read();
    tell_leader();
    hear(raft::ReadIndexReply{});
    Stop();
    return is_answered;
  }
};

TEST_F(RestartedReader, DoesNotTakeAnAnswerForTheProcessBeforeIt) {
  EXPECT_FALSE(MissesACommittedWrite());
}

TEST_F(RestartedReader, PlantedBugReadsAStaleState) {
  mutant::Plant(mutant::kM427ReadIdsRepeat);
  EXPECT_TRUE(MissesACommittedWrite());
}

TEST_F(ReplicaTest, WithoutALeaderOnlyOldStateIsRead) {
  Start({kLeader, kOther, kSelf});
  EXPECT_TRUE(absl::IsDeadlineExceeded(Propose("a", Seconds(1)).status()));
  EXPECT_TRUE(absl::IsDeadlineExceeded(Read(Consistency::kLinearizable, Seconds(1)).status()));
  EXPECT_EQ(Read(Consistency::kSerializable).value(), "");
}

TEST_F(ReplicaTest, LeadershipGoesToOtherVotersOnlyAndFromTheLeaderOnly) {
  const auto transfer = [&](NodeId to) {
    return Do([&](Fiber& fiber) {
      return replica_->TransferLeadership(fiber, to, fiber.now() + Seconds(1));
    });
  };
  Start({kLeader, kOther, kSelf});
  EXPECT_TRUE(absl::IsFailedPrecondition(transfer(kOther)));
  Stop();
  bench_.disk = MemoryDisk();
  Start({kSelf});
  ASSERT_TRUE(Await([&] { return replica_->status().role == raft::Role::kLeader; }));
  EXPECT_TRUE(absl::IsInvalidArgument(transfer(kOther)));
}

TEST_F(ReplicaTest, WhatTheDiskMayNotHaveIsNotAnswered) {
  Start({kSelf});
  EXPECT_EQ(Propose("a").value(), "a");
  bench_.disk.hook = [](const std::string& operation, const std::string&) {
    return operation == "write and sync" ? absl::DataLossError("gone") : absl::OkStatus();
  };
  EXPECT_TRUE(absl::IsDeadlineExceeded(Propose("b", Seconds(1)).status()));
  EXPECT_TRUE(absl::IsDataLoss(bench_.run_status));
}

TEST_F(ReplicaTest, AGroupCanBeOpenedAgainOnALogThatKeepsRunning) {
  CHECK_OK(bench_.Start());
  ReplicaOptions options;
  options.group = kGroup;
  options.bootstrap.voters = {kLeader, kOther, kSelf};
  bench_.InFiber([&](Fiber& fiber) {
    for (int i = 0; i < 2; ++i) {
      const auto opened = Replica::Open(fiber,
                                        {environment_, *bench_.log, *store_, snapshots_, *this,
                                         std::make_unique<TextMachine>(), nullptr},
                                        options, nullptr);
      EXPECT_EQ(opened.value()->raft().snapshot().configuration, options.bootstrap);
    }
  });
}

}  // namespace
}  // namespace lockstep::replica
