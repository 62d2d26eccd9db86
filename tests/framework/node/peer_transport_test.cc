#include "framework/node/peers/peer_transport.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/node/peers/node_calls.h"
#include "tests/framework/edge/memory_network.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

constexpr ClusterId kPeersCluster(7);
constexpr NodeId kSelf(1);
constexpr NodeId kPeer(2);

class FixedRandom final : public runtime::Random {
 public:
  uint64_t Draw(std::string_view) override { return 12345; }
};

class SettableWall final : public runtime::Clock {
 public:
  MonoTime Monotonic() override { return {}; }
  WallTime Wall() override { return wall; }

  WallTime wall;  // 0 is not reported
};

// Node 1's transport; the test is node 2, byte by byte.
class PeerTransportTest : public testing::Test, protected PeerHandler {
 protected:
  PeerTransportTest() {
    transport_ = std::make_unique<PeerTransport>(environment_, static_cast<PeerHandler&>(*this),
                                                 PeerTransportOptions{});
    transport_->SetPeers({{kPeer, "peer:1"}});
    scope_ = std::make_unique<fiber::Scope>(scheduler_);
    listener_ = *network_.Listen("self:1");
    scope_->Spawn("serve", [this](Fiber& fiber) { (void)transport_->Serve(fiber, *listener_); });
  }
  ~PeerTransportTest() override { scope_.reset(); }

  static wire::Hello GoodHello() {
    return {wire::kProtocolVersion,
            kPeersCluster,
            kPeer,
            ShardId(0),
            wire::Purpose::kRaft,
            kSelf,
            22,
            0,
            "peer:1",
            0,
            {}};
  }
  static std::string Bytes(const wire::Frame& frame) {
    std::string bytes;
    wire::EncodeFrame(frame, &bytes);
    return bytes;
  }
  static wire::Frame HeartbeatFrom(NodeId from, NodeId to = kSelf) {
    wire::RaftMessages messages;
    messages.messages.push_back({GroupId(1), {from, to, raft::Term(3), raft::Heartbeat{}}});
    return messages;
  }

  // Sends bytes on a connection of their own; says whether node 1 has closed it soon after.
  bool ClosedAfter(const std::string& bytes, Duration patience = Seconds(1)) {
    bool closed = false;
    bool over = false;
    fiber::Scope scope(scheduler_);
    scope.Spawn("dial", [&](Fiber& fiber) {
      auto stream = network_.Dial(fiber, "self:1", kNoDeadline);
      CHECK_OK(stream.status());
      (void)(*stream)->Write(fiber, bytes);
      (*stream)->SetReadDeadline(fiber.now() + patience);
      char byte = 0;
      const auto n = (*stream)->Read(fiber, absl::MakeSpan(&byte, 1));
      closed = !absl::IsDeadlineExceeded(n.status());
      over = true;
    });
    CHECK(edge::RunUntil(scheduler_, [&] { return over; }));
    return closed;
  }

  wire::HelloAnswer Admit(Fiber&, const wire::Hello& hello) override {
    if (hello.purpose == wire::Purpose::kJoin) return {wire::HelloRefusal::kNone, {}, "info"};
    if (hello.node == kPeer && hello.cluster == kPeersCluster) return {};
    return {wire::HelloRefusal::kRemoved, "go away", {}};
  }
  bool StillAdmits(const wire::Hello&) override { return still_admits_; }
  wire::Hello MakeHello(NodeId to, wire::Purpose purpose) override {
    return {wire::kProtocolVersion,
            kPeersCluster,
            kSelf,
            ShardId(0),
            purpose,
            to,
            11,
            0,
            "self:1",
            0,
            {}};
  }
  uint64_t DurableBatch() override { return durable_batch_; }
  void OnProgress(NodeId peer, const wire::Progress& progress) override {
    heard_.push_back(absl::StrCat("progress of ", peer.value(), ": ", progress.batch));
  }
  void OnConnected(NodeId) override {}
  void OnHeard(NodeId) override {}
  void OnRefused(NodeId peer, const wire::HelloAnswer& answer) override {
    heard_.push_back(absl::StrCat("refused by ", peer.value(), ": ", answer.error));
  }
  void OnMessage(GroupId, raft::Message message) override {
    heard_.push_back(absl::StrCat("message from ", message.from.value()));
    version_then_ = transport_->VersionOf(message.from);
  }
  void OnForward(NodeId from, wire::Forward) override {
    heard_.push_back(absl::StrCat("forward from ", from.value()));
  }
  void OnForwardRefused(const wire::ForwardRefused&) override { heard_.push_back("refused"); }
  void OnUnreachable(NodeId peer) override {
    heard_.push_back(absl::StrCat("unreachable ", peer.value()));
  }
  void OnConnectionLost(NodeId peer) override {
    heard_.push_back(absl::StrCat("lost ", peer.value()));
  }
  void TakeSnapshot(Fiber& fiber, const wire::Hello& from, runtime::Stream&,
                    wire::FrameDecoder&) override {
    heard_.push_back(absl::StrCat("snapshot from ", from.node.value()));
    if (takes_long_) took_.Wait(fiber);
  }

