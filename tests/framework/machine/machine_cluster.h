// MachineCluster: a fixture of three simulated nodes, each with a program that the test chooses.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_MACHINE_MACHINE_CLUSTER_H_
#define LOCKSTEP_TESTS_FRAMEWORK_MACHINE_MACHINE_CLUSTER_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/node/monitoring/node_metrics.h"
#include "framework/recovery/force_new_cluster.h"
#include "framework/replica/keyed_results.h"
#include "sim/cluster/simulated_store.h"
#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::replica {

struct Program final {
  // Version 2 adds the command "new" and a migration.
  uint32_t version = 1;
  bool declares_version = true;
  // Executes the command "custom".
  std::function<std::string(machine::ApplyContext&)> custom{};
  std::function<void(Fiber&, machine::LeaderContext&)> duty{};
  std::function<void(NodeOptions&)> configure{};
};

// A command is a key. It adds the version that it sees to the key's value, and returns the value.
class ProgramMachine final : public sim::testing::NullMachine {
 public:
  explicit ProgramMachine(Program program) : program_(std::move(program)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    if (command == "custom") return program_.custom(context);
    if (command == "new" && program_.version < 2) return "unknown command";
    ASSIGN_OR_RETURN(std::string value, Query(fiber, command, context.store()));
    absl::StrAppend(&value, context.machine_version());
    context.store().Put(machine::Column::kPrimary, command, value);
    return value;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view key,
                                    const machine::StoreView& view) override {
    if (key == "throw") throw std::out_of_range("no such job");
    ASSIGN_OR_RETURN(const auto value, view.Get(fiber, machine::Column::kPrimary, key));
    return value.value_or("");
  }
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    if (program_.duty) program_.duty(fiber, leader);
  }
  uint32_t HighestMachineVersion() const override {
    return program_.declares_version ? program_.version : 1;
  }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    if (command == "unheard of") return machine::kUnknownMachineVersion;
    return command == "new" && HighestMachineVersion() >= 2 ? 2 : 1;
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t,
                                       machine::ApplyContext& context) override {
    return Apply(fiber, "migrations", context).status();
  }

 private:
  const Program program_;
};

class MachineCluster : public testing::Test {
 protected:
  // Node 1 leads group 1 afterwards.
  void Start(const Program& program, uint32_t groups = 1) {
    programs_ = {{1, program}, {2, program}, {3, program}};
    cluster_ = std::make_unique<sim::testing::SmallCluster>(
        groups, [this](NodeOptions& options) { Configure(options); });
    for (const uint64_t id : {1, 2, 3}) {
      cluster_->node(id).trace().set_on_emit([this](const sim::TraceEvent& event) {
        alarms_ += event.name == "replica.diverged" ? 1 : 0;
      });
    }
    MakeLeader(1);
  }
  // A node replays its whole log, unless `compacts_` is set.
  void Restart(uint64_t id, const Program& program) {
    if (cluster_->node(id).running()) cluster_->node(id).Kill();
    programs_[id] = program;
    cluster_->Boot(id);
    Settle();
  }
  // The documented repair. REQUIRES: `compacts_`.
  void RestartWithoutState(uint64_t id, const Program& program) {
    RestartWithout("shard-0/db", id, program);
  }
  void RestartWithout(const std::string& directory, uint64_t id, const Program& program) {
    if (cluster_->node(id).running()) cluster_->node(id).Kill();
    cluster_->node(id).Boot([directory](Fiber& fiber, runtime::Environment& environment) {
      CHECK_OK(environment.disk.RemoveDirectory(fiber, directory));
    });
    Settle();
    Restart(id, program);
  }
  void RestartAll(const Program& program) {
    for (const uint64_t id : {3, 2, 1}) Restart(id, program);
  }
  void Settle() { cluster_->world().RunFor(Seconds(5)); }
  uint64_t Leader() {
    CHECK(cluster_->RunUntil(Seconds(20), [&] { return cluster_->AllHaveLeaders(); }));
    return cluster_->LeaderOf(1);
  }
  void MakeLeader(uint64_t id) {
    Settle();
    Call(Leader(), [id](Fiber& fiber, GroupClient& client) {
      CHECK_OK(client.TransferLeadership(fiber, NodeId(id), Deadline(fiber)));
      return "";
    });
    Settle();
  }

