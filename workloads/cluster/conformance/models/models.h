// The workload `kv-models`: components of the cluster against plain models, without any node.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_MODELS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_MODELS_H_

#include "workloads/cluster/conformance/steps.h"

namespace lockstep::mixed {

// A seed runs episodes of one kind.
sim::RunResult RunKvModels(uint64_t seed, sim::Draws& steps);

// Each is in the source file of its name.
void RunTransferEpisode(Script& script);
void RunChainEpisode(Script& script);
void RunPlannerEpisode(Script& script);
void RunCatalogEpisode(Script& script);
void RunTokenEpisode(Script& script);
void RunGateEpisode(Script& script);
void RunGuardEpisode(Script& script);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_MODELS_H_
