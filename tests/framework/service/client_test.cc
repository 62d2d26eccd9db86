#include <filesystem>
#include <fstream>
#include <future>
#include <thread>

#include "framework/edge/group_protocol.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/edge/tls/tls_network.h"
#include "net/environment.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

using ClientCalls = TestCluster;

// Appends each command to a text.
class Appender final : public machine::StateMachine {
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    std::string text = *Query(fiber, "", context.store()) + std::string(command);
    context.store().Put(machine::Column::kPrimary, "text", text);
    if (command == "!" && context.is_awaited()) context.Answer("a long answer");
    return text;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    return view.Get(fiber, machine::Column::kPrimary, "text")->value_or("");
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
};

TEST_F(ClientCalls, ACommandWhoseAnswerIsLostIsCarriedOutOnce) {
  Play([&] {
    Leader();
    Client pinned(*environment, {.endpoints = {"n0:1,n1:1"}});
    ASSERT_EQ(pinned.Call(*self, kIncrement(1)).value(), 1);
    network.Cut(hosts[0].host(), hosts[kNodes].host());
    const MonoTime start = self->now();
    EXPECT_EQ(pinned.Call(*self, kIncrement(1)).value(), 2);
    EXPECT_GE(self->now() - start, Seconds(1)) << "there was no failover";
    EXPECT_EQ(Call(kTotal()).value(), 2);
  });
}

TEST_F(ClientCalls, ResultsThatSuddenlyGrowAreMadeInBoundedRoundsAndOnlyOnce) {
  constexpr Command<int, std::string> kGrow{"grow"};
  constexpr int kCalls = 24;
  constexpr int kBytes = 4 << 20;
  int made = 0;
  int answered = 0;
  int held_max = 0;
  adder.Handle(kGrow, [&](Transaction& tx, int bytes) {
    made = std::max(made, Increment(tx, 1));
    held_max = std::max(held_max, made - answered);
    return std::string(static_cast<size_t>(bytes), 'x');
  });
  Play([&] {
    ASSERT_EQ(Grpc(Leader(), "/lockstep.Group/Agree", "9").message, "");
    edge::GrpcChannel channel(environment->scheduler, environment->network, Address(Leader()));
    const std::string request = internal::EncodeRequest("grow", Codec<int>::Encode(kBytes - 100));
    fiber::Scope burst(environment->scheduler);
    for (int i = 0; i < kCalls; ++i) {
      burst.Spawn("burst", [&, i](Fiber& fiber) {
        edge::Metadata metadata;
        if (i % 4 == 0) metadata.Add("idempotency-key", absl::StrCat(i));
        const edge::GrpcResult result =
            channel.Call(fiber, edge::kGroupPropose, request, {kNoDeadline, &metadata});
        EXPECT_GE(std::ssize(result.response), kBytes - 100) << result.message;
        ++answered;
      });
    }
    while (burst.size() > 0) self->SleepFor(Milliseconds(100));
    EXPECT_EQ(Call(kTotal()).value(), kCalls);
  });
  EXPECT_LE(held_max, 16) << "a session's limit, and what has reserved its memory";
}

TEST_F(ClientCalls, TwoOfThreeMembersServeANewClusterAndOneDoesNot) {
  const auto script = [&] {
    EXPECT_EQ(Call(kIncrement(1)).value(), 1);
    hosts[1].Kill();
    EXPECT_TRUE(Fails(Call(kIncrement(1)),
                      "DEADLINE_EXCEEDED: no answer from a quorum in time; the command may or may "
                      "not take effect"));
    Boot(1);
    EXPECT_LE(Call(kIncrement(10)).value(), 12);
  };
  Play(script, 2);
}

TEST_F(ClientCalls, AKeyWorksAcrossNodesAndRestartsForAPlainMachine) {
  const Service plain("plain", [] { return std::make_unique<Appender>(); });
  served = &plain;
  Play([&] {
    EXPECT_EQ(client->Propose(*self, "a").value(), "a");
    EXPECT_EQ(Grpc(0, edge::kGroupPropose, "b", "key").response, "ab");
    EXPECT_EQ(Grpc(1, edge::kGroupPropose, "b", "key").response, "ab");
    for (size_t i = 0; i < kNodes; ++i) hosts[i].PowerLoss();
    self->SleepFor(Seconds(1));
    for (size_t i = 0; i < kNodes; ++i) Boot(i);
    EXPECT_EQ(client->Propose(*self, "b", {.idempotency_key = "key"}).value(), "ab");
    EXPECT_TRUE(Fails(client->Propose(*self, "c", {.idempotency_key = "key"}),
                      "INVALID_ARGUMENT: the idempotency key was already used for a different"));
    EXPECT_EQ(Grpc(0, edge::kGroupPropose, "b", "").code, edge::GrpcCode::kInvalidArgument);
    EXPECT_EQ(client->Propose(*self, "!").value(), "a long answer");
    EXPECT_EQ(client->Query(*self, "").value(), "ab!");
  });
}

TEST_F(ClientCalls, AuthorizeSeesEachMethodAndToken) {
  struct Guarded : Adder {
    absl::Status Authorize(const Caller& caller) const override {
      if (caller.method == "total" || caller.token == "secret") return absl::OkStatus();
      return absl::UnauthenticatedError("bad token");
    }
  } const guarded;
  served = &guarded;
  Play([&] {
    EXPECT_EQ(Call(kTotal()).value(), 0);
    EXPECT_TRUE(Fails(Call(kIncrement(1)), "UNAUTHENTICATED: bad token"));
    EXPECT_EQ(Grpc(0, edge::kGroupPropose, kIncrement(1).bytes).message, "bad token");
    Client known(*environment, {.endpoints = {"n0:1"}, .token = "secret"});
    EXPECT_EQ(known.Call(*self, kIncrement(1)).value(), 1);
  });
}