  fiber::Scheduler scheduler_;
  edge::MemoryNetwork network_;
  Forbidden forbidden_;
  FixedRandom random_;
  SettableWall clock_;
  MemoryDisk disk_;
  NoTrace trace_;
  runtime::Environment environment_{kSelf, ShardId(0), scheduler_, clock_,     random_, network_,
                                    disk_, forbidden_, forbidden_, forbidden_, trace_};
  bool still_admits_ = true;
  uint64_t durable_batch_ = 0;
  bool takes_long_ = false;
  fiber::WaitQueue took_;
  std::vector<std::string> heard_;
  uint32_t version_then_ = 0;  // that the sender of the last message spoke
  std::unique_ptr<PeerTransport> transport_;
  std::unique_ptr<runtime::Listener> listener_;
  std::unique_ptr<fiber::Scope> scope_;
};

TEST_F(PeerTransportTest, AMembersMessagesArrive) {
  EXPECT_FALSE(ClosedAfter(Bytes(GoodHello()) + Bytes(HeartbeatFrom(kPeer)) +
                           Bytes(wire::Forward{GroupId(1), SessionId(5), {}, {}})));
  ASSERT_GE(heard_.size(), 2u);
  EXPECT_EQ(heard_[0], "message from 2");
  EXPECT_EQ(heard_[1], "forward from 2");
}

TEST_F(PeerTransportTest, TheEndOfAPeersConnectionIsReported) {
  ClosedAfter(Bytes(GoodHello()));
  edge::RunUntil(scheduler_, [&] { return !heard_.empty(); });
  EXPECT_EQ(heard_, std::vector<std::string>{"lost 2"});
}

TEST_F(PeerTransportTest, AHelloThatIsNotMeantForThisShardIsRefused) {
  wire::Hello other_cluster = GoodHello();
  other_cluster.cluster = ClusterId(8);
  wire::Hello other_version = GoodHello();
  other_version.protocol_version = wire::kProtocolVersion + 1;
  wire::Hello stranger = GoodHello();
  stranger.node = NodeId(9);
  wire::Hello too_old = GoodHello();
  too_old.protocol_version = wire::kProtocolVersionMin - 1;
  for (const wire::Hello& hello : {other_cluster, other_version, too_old, stranger}) {
    EXPECT_TRUE(ClosedAfter(Bytes(hello) + Bytes(HeartbeatFrom(hello.node))));
  }
  EXPECT_TRUE(heard_.empty()) << heard_.front();
}

TEST_F(PeerTransportTest, WhatAPeerSpeaksIsKnownWhileItIsConnected) {
  EXPECT_EQ(transport_->VersionOf(kPeer), 0u);
  wire::Hello hello = GoodHello();
  hello.version_max = wire::kProtocolVersion + 6;
  ClosedAfter(Bytes(hello) + Bytes(HeartbeatFrom(kPeer)));
  EXPECT_EQ(version_then_, wire::kProtocolVersion) << "this node speaks no newer one";
  edge::RunUntil(scheduler_, [&] { return heard_.back() == "lost 2"; });
  EXPECT_EQ(transport_->VersionOf(kPeer), 0u);
  // Programs of before do not say.
  hello.protocol_version = wire::kProtocolVersionMin;
  hello.version_max = 0;
  ClosedAfter(Bytes(hello) + Bytes(HeartbeatFrom(kPeer)));
  EXPECT_EQ(version_then_, wire::kProtocolVersionMin);
}

TEST_F(PeerTransportTest, AConnectionThatDoesNotBeginWithHelloIsClosed) {
  EXPECT_TRUE(ClosedAfter(Bytes(HeartbeatFrom(kPeer))));
  EXPECT_TRUE(heard_.empty());
}

