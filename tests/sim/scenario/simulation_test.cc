#include "lockstep/simulation.h"

#include <gmock/gmock.h>

#include "tests/sim/scenario/sum_machine.h"

namespace lockstep::sim::testing {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

Operation AddOrRead(Turn& turn) {
  if (turn.Below(3) == 0) return Operation::Query("sum");
  return Operation::Command(absl::StrCat(turn.Below(9)));
}

Simulation Sums(Mistake mistake = Mistake::kNone) {
  return Simulation(SumService(mistake), AddOrRead);
}

void Calm(RunOptions& options) {
  options.profile = CalmProfile();
  options.horizon = Seconds(4);
  options.recovery_limit = Seconds(5);
}

Simulation Upgrade(Mistake mistake) {
  const auto generate = [](Turn& turn) {
    return turn.Below(10) == 0 ? Operation::Command("double") : AddOrRead(turn);
  };
  return Simulation(SumService(mistake, 2), generate).UpgradeFrom(SumService());
}

void AddSumModel(Scenario& scenario) {
  auto& sum = scenario.Make<uint64_t>();
  const auto expect = [&sum](std::string_view answer) {
    return std::stoull(std::string(answer)) == sum ? absl::OkStatus()
                                                   : absl::InternalError("wrong sum");
  };
  scenario.OnCommand([&sum, expect](auto command, auto result, auto&) {
    sum += std::stoull(std::string(command));
    return expect(result);
  });
  scenario.OnQuery([expect](auto, auto answer) { return expect(answer); });
}

std::string VerdictOf(Simulation simulation) {
  const auto violation = RunSeed(1, simulation.Tune(Calm)).violation;
  return violation ? violation->oracle + ": " + violation->verdict : "passed";
}

SIM_TEST(Sum, SurvivesFaults, 5, Sums().Setup(AddSumModel).Expect(kMarkAdded))
SIM_TEST(Sum, SurvivesAnUpgrade, 8, Upgrade(Mistake::kNone).Expect(kMarkDoubled))
SIM_TEST_FINDS(Sum, ACacheThatLoadForgets, 200, "linearizability", Sums(Mistake::kStaleCache))

SIM_TEST(Mistake, DISABLED_Hash, 1, Sums(Mistake::kStoresHash).Tune(Calm))
SIM_TEST(Mistake, DISABLED_Throw, 1, Sums(Mistake::kApplyThrows).Tune(Calm))
SIM_TEST(Mistake, DISABLED_Overflow, 1, Sums(Mistake::kDeepRecursion).Tune(Calm))
SIM_TEST(Mistake, DISABLED_Clock, 1, Sums(Mistake::kReadsClock).Tune(Calm))

TEST(Simulation, OnlyAnIndependentModelFindsWrongArithmetic) {
  EXPECT_EQ(VerdictOf(Sums(Mistake::kAddsOneMore)), "passed");
  EXPECT_THAT(VerdictOf(Sums(Mistake::kAddsOneMore).Setup(AddSumModel)),
              ContainsRegex("model: wrong sum; at index [0-9]+ .'7'"));
}

TEST(Simulation, DivergenceNamesIndexCommandAndKey) {
  EXPECT_THAT(VerdictOf(Sums(Mistake::kStoresAddress)),
              ContainsRegex("different writes: index [0-9]+ .*\"7\".* differs in key \"odd\""));
}

TEST(Simulation, ANewVersionMustKeepTheOldBehaviourUntilItIsAgreed) {
  EXPECT_THAT(VerdictOf(Upgrade(Mistake::kIgnoresVersion)),
              ContainsRegex("differs in key \"sum[12]\""));
  EXPECT_THAT(VerdictOf(Sums().UpgradeFrom(SumService(Mistake::kAddsOneMore))),
              ContainsRegex("^replay: .*'7'.* by the old version.* under a new version"));
  EXPECT_THAT(VerdictOf(Sums().UpgradeFrom(SumService(Mistake::kNone, 2))),
              HasSubstr("swap the two"));
}

TEST(Simulation, AnExceptionInQueryFailsTheRun) {
  EXPECT_EQ(VerdictOf(Sums(Mistake::kQueryThrows)),
            "exception: Query threw an exception: no sum; at 'sum'");
}

TEST(Simulation, NodesHaveTheStackSizeOfTheService) {
  SumService service(Mistake::kDeepRecursion);
  service.stack_bytes = size_t{8} << 20;
  EXPECT_EQ(VerdictOf(Simulation(service, AddOrRead)), "passed");
}

TEST(Simulation, AnUnreachedMarkFails) {
  EXPECT_THAT(FirstFailure(Sums().Expect(kMarkAdded).Expect(kMarkDoubled).Tune(Calm), 2, 0),
              HasSubstr("marks that none of 2 seeds reached: sum.doubled;"));
}

TEST(Simulation, ATestWithoutOperationsFails) {
  EXPECT_THAT(FirstFailure(Simulation(SumService()).Tune(Calm), 1, 0),
              HasSubstr("no operation was ever answered"));
}

void AddIdleHost(Scenario& scenario) {
  scenario.AddHttpHost("hooks:80", [](auto&) { return 200; });
}

TEST(Scenario, ChecksFailTheRunWithAndWithoutACluster) {
  const auto never = [] { return absl::InternalError("not \xff so"); };
  for (const Simulation& base : {Sums(), Simulation().Setup(AddIdleHost)}) {
    EXPECT_EQ(VerdictOf(Simulation(base).Setup([&](Scenario& s) { s.Always(never); })),
              "always: not ? so");
    EXPECT_EQ(VerdictOf(Simulation(base).Setup([&](Scenario& s) { s.Eventually(never); })),
              "eventually: not ? so");
  }
}

TEST(Scenario, AnActionThatHangsFailsTheRun) {
  const auto hang = [](Scenario& s) {
    s.AddAction([](Turn& turn) { turn.fiber().SleepFor(Seconds(3600)); });
  };
  EXPECT_THAT(VerdictOf(Simulation().Setup(AddIdleHost).Setup(hang)),
              HasSubstr("an action does not return"));
}

TEST(Scenario, MistakesInSetupAreNamed) {
  const auto with_host = [](const char* address) {
    return VerdictOf(Sums().Setup(AddIdleHost).Setup([=](Scenario& s) {
      s.AddHttpHost(address, [](auto&) { return 200; });
    }));
  };
  EXPECT_THAT(with_host("http://mail:80"), HasSubstr("is not NAME:PORT"));
  EXPECT_THAT(with_host(":80"), HasSubstr("is not a host name"));
  EXPECT_THAT(with_host("n2:80"), HasSubstr("'n2' is taken"));
  EXPECT_THAT(with_host("hooks:81"), HasSubstr("'hooks' is taken"));
  EXPECT_THAT(VerdictOf(Simulation()), HasSubstr("needs Scenario::AddHost"));
}

}  // namespace
}  // namespace lockstep::sim::testing
