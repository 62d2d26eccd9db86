// Lets a thread that may block run code that was written for fibers.
#ifndef LOCKSTEP_SERVER_RESTART_REHEARSAL_LOOP_H_
#define LOCKSTEP_SERVER_RESTART_REHEARSAL_LOOP_H_

#include "absl/functional/function_ref.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/runtime/offload.h"
#include "net/json_trace.h"
#include "net/loop.h"
#include "net/system_devices.h"
#include "net/tcp_network.h"

namespace lockstep::server {

// Has no thread: offloaded work runs in place. One thread at a time may use it.
class RehearsalLoop final : public runtime::Offload {
 public:
  edge::TlsDevices devices() { return {loop_.scheduler(), network_, clock_, trace_}; }

  void RunBlocking(absl::FunctionRef<void(Fiber&)> work) {
    fiber::Scope scope(loop_.scheduler());
    scope.Spawn("restart.host", [&](Fiber& fiber) {
      work(fiber);
      loop_.Stop();
    });
    loop_.Run();
  }

  void Run(Fiber& /*fiber*/, runtime::Lane /*lane*/, absl::FunctionRef<void()> work) override {
    work();
  }

 private:
  // Offloaded work expects the stack of a thread.
  static fiber::Scheduler::Options WithLargeStacks() {
    fiber::Scheduler::Options options;
    options.stack_bytes = size_t{2} << 20;
    return options;
  }

  net::Loop loop_{WithLargeStacks()};
  net::TcpNetwork network_{loop_, *this};
  net::SystemClock clock_;
  net::JsonTrace trace_{{.level_min = runtime::TraceLevel::kError}, NodeId(), ShardId(0)};
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_REHEARSAL_LOOP_H_