TEST_F(PeerTransportTest, GarbageIsClosedBeforeAndAfterHello) {
  EXPECT_TRUE(ClosedAfter("GET / HTTP/1.1\r\nHost: me\r\n\r\n"));
  EXPECT_TRUE(heard_.empty());
  EXPECT_TRUE(ClosedAfter(Bytes(GoodHello()) + std::string(64, '\xff')));
  EXPECT_EQ(heard_, std::vector<std::string>{"lost 2"});
}

TEST_F(PeerTransportTest, ADamagedFrameEndsItsConnection) {
  std::string frame = Bytes(HeartbeatFrom(kPeer));
  frame.back() = static_cast<char>(frame.back() ^ 1);
  EXPECT_TRUE(ClosedAfter(Bytes(GoodHello()) + frame + Bytes(HeartbeatFrom(kPeer))));
  EXPECT_EQ(heard_, std::vector<std::string>{"lost 2"});
}

TEST_F(PeerTransportTest, WhoSaysNothingIsHungUpOn) {
  EXPECT_TRUE(ClosedAfter("", Seconds(60)));
  EXPECT_TRUE(ClosedAfter(Bytes(GoodHello()).substr(0, 10), Seconds(60)));
}

TEST_F(PeerTransportTest, AConnectionSpeaksForItsOwnNodeOnly) {
  ClosedAfter(Bytes(GoodHello()) + Bytes(HeartbeatFrom(NodeId(3))) +
              Bytes(HeartbeatFrom(kPeer, NodeId(3))));
  EXPECT_EQ(std::count(heard_.begin(), heard_.end(), "message from 2"), 0);
  EXPECT_EQ(std::count(heard_.begin(), heard_.end(), "message from 3"), 0);
}

TEST_F(PeerTransportTest, WhoIsNoLongerAdmittedIsNotListenedTo) {
  still_admits_ = false;
  EXPECT_TRUE(ClosedAfter(Bytes(GoodHello()) + Bytes(HeartbeatFrom(kPeer))));
  EXPECT_EQ(heard_, std::vector<std::string>{"lost 2"});
}

TEST_F(PeerTransportTest, CountsWhatPassesAndHowLongARoundTripTakes) {
  transport_ = std::make_unique<PeerTransport>(environment_, static_cast<PeerHandler&>(*this),
                                               PeerTransportOptions{.echo_interval = Seconds(2)});
  transport_->SetPeers({{kPeer, "peer:1"}});
  const auto counts = [this] { return transport_->counts().at(kPeer); };
  fiber::Scope scope(scheduler_);
  scope.Spawn("serve", [this](Fiber& fiber) { (void)transport_->Serve(fiber, *listener_); });
  scope.Spawn("write", [this](Fiber& fiber) { transport_->Run(fiber); });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return counts().sent_failures >= 3; }))
      << "nobody listens there";
  EXPECT_FALSE(counts().is_connected);

  const auto peer = *network_.Listen("peer:1");
  scope.Spawn("peer", [&](Fiber& fiber) {
    const auto from_us = peer->Accept(fiber);
    const auto to_us = network_.Dial(fiber, "self:1", kNoDeadline);
    CHECK_OK((*to_us)->Write(fiber, Bytes(GoodHello())));
    wire::FrameDecoder decoder;
    for (;;) {
      const auto frame = ReadFrame(fiber, **from_us, decoder);
      if (!frame.ok()) return;
      const auto* echo = std::get_if<wire::Echo>(&*frame);
      if (echo == nullptr) continue;
      EXPECT_FALSE(echo->is_answer);
      fiber.SleepFor(Milliseconds(30));
      CHECK_OK((*to_us)->Write(fiber, Bytes(wire::Echo{echo->sent_ns, true})));
    }
  });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return counts().round_trips.sum() > 80'000; }));
  EXPECT_NEAR(static_cast<double>(counts().round_trips.sum()), 90'000, 1'000) << "three times";
  EXPECT_TRUE(counts().is_connected);
  EXPECT_GT(counts().sent_bytes, 0u);
  EXPECT_GT(counts().received_bytes, 3 * 32u);
  EXPECT_EQ(counts().received_failures, 0u);
  scope.Cancel();
  EXPECT_FALSE(counts().is_connected);
}

