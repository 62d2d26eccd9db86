// ReadThrottle: backpressure for a connection that sends calls faster than they end. The server
// stops reading shortly before it would refuse requests, so they wait in the client.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_READ_THROTTLE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_READ_THROTTLE_H_

#include <cstddef>
#include <optional>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/grpc/grpc_server_session.h"

namespace lockstep::edge {

// A pause also holds back keep-alives, cancellations and the unlock that the calls may wait for.
// So if it frees too little in time, the connection is read on and its excess is refused.
// Borrows its arguments.
class ReadThrottle final {
 public:
  ReadThrottle(const GrpcBudget& server, const GrpcServerSession& session)
      : server_(server), session_(session) {}

  // Ask after a read that took more request memory, and again until it returns false.
  // `needs_window`: calls cannot end before the client's window updates are read.
  bool ShouldPause(MonoTime now, bool needs_window);

 private:
  bool DoRunningCallsHold(size_t bytes) const;

  const GrpcBudget& server_;
  const GrpcServerSession& session_;
  std::optional<MonoTime> paused_at_;
  MonoTime disabled_until_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_READ_THROTTLE_H_
