#include "framework/node/peers/pulse.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "framework/node/peers/tick_counter.h"
#include "framework/store/memory_store.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

class MachineWithoutState final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber&, std::string_view, machine::ApplyContext&) override {
    return "";
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string_view, const machine::StoreView&) override {
    return "";
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
};

// Node 3 of three, with real groups. The test is their leader on node 1, and the shard around them.
class PulseTest : public testing::Test,
                  protected SilentLink,
                  protected PeerHandler,
                  protected runtime::Clock,
                  protected runtime::Random {
 protected:
  static constexpr NodeId kLeader{1};
  static constexpr NodeId kOther{2};
  static constexpr NodeId kSelf{3};

  PulseTest() {
    CHECK_OK(bench_.Start());
    pulse_.SetPeers({kLeader, kOther});
  }

  void Add(uint64_t id, raft::Ticks heartbeat_ticks, raft::Ticks election_ticks) {
    ReplicaOptions options;
    options.group = GroupId(id);
    options.raft.heartbeat_ticks = heartbeat_ticks;
    options.raft.election_ticks = election_ticks;
    options.bootstrap.voters = {kLeader, kOther, kSelf};
    bench_.InFiber([&](Fiber& fiber) {
      auto opened = Replica::Open(fiber,
                                  {environment_, *bench_.log, store_, snapshots_, *this,
                                   std::make_unique<MachineWithoutState>(), nullptr},
                                  options, nullptr);
      CHECK(opened.ok()) << opened.status();
      groups_[options.group] = *std::move(opened);
    });
    pulse_.Add(options.group, heartbeat_ticks, election_ticks);
  }
  void Receive(uint64_t id, uint64_t term, raft::MessageBody body) {
    groups_.at(GroupId(id))->Receive({kLeader, kSelf, raft::Term(term), std::move(body)});
    bench_.Pump();
  }
  // The group's leader says that nothing is going on.
  void Lull(uint64_t id) {
    Receive(id, 1, raft::Heartbeat{});
    raft::Heartbeat last;
    last.quiesce = true;
    Receive(id, 1, last);
  }
  void Lead(uint64_t id) {
    Receive(id, 1, raft::Heartbeat{});
    Receive(id, 1, raft::TimeoutNow{});
    Receive(id, 2, raft::VoteReply{false, true, {}, {}});
    ASSERT_EQ(groups_.at(GroupId(id))->raft().role(), raft::Role::kLeader);
  }
  void Tick(int ticks) {
    for (int i = 0; i < ticks; ++i) pulse_.Tick();
  }
  // Signs of life that peers were sent: nobody is connected, and the transport counts what it
  // drops.
  uint64_t Beats() const { return transport_.dropped_messages(); }

  // PeerLink
  void Send(GroupId group, raft::Message message) override {
    if (std::holds_alternative<raft::Heartbeat>(message.body)) speakers_.insert(group.value());
  }
  void OnAwake(GroupId group) override { pulse_.Awake(group); }
  // PeerHandler
  wire::HelloAnswer Admit(Fiber&, const wire::Hello&) override { return {}; }
  bool StillAdmits(const wire::Hello&) override { return true; }
  wire::Hello MakeHello(NodeId, wire::Purpose) override { return {}; }
  uint64_t DurableBatch() override { return 0; }
  void OnRefused(NodeId, const wire::HelloAnswer&) override {}
  void OnConnected(NodeId) override {}
  void OnHeard(NodeId) override {}
  void OnProgress(NodeId, const wire::Progress&) override {}
  void OnMessage(GroupId, raft::Message) override {}
  void OnForward(NodeId, wire::Forward) override {}
  void OnForwardRefused(const wire::ForwardRefused&) override {}
  void OnUnreachable(NodeId) override {}
  void OnConnectionLost(NodeId) override {}
  void TakeSnapshot(Fiber&, const wire::Hello&, runtime::Stream&, wire::FrameDecoder&) override {}
  // Clock, Random
  MonoTime Monotonic() override { return bench_.environment.scheduler.now(); }
  WallTime Wall() override { return {}; }
  uint64_t Draw(std::string_view) override { return 12345; }

  LogBench bench_;
  store::MemoryStore store_;
  SnapshotStore snapshots_{bench_.disk, "snapshots"};
  runtime::Environment environment_ = With(*this, *this, bench_.environment);
  PeerTransport transport_{environment_, *this, PeerTransportOptions{}};
  Pulse::Groups groups_;
  Pulse pulse_{transport_, groups_};
  std::set<uint64_t> speakers_;  // groups that sent heartbeats
};