TEST_F(PeerTransportTest, AChangedClockIsReportedBeforeTheNextMessage) {
  std::vector<int64_t> told;
  fiber::Scope scope(scheduler_);
  const auto peer = *network_.Listen("peer:1");
  scope.Spawn("write", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope.Spawn("peer", [&](Fiber& fiber) {
    const auto from_us = peer->Accept(fiber);
    wire::FrameDecoder decoder;
    for (const int64_t seconds : {9000, 5000}) {
      CHECK_OK(ReadFrame(fiber, **from_us, decoder).status());  // Hello, or the last message
      clock_.wall = WallTime() + Seconds(seconds);
      transport_->Send(kPeer, wire::Frame(wire::Echo{}));
      const auto frame = ReadFrame(fiber, **from_us, decoder);
      CHECK_OK(frame.status());
      told.push_back(Nanoseconds(std::get<wire::Progress>(*frame).wall_ns) / Seconds(1));
    }
  });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return told.size() == 2; }));
  EXPECT_EQ(told, (std::vector<int64_t>{9000, 5000}));
}

TEST_F(PeerTransportTest, AnEchoIsAnswered) {
  std::optional<wire::Echo> answer;
  fiber::Scope scope(scheduler_);
  const auto peer = *network_.Listen("peer:1");
  scope.Spawn("write", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope.Spawn("peer", [&](Fiber& fiber) {
    const auto from_us = peer->Accept(fiber);
    const auto to_us = network_.Dial(fiber, "self:1", kNoDeadline);
    CHECK_OK((*to_us)->Write(fiber, Bytes(GoodHello()) + Bytes(wire::Echo{77, false})));
    wire::FrameDecoder decoder;
    while (!answer) {
      const auto frame = ReadFrame(fiber, **from_us, decoder);
      CHECK_OK(frame.status());
      if (const auto* echo = std::get_if<wire::Echo>(&*frame)) answer = *echo;
    }
  });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return answer.has_value(); }));
  EXPECT_EQ(answer->sent_ns, 77);
  EXPECT_TRUE(answer->is_answer);
}

TEST_F(PeerTransportTest, ARefusalIsAnsweredAndAJoinerIsToldWhatItAsks) {
  std::vector<wire::HelloAnswer> answers;
  fiber::Scope scope(scheduler_);
  scope.Spawn("dial", [&](Fiber& fiber) {
    wire::Hello stranger = GoodHello();
    stranger.node = NodeId(9);
    wire::Hello joiner = GoodHello();
    joiner.purpose = wire::Purpose::kJoin;
    for (const wire::Hello& hello : {stranger, joiner}) {
      auto stream = network_.Dial(fiber, "self:1", kNoDeadline);
      CHECK_OK(stream.status());
      CHECK_OK((*stream)->Write(fiber, Bytes(hello)));
      wire::FrameDecoder decoder;
      const auto frame = ReadFrame(fiber, **stream, decoder);
      CHECK_OK(frame.status());
      answers.push_back(std::get<wire::HelloAnswer>(*frame));
    }
  });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return answers.size() == 2; }));
  EXPECT_EQ(answers[0].refusal, wire::HelloRefusal::kRemoved);
  EXPECT_EQ(answers[0].error, "go away");
  EXPECT_EQ(answers[1].info, "info");
}

TEST_F(PeerTransportTest, OfSnapshotsAtOnceTheFirstOnesAreTakenAndRaftsMessagesWithThem) {
  takes_long_ = true;
  std::vector<wire::HelloAnswer> refused;
  fiber::Scope scope(scheduler_);
  wire::Hello hello = GoodHello();
  hello.purpose = wire::Purpose::kSnapshot;
  const size_t most = PeerTransportOptions{}.snapshots_max;
  for (size_t i = 0; i < most + 3; ++i) {
    scope.Spawn("dial", [&](Fiber& fiber) {
      auto stream = network_.Dial(fiber, "self:1", kNoDeadline);
      CHECK_OK(stream.status());
      CHECK_OK((*stream)->Write(fiber, Bytes(hello)));
      wire::FrameDecoder decoder;
      const auto frame = ReadFrame(fiber, **stream, decoder);
      if (frame.ok()) refused.push_back(std::get<wire::HelloAnswer>(*frame));
    });
  }
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return refused.size() == 3; }));
  EXPECT_EQ(refused[0].error,
            absl::StrCat("this node takes in ", most, " snapshots already: come again"));
  EXPECT_EQ(heard_, std::vector<std::string>(most, "snapshot from 2"));
  EXPECT_FALSE(ClosedAfter(Bytes(GoodHello()) + Bytes(HeartbeatFrom(kPeer))));
  EXPECT_EQ(heard_[most], "message from 2");
  // There is room again when one has come.
  takes_long_ = false;
  took_.WakeAll();
  EXPECT_TRUE(ClosedAfter(Bytes(hello)));
  EXPECT_EQ(heard_.back(), "snapshot from 2");
}

