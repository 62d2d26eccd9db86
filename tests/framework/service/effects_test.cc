// Timers, calls that wait, and the outbox.
#include <stdexcept>

#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/node/peers/peer_schemes.h"
#include "lockstep/simulation.h"
#include "sim/scenario/http_mock.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

// The first key, how many keys, and the delay in milliseconds.
constexpr Command<std::tuple<int, int, int>, Empty> kArm{"arm"};
// Waits until the total is so high.
constexpr Query<int, int> kReach{"reach"};
// Takes 1 from the total, and waits so many seconds for it.
constexpr Command<int, int> kTake{"take"};
constexpr Command<std::string, uint64_t> kMail{"mail"};
// How often an alarm has fired. Waits for the first time.
constexpr Query<int, int> kAwaitAlarm{"await-alarm"};
constexpr Table<int, int> kFired{"fired"};
constexpr Timer<int> kAlarm{"alarm"};
constexpr Outbox<std::string> kLetters{"letters"};

// Each alarm adds 1 to the total. Alarm -2 cancels alarm -1, which throws while the total is 0.
struct Alarms : Adder {
  Alarms() {
    Handle(kArm, [](Transaction& tx, const auto& request) {
      const auto [first, count, delay] = request;
      for (int key = first; key < first + count; ++key) kAlarm.Set(tx, key, Milliseconds(delay));
      return Empty();
    });
    Handle(kAlarm, [](Transaction& tx, int key) {
      kFired.Put(tx, key, kFired.Get(tx, key).value_or(0) + 1);
      if (key == -2) kAlarm.Cancel(tx, -1);
      if (Increment(tx, 1) == 1 && key == -1) throw std::runtime_error("too soon");
    });
    Handle(kAwaitAlarm, [](View& view, int key) {
      if (!kFired.Get(view, key)) view.WaitFor("total", Seconds(1));
      return kFired.Get(view, key).value_or(0);
    });
    Handle(kReach, [](View& view, int wanted) {
      if (Total(view) < wanted) view.WaitFor("total", Seconds(100));
      return Total(view);
    });
    Handle(kTake, [](Transaction& tx, int seconds) -> absl::StatusOr<int> {
      if (Increment(tx, -1) >= 0) return 1;
      tx.WaitFor("total", Seconds(seconds));
      return absl::NotFoundError("nothing to take");
    });
    Handle(kMail, [](Transaction& tx, const std::string& text) { return kLetters.Send(tx, text); });
    Handle(kLetters, [](Delivery& delivery, const std::string& text) {
      if (text == "throw") throw std::runtime_error(text);
      return delivery.Post("http://n3?to=all#top", text);
    });
  }
};

class Effects : public TestCluster {
 protected:
  Effects() { served = &alarms_; }
  int64_t MillisecondsToReach(int total, MonoTime start) {
    EXPECT_EQ(Call(kReach(total), {.timeout = Seconds(100)}).value(), total);
    return (self->now() - start) / Milliseconds(1);
  }

 private:
  Alarms alarms_;
};

