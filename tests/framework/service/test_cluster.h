// Three simulated nodes without random faults, and a script that runs on a fourth host, "n3".
#ifndef LOCKSTEP_TESTS_FRAMEWORK_SERVICE_TEST_CLUSTER_H_
#define LOCKSTEP_TESTS_FRAMEWORK_SERVICE_TEST_CLUSTER_H_

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/node/node.h"
#include "framework/store/memory_store.h"
#include "lockstep/client.h"
#include "lockstep/service.h"
#include "sim/sim_node.h"

namespace lockstep::service {

template <typename T>
testing::AssertionResult Fails(const absl::StatusOr<T>& result, absl::string_view text) {
  if (absl::StrContains(result.status().ToString(), text)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << result.status();
}

inline constexpr Command<int, int> kIncrement{"increment"};
inline constexpr Query<Empty, int> kTotal{"total"};
inline constexpr Table<Empty, int> kTotalRow{"total"};

inline int Total(View& view, Empty = {}) { return kTotalRow.Get(view, {}).value_or(0); }
inline int Increment(Transaction& tx, int amount) {
  kTotalRow.Put(tx, {}, Total(tx) + amount);
  tx.Notify("total");
  return Total(tx);
}

struct Adder : Service {
  explicit Adder(uint32_t version = 1) : Service("adder", version) {
    Handle(kIncrement, Increment);
    Handle(kTotal, Total);
  }
};

class TestCluster : public testing::Test {
 protected:
  static constexpr size_t kNodes = 3;

  TestCluster() {
    for (size_t i = 0; i <= kNodes; ++i) {
      hosts.emplace_back(world, network,
                         sim::SimNode::Options{NodeId(i + 1), absl::StrCat("n", i)});
    }
  }
  ~TestCluster() override {
    for (sim::SimNode& host : hosts) host.Kill();
  }

  void Play(const std::function<void()>& script, size_t started = kNodes) {
    for (size_t i = 0; i < started; ++i) Boot(i);
    bool is_done = false;
    hosts[kNodes].Boot([&](Fiber& own, runtime::Environment& devices) {
      Client own_client(devices, {.endpoints = {"n0:1,n1:1", "http://n2:1"}});
      self = &own;
      environment = &devices;
      client = &own_client;
      script();
      is_done = true;
    });
    for (int second = 0; second < 600 && !is_done; ++second) world.RunFor(Seconds(1));
    EXPECT_TRUE(is_done);
    for (sim::SimNode& host : hosts) host.Kill();
  }

  void Boot(size_t at) {
    hosts[at].Boot([this, at](Fiber& own, runtime::Environment& devices) {
      replica::NodeOptions options;
      options.cluster = ClusterId(1);
      for (size_t i = 0; i < kNodes; ++i) options.members[NodeId(i + 1)] = {hosts[i].name() + ":2"};
      options.client_listen = {Address(at)};
      options.log.segment_bytes = size_t{4} << 20;
      // The store ends with its process, so the log must stay whole.
      options.compaction_interval = Seconds(1'000'000);
      options.open_store = [](auto&&...) { return std::make_unique<store::MemoryStore>(); };
      options.upkeep = [this](Fiber& fiber, replica::GroupClient& group, runtime::Environment&) {
        for (;; fiber.SleepFor(Milliseconds(50))) {
          const auto status = group.Status(fiber, kNoDeadline);
          if (!status.ok() || status->role != raft::Role::kLeader) continue;
          if (status->term >= newest.term) newest = *status;
        }
      };
      served->Configure(options);
      replica::NodeShared shared(1);
      fiber::Event stop;
      const absl::Status ended = replica::RunNode(own, devices, options, shared, stop);
      ADD_FAILURE() << ended;
    });
  }

  std::string Address(size_t at) { return hosts[at].name() + ":1"; }
  size_t Leader() {
    Call(kTotal()).IgnoreError();
    self->SleepFor(Milliseconds(100));
    return newest.leader.value() - 1;
  }
  void CutFromPeers(size_t at) {
    for (size_t i = 1; i < kNodes; ++i) {
      network.CutBoth(hosts[at].host(), hosts[(at + i) % kNodes].host());
    }
  }
  template <typename Response>
  absl::StatusOr<Response> Call(const Request<Response>& request, const CallOptions& options = {}) {
    return client->Call(*self, request, options);
  }
  edge::GrpcResult Grpc(size_t at, const char* method, const std::string& message,
                        const char* key = nullptr) {
    edge::Metadata metadata;
    if (key != nullptr) metadata.Add("idempotency-key", key);
    edge::GrpcChannel channel(environment->scheduler, environment->network, Address(at));
    return channel.Call(*self, method, message, {self->now() + Seconds(10), &metadata});
  }

  Adder adder;
  const NodeService* served = &adder;
  sim::World world{1, sim::CalmProfile()};
  sim::SimNetwork network{world};
  std::deque<sim::SimNode> hosts;
  replica::ReplicaStatus newest;  // of the newest leader
  // Valid in the script.
  Fiber* self = nullptr;
  runtime::Environment* environment = nullptr;
  Client* client = nullptr;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_TESTS_FRAMEWORK_SERVICE_TEST_CLUSTER_H_
