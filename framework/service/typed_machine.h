// The state machine of a typed service: it runs the handlers, the timers and the outboxes.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_

#include <memory>

#include "framework/machine/state_machine.h"
#include "framework/service/handlers.h"

namespace lockstep::service {

class ShardPools;

std::unique_ptr<machine::StateMachine> MakeTypedMachine(
    Handlers handlers, uint32_t slot = 0, size_t scan_bytes_max = SIZE_MAX,
    std::shared_ptr<ShardPools> pools = nullptr);

// The answer to a kAuthenticateQuery, whose message is an EncodeCaller.
struct Identification final {
  std::optional<std::string> result{};  // an EncodeResult; nothing before the handler's version
  bool depends_on_state = false;
};
std::string EncodeCaller(const Caller& caller);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TYPED_MACHINE_H_