TEST_F(Effects, AWallClockThatIsAnHourAheadNeitherHastensNorFreezesTimers) {
  Play([&] {
    const size_t leader = Leader();
    const MonoTime start = self->now();
    ASSERT_TRUE(Call(kArm({1, 1, 20'000})).ok());
    hosts[leader].clock().StepWall(Seconds(3600));
    ASSERT_TRUE(Call(kArm({2, 1, 10'000})).ok());
    EXPECT_EQ(MillisecondsToReach(1, start) / 500, 20);
    self->SleepFor(Seconds(5));
    hosts[leader].PowerLoss();
    EXPECT_EQ(MillisecondsToReach(2, start) / 4000, 5);
  });
}

TEST_F(Effects, ManyTimersFireOnceAndThenTheLogRests) {
  Play([&] {
    ASSERT_TRUE(Call(kArm({0, 1500, 1000})).ok());
    const MonoTime start = self->now();
    ASSERT_TRUE(Call(kArm({0, 1500, 3000})).ok());
    EXPECT_EQ(MillisecondsToReach(1500, start) / 1000, 3);
    Leader();
    const raft::Index applied = newest.applied;
    self->SleepFor(Seconds(20));
    EXPECT_EQ(newest.applied, applied);
  });
}

TEST_F(Effects, ATimerThatThrowsIsTriedAgainAndOneThatIsCancelledIsNot) {
  Play([&] {
    Leader();
    const MonoTime start = self->now();
    ASSERT_TRUE(Call(kArm({-1, 2, 0})).ok());
    EXPECT_EQ(MillisecondsToReach(2, start) / 1000, 10);
    ASSERT_TRUE(Call(kArm({-2, 2, 0})).ok());
    EXPECT_EQ(Call(kReach(4)).value(), 3) << "the held answer comes before the deadline";
  });
}

TEST_F(Effects, EachEventCostsOneEntryHoweverManyCallsWait) {
  Play([&] {
    Leader();
    int taken = 0;
    fiber::Scope takers(environment->scheduler);
    for (int i = 0; i < 50; ++i) {
      takers.Spawn("take",
                   [&](Fiber& fiber) { taken += client->Call(fiber, kTake(9)).value_or(0); });
    }
    self->SleepFor(Seconds(1));
    const raft::Index before = newest.applied;
    ASSERT_TRUE(Call(kIncrement(3), {.idempotency_key = "k"}).ok());
    self->SleepFor(Milliseconds(500));
    EXPECT_EQ(taken, 3);
    EXPECT_EQ(newest.applied, before + 1 + 3);
  });
}

TEST_F(Effects, AWaitThatHasTimedOutStaysSoForItsKey) {
  Play([&] {
    EXPECT_TRUE(Fails(Call(kTake(2), {.idempotency_key = "k"}), "nothing to take"));
    ASSERT_TRUE(Call(kIncrement(1)).ok());
    const MonoTime start = self->now();
    EXPECT_TRUE(Fails(Call(kTake(2), {.idempotency_key = "k"}), "nothing to take"));
    EXPECT_LT(MillisecondsToReach(1, start), 1000);
  });
}

TEST_F(Effects, AWaitingCallLeavesANodeThatIsCutOff) {
  Play([&] {
    ASSERT_TRUE(Call(kArm({0, 1, 2000})).ok());
    fiber::Scope scope(environment->scheduler);
    scope.Spawn("cut", [&](Fiber& fiber) {
      fiber.SleepFor(Seconds(1));
      CutFromPeers(0);
    });
    const MonoTime start = self->now();
    Client pinned(*environment, {.endpoints = {"n0:1,n1:1"}, .timeout = Seconds(100)});
    EXPECT_TRUE(pinned.Call(*self, kTake(100)).ok());
    EXPECT_LT(self->now() - start, Seconds(10));
  });
}

TEST_F(Effects, ANewLeaderRepeatsADeliveryWithAHigherTokenAndFailuresBlockNothing) {
  Play([&] {
    const size_t leader = Leader();
    std::vector<edge::HttpRequest> posts;
    const auto receive = [&](Fiber&, const edge::HttpRequest& request) {
      if (request.body == "bad") return edge::PlainText(500, "");
      posts.push_back(request);
      CutFromPeers(leader);
      return edge::PlainText(200, "");
    };
    fiber::Scope scope(environment->scheduler);
    scope.Spawn("hook",
                [&](Fiber& fiber) { sim::HttpMockProgram("n3:80", receive)(fiber, *environment); });
    for (int i = 0; i < 40; ++i) ASSERT_TRUE(Call(kMail(i % 2 ? "bad" : "throw")).ok());
    const uint64_t id = Call(kMail("good")).value();
    self->SleepFor(Seconds(20));
    ASSERT_EQ(posts.size(), 2u);
    std::vector<int> tokens;
    for (const edge::HttpRequest& post : posts) {
      EXPECT_EQ(post.target, "/?to=all");
      EXPECT_EQ(post.headers.Find("Idempotency-Key"), absl::StrCat(id));
      tokens.push_back(std::stoi(std::string(*post.headers.Find("Lockstep-Fencing-Token"))));
    }
    EXPECT_LT(tokens[0], tokens[1]);
  });
}

TEST_F(Effects, PostChecksItsUrlItsHeadersAndTheServersCertificate) {
  const edge::TlsSubject subject{"n3", {"n3"}, WallTime{0}, WallTime{0} + Seconds(4'000'000'000)};
  edge::TlsCredentials credentials = edge::MakeSelfSigned(subject);
  const edge::TlsCredentials stranger = edge::MakeSelfSigned(subject);
  const auto script = [&] {
    runtime::Environment& host = *environment;
    const auto tls =
        edge::TlsNetwork::Open(*self, {host.scheduler, host.network, host.clock, host.trace},
                               {{}, [&](Fiber&) { return credentials; }});
    const auto listener = tls.value()->Listen("n3:443");
    edge::HttpRegistry no_pages;
    edge::HttpServer server(host.scheduler, host.trace, no_pages, {});
    fiber::Scope scope(host.scheduler);
    scope.Spawn("https", [&](Fiber& fiber) { server.Serve(fiber, **listener); });
    const auto post = [&](const char* url, const Delivery::PostOptions& options) {
      return absl::StatusOr<Empty>(Delivery{1, 1, 0, *self, host}.Post(url, "", options));
    };
    for (const char* url : {"n3", "http://", "http://n3/a\r\nb", "http://a@n3", "http://unix:n3"}) {
      EXPECT_TRUE(Fails(post(url, {}), "the URL is not")) << url;
    }
    EXPECT_TRUE(Fails(post("http://n3", {.content_type = "a\nb"}), "a header"));
    EXPECT_TRUE(Fails(post("https://n3", {}), "needs PostOptions::trusted_pem"));
    EXPECT_TRUE(
        Fails(post("https://n3", {.trusted_pem = stranger.certificate_chain}), "certificate"));
    EXPECT_TRUE(Fails(post("https://n3/x", {.trusted_pem = credentials.certificate_chain}),
                      "n3:443 answered HTTP 40"));
  };
  Play(script, 0);
}

TEST_F(Effects, PostUsesItsProxyAndNotTheTlsOfPeers) {
  const auto script = [&] {
    runtime::Environment& host = *environment;
    edge::HttpRegistry pages;
    edge::HttpServer server(host.scheduler, host.trace, pages, {});
    const auto listener = host.network.Listen("n3:3128");
    fiber::Scope scope(host.scheduler);
    scope.Spawn("proxy", [&](Fiber& fiber) { server.Serve(fiber, **listener); });
    const edge::TlsSubject subject{"n3", {"n3"}, WallTime{0}, WallTime{0} + Seconds(4'000'000'000)};
    const auto tls =
        edge::TlsNetwork::Open(*self, {host.scheduler, host.network, host.clock, host.trace},
                               {{}, [&](Fiber&) { return edge::MakeSelfSigned(subject); }});
    replica::PeerNetwork peers(**tls, host.network, tls->get());
    runtime::Environment node{
        host.node, host.shard,   host.scheduler, host.clock,        host.random, peers,
        host.disk, host.offload, host.mailbox,   host.fault_points, host.trace};
    const auto post = [&](const char* url, const Delivery::PostOptions& options) {
      return absl::StatusOr<Empty>(Delivery{1, 1, 0, *self, node}.Post(url, "", options));
    };
    EXPECT_TRUE(Fails(post("http://hooks/a", {.proxy = "n3:3128"}),
                      "hooks:80 via n3:3128 answered HTTP 405"));
    EXPECT_TRUE(Fails(post("http://n3:3128/a", {.proxy = "other:1", .no_proxy = "n3"}),
                      "n3:3128 answered HTTP 405"));
  };
  Play(script, 0);
}

constexpr marks::Mark kMarkAlarmSeen{"test.alarm_seen"};

void ArmAndTake(Scenario& run) {
  run.AddAction([&run, &keys = run.Make<int>()](Turn& turn) {
    const int key = ++keys;
    const auto delay = static_cast<int>(turn.Below(800));
    const MonoTime start = turn.fiber().now();
    turn.Send(kArm({key, 1, delay})).IgnoreError();
    const int fired = turn.Send(kAwaitAlarm(key)).value_or(0);
    if (fired == 0) return;
    marks::Reach(kMarkAlarmSeen);
    // Clocks drift.
    if (turn.fiber().now() - start < Milliseconds(delay) / 2) run.Fail("a timer fired early");
    if (fired > 1) run.Fail("a timer fired twice");
  });
  run.AddAction([](Turn& turn) { turn.Send(kTake(1)).IgnoreError(); });
}

SIM_TEST(EffectsUnderFaults, TimersFireOnceAndNotEarly, 10,
         Simulation(Alarms()).Setup(ArmAndTake).Expect(kMarkAlarmSeen))

}  // namespace
}  // namespace lockstep::service
