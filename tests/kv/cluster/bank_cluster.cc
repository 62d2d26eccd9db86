#include "tests/kv/cluster/bank_cluster.h"

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/backup/online_backup.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/cluster/system_rows.h"
#include "sim/cluster/simulated_store.h"
#include "workloads/cluster/admin_calls.h"

namespace lockstep::system {
namespace {

using Op = ranges::Write::Op;

runtime::Address ClientAddress(int id) { return absl::StrCat("n", id, ":2379"); }

ranges::Client ClientOf(runtime::Environment& environment, int id) {
  return {ranges::Connect(environment.scheduler, environment.network, {ClientAddress(id)}),
          environment.random};
}

}  // namespace

BankCluster::BankCluster(uint64_t seed, uint32_t shards, Duration history)
    : history_(history), world_(seed, sim::CalmProfile()) {
  sim::FaultRates& rates = world_.rates();
  rates.unsynced_lost_percent = rates.torn_percent = 50;
  rates.size_lost_percent = rates.name_lost_percent = 50;
  AddNodes({1, 2, 3}, shards);
  for (const int id : {1, 2, 3}) Start(id);
  RunAsClient([](Fiber& fiber, runtime::Environment& environment) {
    admin::v1::CreatePartitionsRequest request;
    for (const char* bound : {"", "b", "c", ""}) request.add_bounds(bound);
    sim::ClientPlan plan;
    plan.endpoints = {ClientAddress(1)};
    plan.go_on = [] { return true; };
    InsistOnAdmin(fiber, environment, plan, "CreatePartitions", request.SerializeAsString());
    return absl::OkStatus();
  });
  Write(1);
}

BankCluster::~BankCluster() {
  teller_.Kill();
  for (auto& [id, machine] : machines_) machine.node->Kill();
}

void BankCluster::AddNodes(const std::vector<int>& ids, uint32_t shards) {
  for (const int id : ids) {
    Machine& machine = machines_[id];
    machine.node = std::make_unique<sim::SimNode>(
        world_, network_, sim::SimNode::Options{NodeId(id), absl::StrCat("n", id), shards});
    replica::NodeOptions& options = machine.options;
    options.cluster = ClusterId(0xba2c);
    for (const int member : ids) {
      for (uint32_t shard = 0; shard < shards; ++shard) {
        options.members[NodeId(member)].push_back(absl::StrCat("n", member, ":", 2380 + shard));
      }
    }
    options.client_listen = {ClientAddress(id)};
    // Small enough that a part of the data is flushed, and a part is only in the log.
    options.log_bytes_retained = uint64_t{32} * 1024;
    options.compaction_interval = Milliseconds(100);
    options.log.segment_bytes = uint64_t{128} * 1024;
    options.open_store = sim::OpenSimulatedRocks(*machine.node);
    options.store_reader = sim::ReadSimulatedRocks(*machine.node);
    options.store_name = "db";
    ConfigureSimulatedNode(options, {.history = history_, .gathers_leaders = false});
  }
}

void BankCluster::Start(int id) {
  Machine& machine = machines_.at(id);
  machine.shared = std::make_unique<replica::NodeShared>(machine.node->shard_count());
  machine.ended = absl::OkStatus();
  machine.node->Boot([&machine](Fiber& fiber, runtime::Environment& environment) {
    fiber::Event never;
    machine.ended = replica::RunNode(fiber, environment, machine.options, *machine.shared, never);
    machine.node->Kill();
  });
}

int BankCluster::ClockLeader() {
  replica::ShardDirectory& directory = machines_.at(1).shared->directory;
  replica::Shard& shard = *directory.slot(directory.ShardOf(kSystemGroup)).shard;
  return static_cast<int>(shard.group(kSystemGroup)->leader().value());
}

void BankCluster::StartTransfers() {
  teller_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
    fiber::Scope tellers(environment.scheduler);
    for (int teller = 0; teller < 6; ++teller) {
      tellers.Spawn("teller", [&, teller](Fiber& own) {
        ranges::Client client = ClientOf(environment, 1 + teller % 3);
        for (;; own.SleepFor(Milliseconds(1))) {
          const uint64_t number = ++transfers_;
          const std::string from(1, "abc"[number % 3]);
          const std::string to(1, "abc"[environment.random.Below("to", 3)]);
          const std::string receipt = absl::StrCat(from, "/receipt/", number);
          const auto done = client.Apply(
              own, {{Op::kAdd, absl::StrCat(from, number % 7), absl::StrCat("-", number)},
                    {Op::kAdd, absl::StrCat(to, number % 11), absl::StrCat(number)},
                    {Op::kPut, receipt, "0"}});
          if (done.ok()) acknowledged_[receipt] = done->stamp;
        }
      });
    }
    fiber::Event().Wait(fiber);
  });
}

void BankCluster::RunAsClient(const sim::NodeWork& work) {
  CHECK_OK(sim::RunUntilCrash(operator_, 0, false, work).value());
}

ranges::Stamp BankCluster::Write(int id) {
  absl::StatusOr<ranges::Committed> done;
  RunAsClient([&](Fiber& fiber, runtime::Environment& environment) {
    done =
        ClientOf(environment, id)
            .Apply(fiber, {{Op::kAdd, "a0", "-2"}, {Op::kAdd, "b0", "1"}, {Op::kAdd, "c0", "1"}});
    return done.status();
  });
  return done->stamp;
}

BankCluster::Books BankCluster::Read(int id) {
  Books books;
  RunAsClient([&](Fiber& fiber, runtime::Environment& environment) {
    return ClientOf(environment, id).Scan(fiber, {}, {}, 0, [&](const ranges::Rows& page) {
      for (const ranges::Row& row : page.rows) {
        books.sum += ranges::ParseNumber(row.value).value();
        if (row.key[1] == '/') books.receipts.insert(row.key);
      }
    });
  });
  return books;
}

absl::StatusOr<std::string> BankCluster::BackUp(int id) {
  Machine& machine = machines_.at(id);
  std::string backup;
  const auto slow_output = [&](Fiber& fiber, std::string_view bytes) {
    fiber.SleepFor(Milliseconds(2));
    backup += bytes;
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(
      sim::RunOnShard(node(id), ShardId(0), [&](Fiber& fiber, runtime::Environment& environment) {
        return replica::WriteOnlineBackup(fiber, environment, machine.shared->directory,
                                          machine.options, slow_output);
      }));
  return backup;
}

}  // namespace lockstep::system
