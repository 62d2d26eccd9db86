// The planner's rules, by priority. Each adds steps for partitions that earlier ones left alone.
#ifndef LOCKSTEP_KV_CLUSTER_PLANNER_RULES_H_
#define LOCKSTEP_KV_CLUSTER_PLANNER_RULES_H_

#include "kv/cluster/planner/draft.h"

namespace lockstep::system::planner {

void PlanRepairs(Draft& draft);
void PlanZones(Draft& draft);
void PlanResizes(Draft& draft);
void PlanBalance(Draft& draft);
void PlanLeaders(Draft& draft);

}  // namespace lockstep::system::planner

#endif  // LOCKSTEP_KV_CLUSTER_PLANNER_RULES_H_
