// API servers of Kubernetes in simulated clusters, and whether bugs are found by what they rely on.
#include <gtest/gtest.h>

#include <memory>

#include "framework/base/mutant_on.h"
#include "kv/api/mutants.h"
#include "sim/cluster/sim_test.h"
#include "workloads/kv/kube_sim_workload.h"

namespace lockstep::kv {
namespace {

sim::RunOptions KubeUniverses(mutant::Id planted = mutant::Id::kNone) {
  return sim::ShortUniverses([planted](sim::World&) {
    mutant::Plant(planted);
    return std::make_unique<KubeSimWorkload>(KubeSimWorkload::Options());
  });
}

SIM_TEST(KubeSim, CachesEqualTheStore, 20, KubeUniverses())

}  // namespace
}  // namespace lockstep::kv
