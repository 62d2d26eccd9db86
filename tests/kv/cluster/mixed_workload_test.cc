// The workload `mixed` reaches the whole API, and its ledger rejects wrong logs.
#include "workloads/cluster/mixed/mixed_workload.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "lockstep/module.h"
#include "sim/cluster/companion.h"
#include "sim/cluster/run.h"
#include "sim/cluster/simulated_store.h"
#include "sim/mark_scope.h"
#include "sim/profile_text.h"
#include "workloads/cluster/mixed/ledger.h"
#include "workloads/cluster/mixed/overload.h"

namespace lockstep::mixed {
namespace {

using MethodCounts = std::multimap<std::string, std::shared_ptr<edge::GrpcCounts>>;

// Collects the servers' own counters of all methods that they have registered.
class MethodCounter final : public sim::Companion {
 public:
  explicit MethodCounter(MethodCounts& counts) : counts_(counts) {}

  void Configure(replica::NodeOptions& options) override {
    AddModule<Collector>(options, &counts_);
  }

 private:
  struct Collector final : Module {
    Collector(const ModuleHost&, MethodCounts* into) : counts(into) {}
    void GuardMethods(edge::GrpcRegistry& registry) override {
      for (const auto& [name, method] : registry.methods()) counts->emplace(name, method.counts);
    }
    MethodCounts* counts;
  };

  MethodCounts& counts_;
};

std::set<std::string> NeverCalled(const MethodCounts& counts) {
  std::set<std::string> names;
  for (const auto& [name, count] : counts) names.insert(name);
  for (const auto& [name, count] : counts) {
    if (count->started > 0) names.erase(name);
  }
  // No entry crashes in this workload. The workload service-api calls and judges this method.
  names.erase("/lockstep.Group/ResolveEntry");
  return names;
}

TEST(MixedWorkload, CallsEveryRegisteredMethod) {
  MethodCounts counts;
  sim::RunOptions options;
  options.profile =
      sim::ParseProfile("test", "base calm\nmember_change_every_ns 100% 8s 8s 0").value();
  options.horizon = Seconds(15);
  options.open_stores = sim::OpenSimulatedRocks;
  options.make_workload = [&](sim::World& world) {
    return sim::Accompany(MakeWorkload(world, Features::All(), /*is_calm=*/false),
                          std::make_unique<MethodCounter>(counts));
  };
  for (uint64_t seed = 1; seed <= 40 && (counts.empty() || !NeverCalled(counts).empty()); ++seed) {
    const sim::RunResult result = sim::RunSeed(seed, options);
    ASSERT_FALSE(result.violation) << "seed " << seed << ": " << *result.violation;
  }
  EXPECT_TRUE(counts.contains("/lockstep.Group/Backup"));
  EXPECT_EQ(NeverCalled(counts), std::set<std::string>())
      << "add an operation to workloads/cluster/mixed";
}

class LedgerTest : public testing::Test {
 protected:
  // As a replica that agrees with the model.
  void Apply(const std::string& command) {
    const Answer answer = ledger_.model().Try({}, command);
    ledger_.OnCommand(++index_, command, static_cast<char>(answer.code) + answer.body);
  }
  std::string oracle() const { return referee_.violation ? referee_.violation->oracle : ""; }

