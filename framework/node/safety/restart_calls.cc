#include "framework/node/safety/restart_calls.h"

#include "framework/node/peers/node_methods.h"

namespace lockstep::replica {

bool IsAnswering(Fiber& fiber, NodeCalls& calls, NodeId peer) {
  constexpr Duration kAnswerTimeout = Seconds(1);
  // A member without this method answers too, with UNAVAILABLE.
  return calls.VersionOf(peer) >= wire::kNodeCallsVersion &&
         !absl::IsDeadlineExceeded(
             calls.Call(fiber, peer, kDialBackMethod, "", fiber.now() + kAnswerTimeout).status());
}

std::string AskToRehearse(Fiber& fiber, NodeCalls& calls, NodeId node, MonoTime deadline) {
  return calls.Call(fiber, node, kRehearsalMethod, "", deadline).value_or("");
}

}  // namespace lockstep::replica