TEST_F(ClientCalls, ARequestThatIsTooLargeFailsAtOnce) {
  Play([&] {
    Leader();
    EXPECT_TRUE(Fails(client->Propose(*self, std::string(3 << 20, 'x')), "RESOURCE_EXHAUSTED"));
  });
}

TEST_F(ClientCalls, AnExpiredSessionIsReplacedUnlessTheCommandIsInDoubt) {
  using enum edge::GrpcCode;
  const auto script = [&] {
    std::deque answers{kOk, kOk, kOutOfRange, kOk, kOk, kUnavailable, kOutOfRange};
    std::string sequences;
    edge::GrpcRegistry registry;
    registry.AddUnary(edge::kGroupProposeOnce, [&](Fiber&, const edge::GrpcRequest& request, auto) {
      absl::StrAppend(&sequences, *request.metadata.Find(edge::kSequenceHeader));
      return edge::GrpcStatus(answers.at(sequences.size() - 1), "");
    });
    edge::GrpcServer server(environment->scheduler, environment->trace, registry);
    const auto listener = environment->network.Listen("n3:1");
    fiber::Scope scope(environment->scheduler);
    scope.Spawn("mock", [&](Fiber& fiber) { server.Serve(fiber, **listener); });
    Client own(*environment, {.endpoints = {"n3:1"}});
    EXPECT_TRUE(own.Propose(*self, "a").ok());
    EXPECT_TRUE(own.Propose(*self, "b").ok());
    EXPECT_TRUE(Fails(own.Propose(*self, "c"), "UNAVAILABLE: the command may or may not"));
    EXPECT_EQ(sequences, "0120122");
  };
  Play(script, 0);
}

TEST(ClientOptions, MistakesAreNamed) {
  const auto call = [](Client::Options options) { return Client(std::move(options)).Query(""); };
  EXPECT_TRUE(Fails(call({}), "no endpoints"));
  EXPECT_TRUE(Fails(call({.endpoints = {"n0"}}), "'n0' is not HOST:PORT"));
  EXPECT_TRUE(Fails(call({.token = "a\n"}), "line break"));
  EXPECT_TRUE(Fails(call({.endpoints = {"https://a.invalid:1,http://b.invalid:1"}}), "TLS is on"));
  EXPECT_TRUE(Fails(call({.endpoints = {"a.invalid:1"}, .tls = {"no.pem"}}), "ca_file 'no.pem'"));
}

// Answers with the client's name and the command, until the loop stops.
void ServeEcho(net::Loop& loop, const edge::TlsCredentials& credentials,
               std::promise<std::string>& address) {
  net::ThreadOffload offload(loop);
  net::TcpNetwork tcp(loop, offload);
  net::SystemClock clock;
  net::JsonTrace trace({.level_min = runtime::TraceLevel::kError}, NodeId(), ShardId());
  edge::GrpcRegistry registry;
  registry.AddUnary(edge::kGroupProposeOnce, [](Fiber&, const auto& request, std::string* answer) {
    *answer = absl::StrCat(request.client_name, request.message);
    return edge::GrpcStatus();
  });
  fiber::Scope scope(loop.scheduler());
  scope.Spawn("echo", [&](Fiber& fiber) {
    edge::TlsOptions options;
    options.policy.requires_client_certificate = true;
    options.load = [&](Fiber&) { return credentials; };
    const auto tls = edge::TlsNetwork::Open(fiber, {loop.scheduler(), tcp, clock, trace}, options);
    const auto listener = tls.value()->Listen("127.0.0.1:0").value();
    address.set_value(listener->address());
    edge::GrpcServer(loop.scheduler(), trace, registry).Serve(fiber, *listener);
  });
  loop.Run();
}

TEST(ClientThreads, ShareOneClientOverMutualTls) {
  const edge::TlsSubject subject{
      "ann", {"127.0.0.1"}, WallTime{0}, net::SystemClock().Wall() + Seconds(86400)};
  const auto issuer = edge::TlsIssuer::Create({"ca", {}, subject.valid_from, subject.valid_until});
  const edge::TlsCredentials credentials = issuer.Issue(subject);
  std::string directory = testing::TempDir() + "client-XXXXXX";
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  const Client::Options::Tls files{directory + "/ca", directory + "/cert", directory + "/key"};
  std::ofstream(files.ca_file) << credentials.trusted;
  std::ofstream(files.cert_file) << credentials.certificate_chain;
  std::ofstream(files.key_file) << credentials.private_key;
  net::Loop loop;
  std::promise<std::string> address;
  std::future<std::string> bound = address.get_future();
  const std::jthread server([&] { ServeEcho(loop, credentials, address); });
  Client client({.endpoints = {bound.get()}, .timeout = Seconds(300), .tls = files});
  std::vector<std::jthread> callers(8);
  for (size_t i = 0; i < callers.size(); ++i) {
    callers[i] = std::jthread([&, i] {
      for (int n = 0; n < 50; ++n) {
        const std::string command = absl::StrCat(i, " ", n);
        EXPECT_EQ(client.Propose(command).value(), "ann" + command);
      }
    });
  }
  callers.clear();
  loop.Stop();
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace lockstep::service