  const std::string put_ = kv::EncodeCommand(CommandKind::kPut, RangeOf("key"));
  uint64_t index_ = 0;
  int64_t now_ns_ = 0;
  sim::World world_{1, sim::CalmProfile()};
  Referee referee_{.world = world_, .now_ns = [this] { return now_ns_; }};
  Ledger ledger_{referee_, "main"};
};

TEST_F(LedgerTest, KeepsEarlierStates) {
  Apply(put_);
  Apply(put_);
  pb::CompactionRequest compaction;
  compaction.set_revision(3);
  Apply(kv::EncodeCommand(CommandKind::kCompact, compaction));
  EXPECT_EQ(ledger_.at(1).model.Rows(RangeOf("key")).at(0).version(), 1);
  EXPECT_EQ(ledger_.at(2).model.keys().EventsAfter(1).size(), 2U);
  EXPECT_EQ(oracle(), "");
}

TEST_F(LedgerTest, RejectsAWrongResult) {
  ledger_.OnCommand(1, put_, kv::EncodeRefusal(kv::kNoSpace));
  EXPECT_EQ(oracle(), "model: apply");
}

TEST_F(LedgerTest, RejectsAWriteThatIsAppliedTwice) {
  ledger_.CountSent(put_, 1);
  Apply(put_);
  EXPECT_EQ(oracle(), "");
  Apply(put_);
  EXPECT_EQ(oracle(), "model: at most once");
}

TEST_F(LedgerTest, RejectsLeaseTimeThatIsAheadOfTrueTime) {
  pb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(1);
  Apply(kv::EncodeCommand(CommandKind::kLeaseGrant, grant));
  for (const int64_t from : {0, 1000}) {
    EXPECT_EQ(oracle(), "");
    kv::internal::LeaseTick tick;
    tick.set_from(from);
    tick.set_to(from + 1000);
    tick.set_until(tick.to());
    Apply(kv::EncodeCommand(CommandKind::kLeaseTick, tick));
  }
  EXPECT_EQ(oracle(), "lease: not early");
}

TEST(OverloadWitness, NeedsAWindowThatWasFullDuringTheCall) {
  sim::World world(1, sim::CalmProfile());
  const sim::MarkScope listening(world.marks());
  marks::Reach({"replica.write_waits_for_window"});
  const OverloadWitness call(world);
  EXPECT_FALSE(call.HasMetAnyLimit());
  marks::Reach(replica::kMarkLogFull);
  EXPECT_TRUE(call.HasMetAnyLimit());
  EXPECT_FALSE(call.WasWindowFull());
  marks::Reach({"replica.write_waits_for_window"});
  EXPECT_TRUE(call.WasWindowFull());
}

TEST(StreamCensus, ANodeIsFullOnlyWithMoreStreamsThanItsLimit) {
  sim::World world(1, sim::CalmProfile());
  StreamCensus census(world);
  std::deque<StreamCensus::Entry> streams;
  while (streams.size() < kStreamsPerNode) streams.emplace_back(census, 0U);
  EXPECT_FALSE(census.WasFull(0, 0));
  streams.emplace_back(census, 0U);
  EXPECT_TRUE(census.WasFull(0, 0));
  EXPECT_FALSE(census.WasFull(1, 0));
  EXPECT_FALSE(census.WasFull(0, world.now().ns + 1));
}

TEST_F(LedgerTest, SlowDevicesExplainNothingUntilSomethingIsLate) {
  referee_.has_slow_devices = true;
  EXPECT_TRUE(referee_.IsUndisturbed());
  referee_.was_late = true;
  EXPECT_FALSE(referee_.IsUndisturbed());
}

TEST_F(LedgerTest, AnExemptionNeedsAFaultOfItsKind) {
  referee_.clocks.leases_hold = false;
  world_.CountFault(sim::FaultClass::kPartialRead);
  EXPECT_TRUE(referee_.IsUndisturbed());
  EXPECT_FALSE(kv::IsExemptByDrift(world_, referee_.clocks));
  world_.CountFault(sim::FaultClass::kPartition);
  EXPECT_FALSE(referee_.IsUndisturbed());
  EXPECT_FALSE(kv::IsExemptByDrift(world_, referee_.clocks));
  ++world_.marks()["oracle.leader_deposed"];
  EXPECT_TRUE(kv::IsExemptByDrift(world_, referee_.clocks));
  world_.CountFault(sim::FaultClass::kPowerLoss);
  EXPECT_FALSE(kv::IsExemptByStorageFault(world_));
  EXPECT_FALSE(kv::IsExemptByLastingFault(world_));
}

TEST_F(LedgerTest, ALeaderIsDeposedByAnEntryOfALaterTerm) {
  ledger_.progress(0) = {.leads = true, .term = 1};
  ledger_.OnEntry(/*term=*/1, /*version=*/0);
  EXPECT_FALSE(ledger_.HasDeposedLeader());
  ledger_.OnEntry(/*term=*/2, /*version=*/0);
  EXPECT_TRUE(ledger_.HasDeposedLeader());
}

TEST_F(LedgerTest, RejectsLeaseTimeThatPassedInAnOutage) {
  pb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(10);
  Apply(kv::EncodeCommand(CommandKind::kLeaseGrant, grant));
  for (const int64_t to : {200, 12'000}) {
    EXPECT_EQ(oracle(), "");
    now_ns_ = Milliseconds(to).count();
    ledger_.OnEntry(/*term=*/1, /*version=*/0);
    kv::internal::LeaseTick tick;
    tick.set_from(ledger_.model().keys().lease_time());
    tick.set_to(to);
    tick.set_until(to);
    Apply(kv::EncodeCommand(CommandKind::kLeaseTick, tick));
  }
  EXPECT_EQ(oracle(), "lease: outage");
}

TEST_F(LedgerTest, RejectsALateLeaseUnlessAnOutageExplainsIt) {
  pb::LeaseGrantRequest grant;
  grant.set_id(1);
  grant.set_ttl(1);
  const auto write_until = [&](Duration end) {
    for (; now_ns_ < end.count(); now_ns_ += Milliseconds(100).count())
      ledger_.OnLeaderWrote(now_ns_, /*term=*/1);
  };
  Apply(kv::EncodeCommand(CommandKind::kLeaseGrant, grant));
  write_until(Seconds(1));
  now_ns_ = Seconds(10).count();
  write_until(Seconds(11));
  EXPECT_EQ(oracle(), "");
  write_until(Seconds(12));
  EXPECT_EQ(oracle(), "lease: not late");
}

}  // namespace

}  // namespace lockstep::mixed
