// EdgeHandlers: runs the handlers that see a request before any group does.
//
// No hold covers them, so a client that retries would crash each member again and again.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_EDGE_HANDLERS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_EDGE_HANDLERS_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/machine/apply_step.h"
#include "framework/node/group_client.h"

namespace lockstep::service {

// Borrows the client, and belongs to its thread.
class EdgeHandlers final {
 public:
  // `is_pure`: the handlers depend on their input alone, so one crash is proof enough.
  EdgeHandlers(replica::GroupClient& client, bool is_pure) : client_(client), is_pure_(is_pure) {}

  // INTERNAL: the handler was not run, because this step has crashed this member's program before.
  // Exceptions pass.
  absl::Status Run(Fiber& fiber, const machine::Step& step, absl::FunctionRef<void()> handler);

 private:
  replica::GroupClient& client_;
  const bool is_pure_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_EDGE_HANDLERS_H_