TEST_F(PeerTransportTest, WhoIsRefusedHearsWhy) {
  const auto listener = *network_.Listen("peer:1");
  scope_->Spawn("run", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope_->Spawn("peer", [&](Fiber& fiber) {
    auto stream = listener->Accept(fiber);
    CHECK_OK(stream.status());
    const wire::HelloAnswer no{wire::HelloRefusal::kRemoved, "you were removed", {}};
    (void)(*stream)->Write(fiber, Bytes(no));
    fiber.SleepFor(Seconds(1));
  });
  const std::string expected = "refused by 2: you were removed";
  EXPECT_TRUE(edge::RunUntil(
      scheduler_, [&] { return std::count(heard_.begin(), heard_.end(), expected) == 1; }));
}

TEST_F(PeerTransportTest, PeersComeMoveAndGoWhileItRuns) {
  std::vector<std::string> dialed;
  const auto old_place = *network_.Listen("peer:1");
  const auto new_place = *network_.Listen("peer:2");
  const auto other = *network_.Listen("other:1");
  const auto accept = [&](runtime::Listener& listener, const std::string& name) {
    scope_->Spawn("accept", [&, name](Fiber& fiber) {
      std::vector<std::unique_ptr<runtime::Stream>> held;
      for (;;) {
        auto stream = listener.Accept(fiber);
        if (!stream.ok()) return;
        held.push_back(*std::move(stream));
        dialed.push_back(name);
      }
    });
  };
  accept(*old_place, "old");
  accept(*new_place, "new");
  accept(*other, "other");
  scope_->Spawn("run", [this](Fiber& fiber) { transport_->Run(fiber); });
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return dialed.size() == 1; }));
  transport_->SetPeers({{kPeer, "peer:2"}, {NodeId(3), "other:1"}});
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return dialed.size() == 3; }));
  EXPECT_EQ(dialed, (std::vector<std::string>{"old", "new", "other"}));
  transport_->SetPeers({});
  transport_->Send(kPeer, HeartbeatFrom(kSelf, kPeer));
  EXPECT_EQ(transport_->dropped_messages(), 1u);
}

TEST_F(PeerTransportTest, ASnapshotGetsItsConnectionToItself) {
  wire::Hello hello = GoodHello();
  hello.purpose = wire::Purpose::kSnapshot;
  EXPECT_TRUE(ClosedAfter(Bytes(hello)));
  EXPECT_EQ(heard_, std::vector<std::string>{"snapshot from 2"});
}

TEST_F(PeerTransportTest, WhatIsSentWhileNobodyIsConnectedIsDropped) {
  transport_->Send(kPeer, HeartbeatFrom(kSelf, kPeer));
  transport_->Send(NodeId(9), HeartbeatFrom(kSelf, NodeId(9)));
  EXPECT_EQ(transport_->dropped_messages(), 2u);
}

TEST_F(PeerTransportTest, APeerIsDialedAgainAfterItsConnectionBroke) {
  const auto listener = *network_.Listen("peer:1");
  int hellos = 0;
  scope_->Spawn("run", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope_->Spawn("peer", [&](Fiber& fiber) {
    for (;;) {
      auto stream = listener->Accept(fiber);
      CHECK_OK(stream.status());
      wire::FrameDecoder decoder;
      const auto frame = ReadFrame(fiber, **stream, decoder);
      const auto* hello = frame.ok() ? std::get_if<wire::Hello>(&*frame) : nullptr;
      if (hello != nullptr && hello->node == kSelf && hello->cluster == kPeersCluster) ++hellos;
    }
  });
  EXPECT_TRUE(edge::RunUntil(scheduler_, [&] { return hellos == 3; }));
  EXPECT_GE(std::count(heard_.begin(), heard_.end(), "unreachable 2"), 2);
}

TEST_F(PeerTransportTest, APeerThatReadsOlderVersionsOnlyIsDialedSoUntilItComesWithANewerOne) {
  const auto listener = *network_.Listen("peer:1");
  std::vector<uint32_t> versions;
  std::vector<MonoTime> times;
  scope_->Spawn("run", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope_->Spawn("peer", [&](Fiber& fiber) {
    for (;;) {
      auto stream = listener->Accept(fiber);
      CHECK_OK(stream.status());
      wire::FrameDecoder decoder;
      const auto frame = ReadFrame(fiber, **stream, decoder);
      CHECK_OK(frame.status());
      versions.push_back(std::get<wire::Hello>(*frame).protocol_version);
      times.push_back(fiber.now());
      if (versions.back() > wire::kProtocolVersionMin) {
        const wire::HelloAnswer no{wire::HelloRefusal::kUnreadable, "too new", {}};
        (void)(*stream)->Write(fiber, Bytes(no));
        fiber.SleepFor(Milliseconds(10));
      }
    }
  });
  std::vector<uint32_t> falling;
  for (uint32_t one = wire::kProtocolVersion; one >= wire::kProtocolVersionMin; --one) {
    falling.push_back(one);
  }
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return versions.size() == falling.size(); }));
  EXPECT_EQ(versions, falling) << "one less each time";
  EXPECT_LT(times[1] - times[0], Milliseconds(25)) << "and without the pause before a redial";
  // The peer was upgraded.
  const size_t before = versions.size();
  ClosedAfter(Bytes(GoodHello()));
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return versions.size() > before + 2; }));
  EXPECT_EQ(std::count(versions.begin() + static_cast<ptrdiff_t>(before), versions.end(),
                       wire::kProtocolVersion),
            1)
      << "and back, since it refuses";
}

