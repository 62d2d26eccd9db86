// client::Connection against three mock members, in simulated time.
#include "client/connection.h"

#include <array>

#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

class ConnectionCalls : public TestCluster {
 protected:
  using Retry = lockstep::client::Connection::Retry;
  static constexpr Duration kNever = Seconds(100);

  struct Member {
    Duration probe_takes{0};
    Duration request_takes{0};
    edge::GrpcCode code = edge::GrpcCode::kOk;
    edge::GrpcRegistry registry;
  };

  void Serve(Fiber& fiber, size_t at) {
    Member& member = members[at];
    member.registry.AddUnary(lockstep::client::kProbeMethod, [&](Fiber& own, const auto&, auto) {
      ++probes;
      own.SleepFor(member.probe_takes);
      return edge::GrpcStatus();
    });
    member.registry.AddUnary("/mock.Mock/Request", [&](Fiber& own, const auto&, auto) {
      absl::StrAppend(&receivers, at);
      own.SleepFor(member.request_takes);
      return edge::GrpcStatus(member.code, "");
    });
    const auto listener = environment->network.Listen(absl::StrCat("n3:", at + 1));
    edge::GrpcServer(environment->scheduler, environment->trace, member.registry)
        .Serve(fiber, **listener);
  }

  // Returns the last answer.
  lockstep::client::Connection::Answer Ask(Retry retry, int times = 1,
                                           const char* endpoints = "n3:1,n3:2,n3:3") {
    lockstep::client::Connection::Answer answer;
    const auto script = [&] {
      fiber::Scope mocks(environment->scheduler);
      for (size_t at = 0; at < members.size(); ++at) {
        mocks.Spawn("mock", [this, at](Fiber& fiber) { Serve(fiber, at); });
      }
      self->SleepFor(Milliseconds(1));
      lockstep::client::Connection connection(
          lockstep::client::ResolveSettings({.endpoints = {endpoints}}).value());
      ASSERT_TRUE(connection.Prepare(*self, lockstep::client::DevicesOf(*environment)).ok());
      for (int i = 0; i < times; ++i) {
        answer = connection.Call(*self, "/mock.Mock/Request", "", retry, self->now() + Seconds(5));
      }
    };
    Play(script, 0);
    return answer;
  }

  void CutOff(size_t at) { members[at].probe_takes = members[at].request_takes = kNever; }

  std::array<Member, 3> members;
  std::string receivers;  // the index of each member that got a request
  int probes = 0;
};

TEST_F(ConnectionCalls, AWriteGoesOnlyToAMemberWithAQuorum) {
  CutOff(0);
  CutOff(1);
  EXPECT_TRUE(Ask(Retry::kIfUnseen, 2).ok());
  EXPECT_EQ(receivers, "22");
}

TEST_F(ConnectionCalls, AWriteWithoutAnAnswerIsNotRepeated) {
  members[0].request_takes = kNever;
  const auto answer = Ask(Retry::kIfUnseen);
  EXPECT_FALSE(answer.ok());
  EXPECT_NE(answer.last.outcome, edge::GrpcOutcome::kNeverSent);
  EXPECT_EQ(receivers, "0");
}

TEST_F(ConnectionCalls, AFailedWriteIsNotRepeatedButTheNextGoesElsewhere) {
  members[0].code = edge::GrpcCode::kUnavailable;
  EXPECT_TRUE(Ask(Retry::kIfUnseen, 2).ok());
  EXPECT_EQ(receivers, "01");
}

TEST_F(ConnectionCalls, WithoutAQuorumAWriteIsNotSent) {
  for (size_t at = 0; at < members.size(); ++at) CutOff(at);
  const auto answer = Ask(Retry::kIfUnseen);
  EXPECT_EQ(answer.last.outcome, edge::GrpcOutcome::kNeverSent);
  EXPECT_TRUE(answer.is_seen);
  EXPECT_EQ(receivers, "");
}

TEST_F(ConnectionCalls, ASlowClusterStillTakesAWrite) {
  for (Member& member : members) member.probe_takes = Seconds(4);
  EXPECT_TRUE(Ask(Retry::kIfUnseen).ok());
  EXPECT_EQ(receivers, "0");
}

TEST_F(ConnectionCalls, AReadMovesOnAndStaysThere) {
  CutOff(0);
  EXPECT_TRUE(Ask(Retry::kUntilAnswer, 2).ok());
  EXPECT_EQ(receivers, "011");
}

TEST_F(ConnectionCalls, ALongReadAtAHealthyMemberIsNotDuplicated) {
  members[0].request_takes = Seconds(4);
  EXPECT_TRUE(Ask(Retry::kUntilAnswer).ok());
  EXPECT_EQ(receivers, "0");
}

TEST_F(ConnectionCalls, ABusyWriterProbesOnce) {
  members[0].request_takes = Milliseconds(100);
  EXPECT_TRUE(Ask(Retry::kIfUnseen, 30).ok());
  EXPECT_EQ(probes, 1);
}

TEST_F(ConnectionCalls, ASingleEndpointIsNotProbed) {
  EXPECT_TRUE(Ask(Retry::kIfUnseen, 1, "n3:1").ok());
  EXPECT_EQ(probes, 0);
}

}  // namespace
}  // namespace lockstep::service
