// Users and their rights in simulated clusters, and bugs that have to show themselves there.
#include <gtest/gtest.h>

#include <memory>

#include "framework/access/mutants.h"
#include "framework/base/mutant_on.h"
#include "kv/api/mutants.h"
#include "kv/state/mutants.h"
#include "sim/cluster/sim_test.h"
#include "workloads/kv/auth_sim_workload.h"

namespace lockstep::kv {
namespace {

sim::RunOptions Universes(mutant::Id planted = mutant::Id::kNone) {
  mutant::Plant(planted);
  return sim::ShortUniverses(
      [](sim::World& world) { return std::make_unique<AuthSimWorkload>(world); });
}
sim::RunOptions UniversesWith(const AuthSimWorkload::Options& options,
                              mutant::Id planted = mutant::Id::kNone) {
  mutant::Plant(planted);
  return sim::ShortUniverses(
      [options](sim::World& world) { return std::make_unique<AuthSimWorkload>(world, options); });
}

SIM_TEST(AuthSim, RightsAreWhatWasSaid, 30, Universes())

SIM_TEST_FINDS(AuthSim, NoticesRightsOfThePast, 20, "rights",
               Universes(mutant::kM320RightsMadeOnce))
SIM_TEST_FINDS(AuthSim, NoticesTokensThatOneMemberKnows, 20, "rights",
               Universes(mutant::kM323TokensOfOneMember))
SIM_TEST_FINDS(AuthSim, NoticesWhoReadsBehindTheirKey, 20, "rights",
               Universes(mutant::kM324OpenEndedRangeIsItsFirstKey))
SIM_TEST_FINDS(AuthSim, NoticesRolesThatWereNotLoaded, 20, "deterministic apply",
               Universes(mutant::kM325PermissionsNotLoaded))
SIM_TEST_FINDS(AuthSim, NoticesWhoPaysForRefusals, 20, "user rate",
               UniversesWith({.user_rate_max = 3}, mutant::kM363RefusedRequestCounts))
SIM_TEST_FINDS(AuthSim, NoticesAuditLogsThatAreNotSynced, 50, "audit log",
               UniversesWith({.has_audit_log = true}, mutant::kM364AuditLogNotSynced))

}  // namespace
}  // namespace lockstep::kv
