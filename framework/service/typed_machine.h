// The state machine of a typed service: it runs the handlers, the timers and the outboxes.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_

#include <memory>

#include "framework/machine/state_machine.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

std::unique_ptr<machine::StateMachine> MakeTypedMachine(Handlers handlers);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_
