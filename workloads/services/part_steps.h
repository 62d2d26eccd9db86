// Steps for the parts around a service's state machine. The README says what each one judges.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_PART_STEPS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_PART_STEPS_H_

#include <memory>

#include "workloads/services/steps.h"

namespace lockstep::services {

std::unique_ptr<Steps> MakeGatewaySteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeQuietStreamSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeWaitSteps(const Steps::Setup& setup);
std::unique_ptr<Steps> MakeTestKitSteps(const Steps::Setup& setup);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_PART_STEPS_H_
