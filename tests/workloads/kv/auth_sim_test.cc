// Users and their rights in simulated clusters, and bugs that have to show themselves there.
#include <gtest/gtest.h>

#include <memory>

#include "framework/access/mutants.h"
#include "framework/base/mutant_on.h"
#include "kv/api/mutants.h"
#include "kv/state/mutants.h"
#include "sim/cluster/sim_test.h"
#include "workloads/cluster/mixed/mixed_workload.h"

namespace lockstep::kv {
namespace {

using mixed::Feature;

sim::RunOptions Universes(mutant::Id planted = mutant::Id::kNone, Feature needed = Feature::kAuth) {
  mutant::Plant(planted);
  return sim::ShortUniverses([needed](sim::World& world) {
    const auto features = mixed::Features::Draw(world.seed(), mixed::Preset::kUsers);
    return mixed::MakeWorkload(world, features.With(needed), /*is_calm=*/false);
  });
}

SIM_TEST(AuthSim, RightsAreWhatWasSaid, 30, Universes())

SIM_TEST_FINDS(AuthSim, NoticesRightsOfThePast, 20, "model: apply",
               Universes(mutant::kM320RightsMadeOnce))
SIM_TEST_FINDS(AuthSim, NoticesTokensThatOneMemberKnows, 20, "model: answer",
               Universes(mutant::kM323TokensOfOneMember))
SIM_TEST_FINDS(AuthSim, NoticesWhoReadsBehindTheirKey, 20, "model: answer",
               Universes(mutant::kM324OpenEndedRangeIsItsFirstKey))
SIM_TEST_FINDS(AuthSim, NoticesRolesThatWereNotLoaded, 20, "deterministic apply",
               Universes(mutant::kM325PermissionsNotLoaded))
SIM_TEST_FINDS(AuthSim, NoticesWhoPaysForRefusals, 20, "user rate",
               Universes(mutant::kM363RefusedRequestCounts, Feature::kUserRate))
SIM_TEST_FINDS(AuthSim, NoticesAuditLogsThatAreNotSynced, 50, "audit log",
               Universes(mutant::kM364AuditLogNotSynced, Feature::kAuditLog))

}  // namespace
}  // namespace lockstep::kv