TEST_F(PulseTest, AGroupIsTickedUntilItIsIdleAndAgainWhenItAwakes) {
  Add(1, 3, 20);
  Add(2, 3, 20);
  Tick(1);
  EXPECT_EQ(pulse_.awake_count(), 2u);
  Lull(1);
  Tick(1);
  EXPECT_EQ(pulse_.awake_count(), 1u);
  Receive(1, 1, raft::Heartbeat{});
  EXPECT_EQ(pulse_.awake_count(), 2u);
}

TEST_F(PulseTest, WhileAGroupIsIdlePeersHearOfTheNodeAsOftenAsOfALeader) {
  Add(1, 5, 100);
  Add(2, 3, 100);
  Tick(30);
  EXPECT_EQ(Beats(), 0u) << "groups that are awake speak for themselves";
  Lull(1);
  Tick(30);
  EXPECT_EQ(Beats(), 2 * 10u) << "both peers, every 3 ticks";
}

TEST_F(PulseTest, IdleGroupsAreToldOfAPeerThatIsSilentForAnElectionTimeout) {
  Add(1, 3, 20);
  Add(2, 3, 30);
  Lull(1);
  Lull(2);
  Tick(29);
  pulse_.Heard(kLeader);
  Tick(29);
  EXPECT_EQ(pulse_.awake_count(), 0u) << "only a node that leads none of them was silent so long";
  Tick(1);
  EXPECT_EQ(pulse_.awake_count(), 2u);
}

TEST_F(PulseTest, SilenceCountsFromWhenAGroupFellIdle) {
  Add(1, 3, 20);
  for (int i = 0; i < 50; ++i) {
    Receive(1, 1, raft::Heartbeat{});
    Tick(1);
  }
  Lull(1);
  Tick(19);
  EXPECT_EQ(pulse_.awake_count(), 0u);
  Tick(1);
  EXPECT_EQ(pulse_.awake_count(), 1u);
}

TEST_F(PulseTest, IdleGroupsAreToldThatTheirLeadersNodeIsAnotherProcess) {
  Add(1, 3, 20);
  Lull(1);
  Tick(1);
  ASSERT_EQ(pulse_.awake_count(), 0u);
  pulse_.Tell(kLeader);
  EXPECT_EQ(pulse_.awake_count(), 1u);
}

TEST_F(PulseTest, GroupsSendTheirHeartbeatsAtTheSameTicksWheneverTheyBeganToLead) {
  Add(1, 5, 100);
  Add(2, 5, 100);
  Lead(1);
  Tick(3);
  Lead(2);
  int beats = 0;
  for (int i = 0; i < 20; ++i) {
    speakers_.clear();
    Tick(1);
    if (speakers_.empty()) continue;
    ++beats;
    EXPECT_EQ(speakers_, (std::set<uint64_t>{1, 2})) << i;
  }
  EXPECT_EQ(beats, 4);
}

TEST(TickCounter, LateWakeUpsDoNotStretchTimeouts) {
  TickCounter counter(Milliseconds(10), Milliseconds(100));
  int64_t ticks = 0;
  for (int i = 0; i < 40; ++i) ticks += counter.Advance(Milliseconds(25));
  EXPECT_EQ(ticks, 100);
}

TEST(TickCounter, AStallCountsAsOneHeartbeatInterval) {
  TickCounter counter(Milliseconds(10), Milliseconds(100));
  EXPECT_EQ(counter.Advance(Seconds(60)), 10);
  EXPECT_EQ(counter.Advance(Milliseconds(10)), 1);
}

}  // namespace
}  // namespace lockstep::replica