TEST_F(PeerTransportTest, WhatTheLogHoldsIsToldBeforeWhatReliesOnIt) {
  const auto listener = *network_.Listen("peer:1");
  std::vector<std::string> frames;
  scope_->Spawn("run", [this](Fiber& fiber) { transport_->Run(fiber); });
  scope_->Spawn("peer", [&](Fiber& fiber) {
    auto stream = listener->Accept(fiber);
    CHECK_OK(stream.status());
    wire::FrameDecoder decoder;
    for (;;) {
      const auto frame = ReadFrame(fiber, **stream, decoder);
      if (!frame.ok()) return;
      const auto* progress = std::get_if<wire::Progress>(&*frame);
      frames.push_back(progress != nullptr ? absl::StrCat("batch ", progress->batch) : "frame");
    }
  });
  const auto send = [&] {
    const size_t before = frames.size();
    transport_->Send(kPeer, HeartbeatFrom(kSelf, kPeer));
    CHECK(edge::RunUntil(scheduler_,
                         [&] { return frames.size() > before && frames.back() == "frame"; }));
  };
  ASSERT_TRUE(edge::RunUntil(scheduler_, [&] { return frames.size() == 1; })) << "Hello";
  durable_batch_ = 7;
  send();
  send();
  durable_batch_ = 9;
  send();
  EXPECT_EQ(frames,
            (std::vector<std::string>{"frame", "batch 7", "frame", "frame", "batch 9", "frame"}));
  ClosedAfter(Bytes(GoodHello()) + Bytes(wire::Progress{12}));
  EXPECT_EQ(heard_.front(), "progress of 2: 12");
}

TEST_F(PeerTransportTest, AHelloOfTheVersionBeforeIsUnderstood) {
  wire::Hello older = GoodHello();
  older.protocol_version = wire::kProtocolVersionMin;
  EXPECT_FALSE(ClosedAfter(Bytes(older) + Bytes(HeartbeatFrom(kPeer))));
  ASSERT_FALSE(heard_.empty());
  EXPECT_EQ(heard_[0], "message from 2");
}

TEST_F(PeerTransportTest, RoutedWritesWaitOnlyForTheirOwnClientAndGroup) {
  NodeCalls calls(environment_, *transport_);
  std::string served;
  const NodeCalls::Handler handler = [&](Fiber& fiber, const std::string& request, MonoTime) {
    served += request.front();
    fiber.SleepFor(Milliseconds(10));
    return std::string();
  };
  fiber::Scope scope(scheduler_);
  scope.Spawn("serve", [&](Fiber& fiber) { calls.Serve(fiber, 1, handler); });
  int answered = 0;
  const auto write = [&](char name, uint64_t client, GroupId group) {
    scope.Spawn("write", [&, name, client, group](Fiber& fiber) {
      fiber.set_client(client);
      EXPECT_TRUE(calls
                      .CallToWrite(fiber, kSelf, group, 1, std::string(1'000'000, name),
                                   fiber.now() + Seconds(5))
                      .ok());
      ++answered;
    });
  };
  for (int i = 0; i < 3; ++i) write('f', 1, GroupId(1));
  write('c', 2, GroupId(1));
  write('g', 1, GroupId(2));
  EXPECT_TRUE(edge::RunUntil(scheduler_, [&] { return answered == 5; }));
  EXPECT_EQ(served, "fcgff");
}

}  // namespace
}  // namespace lockstep::replica