  // Calls return their result, or their status as text.
  std::string Call(uint64_t id,
                   const std::function<absl::StatusOr<std::string>(Fiber&, GroupClient&)>& call) {
    CHECK(cluster_->replica(id) != nullptr) << cluster_->ended(id);
    std::optional<absl::StatusOr<std::string>> answer;
    scopes_.at(id)->Spawn("test", [&](Fiber& fiber) { answer = call(fiber, *clients_.at(id)); });
    cluster_->RunUntil(Seconds(10), [&] { return answer.has_value(); });
    if (!answer) return "the node has stopped";
    return answer->ok() ? **answer : answer->status().ToString();
  }
  std::string Propose(uint64_t id, const std::string& command, uint64_t group = 1) {
    return Call(id, [&](Fiber& fiber, GroupClient& client) {
      return client.Of(GroupId(group)).Propose(fiber, command, Deadline(fiber));
    });
  }
  // All calls use one idempotency key.
  std::string ProposeOnce(uint64_t id, const std::string& command) {
    return Call(id, [&](Fiber& fiber, GroupClient&) {
      const std::string keyed = EncodeKeyedCommand({.key = "key", .command = command});
      return cluster_->replica(id)->ProposeKeyed(fiber, keyed, Deadline(fiber));
    });
  }
  std::string Read(uint64_t id, const std::string& key) {
    return Call(id, [&](Fiber& fiber, GroupClient& client) {
      return client.Query(fiber, key, Consistency::kLinearizable, Deadline(fiber));
    });
  }
  std::string FinishUpgrade() {
    return Call(Leader(), [](Fiber& fiber, GroupClient& client) {
      return client.AgreeOn(fiber, wire::kProtocolVersion, Deadline(fiber)).ToString();
    });
  }
  std::string Page(uint64_t id, const std::string& target) {
    return Call(id, [&](Fiber& fiber, GroupClient& client) {
      edge::HttpRequest request;
      request.target = target;
      return NodeMetrics(client, cluster_->shard(id)->environment()).Handle(fiber, request).body;
    });
  }
  // Stops all nodes and recovers node 1 by way of a backup. REQUIRES: `compacts_`.
  std::string ForceNewClusterWith(const Program& program) {
    for (const uint64_t id : {1, 2, 3}) {
      if (cluster_->node(id).running()) cluster_->node(id).Kill();
    }
    programs_[1] = program;
    NodeOptions options = first_options_;
    Configure(options);
    std::string status;
    cluster_->node(1).Boot([&](Fiber& fiber, runtime::Environment& environment) {
      status = ForceNewCluster(fiber, environment, options, [](const std::string&) {})
                   .status()
                   .ToString();
    });
    CHECK(cluster_->RunUntil(Seconds(60), [&] { return !status.empty(); }));
    if (status == "OK") Restart(1, program);
    return status;
  }

  ReplicaStatus Status(uint64_t id) { return cluster_->replica(id)->status(); }
  std::string Ended(uint64_t id) { return cluster_->ended(id).ToString(); }
  void ExpectAllVerified() {
    Settle();
    for (const uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(Status(id).divergence.value_or(Divergence()).message, "");
      EXPECT_EQ(Status(id).verified, Status(id).applied) << id;
    }
  }
  static MonoTime Deadline(Fiber& fiber) { return fiber.now() + Seconds(5); }

  // Nodes keep their state in RocksDB and cut their logs at once.
  bool compacts_ = false;
  int alarms_ = 0;
  std::unique_ptr<sim::testing::SmallCluster> cluster_;

 private:
  void TearDown() override { cluster_.reset(); }
  void Configure(NodeOptions& options) {
    uint64_t id = 1;
    while (options.members[NodeId(id)] != options.peer_advertise) ++id;
    if (id == 1) first_options_ = options;
    const Program& program = programs_.at(id);
    options.make_machine = [program] { return std::make_unique<ProgramMachine>(program); };
    options.raft.quiesce_ticks = 50;
    options.upkeep = [this, id](Fiber& fiber, GroupClient& client, runtime::Environment&) {
      if (client.group() != GroupId(1)) return;
      // Calls end with the node.
      fiber::Scope calls(fiber.scheduler());
      clients_[id] = &client;
      scopes_[id] = &calls;
      fiber::Event().Wait(fiber);
    };
    if (compacts_) {
      options.store_name = "db";
      options.open_store = [this, id](Fiber& fiber, runtime::Environment& environment,
                                      const std::string& directory) {
        return sim::OpenSimulatedRocks(cluster_->node(id))(fiber, environment, directory);
      };
      options.log_bytes_max = 1;
      options.compaction_interval = Milliseconds(100);
    }
    if (program.configure) program.configure(options);
  }

  NodeOptions first_options_;
  std::map<uint64_t, Program> programs_;
  std::map<uint64_t, GroupClient*> clients_;
  std::map<uint64_t, fiber::Scope*> scopes_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_TESTS_FRAMEWORK_MACHINE_MACHINE_CLUSTER_H_
