#include <lockstep/sim_test.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "max_register.h"

namespace max_register {
namespace {

constexpr lockstep::marks::Mark kReadsAWrite{"register.reads_a_write"};

void AddRegister(lockstep::Scenario& scenario, Bug bug) {
  std::vector<std::string> replicas;
  for (const std::string host : {"n1", "n2", "n3"}) {
    replicas.push_back(host + ":7000");
    scenario.AddHost(
        host, [address = replicas.back(), bug](Fiber& fiber, Environment& environment) {
          Serve(fiber, environment, address, bug).IgnoreError();  // the host starts it again
        });
  }
  auto& acknowledged = scenario.Make<uint64_t>();
  scenario.AddAction([&scenario, &acknowledged, replicas](lockstep::Turn& turn) {
    const uint64_t value = turn.Below(4) == 0 ? turn.id() : 0;
    const uint64_t before = acknowledged;
    const auto highest = Offer(turn.fiber(), turn.environment(), replicas, value);
    if (!highest.ok()) return;
    if (*highest < before) {
      scenario.Fail(absl::StrCat("an acknowledged write was lost: ", *highest, " after ", before));
    }
    lockstep::marks::Sometimes(value == 0 && before > 0, kReadsAWrite);
    acknowledged = std::max(acknowledged, value);
  });
}

lockstep::Simulation Register(Bug bug) {
  return lockstep::Simulation()
      .Setup([bug](lockstep::Scenario& scenario) { AddRegister(scenario, bug); })
      .Expect(kReadsAWrite);
}

SIM_TEST(Register, KeepsWrites, 50, Register(Bug::kNone))
SIM_TEST_FINDS(Register, NeedsItsSync, 200, "scenario", Register(Bug::kRenameNotSynced))

}  // namespace
}  // namespace max_register
