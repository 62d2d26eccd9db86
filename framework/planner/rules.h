// The planner's rules, by priority. Each adds steps for partitions that earlier ones left alone.
#ifndef LOCKSTEP_FRAMEWORK_PLANNER_RULES_H_
#define LOCKSTEP_FRAMEWORK_PLANNER_RULES_H_

#include "framework/planner/draft.h"

namespace lockstep::planner {

void PlanRepairs(Draft& draft);
void PlanRelief(Draft& draft);
void PlanZones(Draft& draft);
void PlanResizes(Draft& draft);
void PlanBalance(Draft& draft);
void PlanLeaders(Draft& draft);

}  // namespace lockstep::planner

#endif  // LOCKSTEP_FRAMEWORK_PLANNER_RULES_H_
