#include <gtest/gtest.h>

#include "tests/sim/scenario/sum_machine.h"

namespace lockstep::sim::testing {
namespace {

// Expects one machine on each of three nodes that never restart.
class MachineCounter final : public Workload {
 public:
  void Configure(replica::NodeOptions& options) override {
    options.make_machine = [this] {
      ++machines_;
      return std::make_unique<SumMachine>();
    };
  }
  void RunClient(Fiber&, runtime::Environment&, const ClientPlan&) override {}
  std::optional<checkers::Violation> Check() override {
    EXPECT_EQ(machines_, 3u);
    return std::nullopt;
  }
  uint64_t invoked() const override { return machines_; }
  uint64_t completed() const override { return 0; }

 private:
  uint64_t machines_ = 0;
};

TEST(ExtraGroups, EachIsConfiguredByItsOwnWorkload) {
  RunOptions options = ShortUniverses([](World&) { return std::make_unique<MachineCounter>(); });
  options.horizon = Seconds(3);
  options.profile = CalmProfile();
  options.profile.more_groups.benign = 4;
  options.profile.busy_groups.benign = 2;
  Tape benign;
  benign.seed = 1;
  const RunResult result = RunSeed(1, options, &benign);
  EXPECT_FALSE(result.violation) << result.violation->verdict;
  EXPECT_EQ(result.invoked, 3u * 5);
}

}  // namespace
}  // namespace lockstep::sim::testing
