#include "server/admin/command_loop.h"

#include <csignal>
#include <cstdlib>

#include "net/json_trace.h"
#include "net/loop.h"
#include "net/signals.h"
#include "net/system_devices.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"

namespace lockstep::server {

struct CommandLoop::Parts final {
  Parts(runtime::TraceLevel level_min, NodeId node, Interrupts interrupts)
      : signals(interrupts == Interrupts::kTell
                    ? std::make_unique<net::Signals>(std::initializer_list<int>{SIGINT, SIGTERM})
                    : nullptr),
        offload(loop, {.general_threads = 3}),
        network(loop, offload),
        trace({.level_min = level_min}, node, ShardId(0)) {
    if (signals != nullptr) signals->Deliver(loop, [this](int number) { OnSignal(number); });
  }

  void OnSignal(int number) {
    if (interrupted.is_set()) std::_Exit(128 + number);
    interrupted.Set();
  }

  const std::unique_ptr<net::Signals> signals;  // first: before there are threads
  net::Loop loop;
  net::ThreadOffload offload;
  net::TcpNetwork network;
  net::SystemClock clock;
  net::JsonTrace trace;
  fiber::Event interrupted;
};

CommandLoop::CommandLoop(runtime::TraceLevel level_min, NodeId node, Interrupts interrupts) {
  net::IgnoreBrokenPipes();
  parts_ = std::make_unique<Parts>(level_min, node, interrupts);
}

CommandLoop::~CommandLoop() = default;

edge::TlsDevices CommandLoop::devices() {
  return {parts_->loop.scheduler(), parts_->network, parts_->clock, parts_->trace};
}

runtime::Offload& CommandLoop::offload() { return parts_->offload; }

fiber::Event& CommandLoop::interrupted() { return parts_->interrupted; }

void CommandLoop::Run(std::string_view name, const std::function<void(Fiber&)>& work) {
  fiber::Scope scope(parts_->loop.scheduler());
  scope.Spawn(name, [&](Fiber& fiber) {
    work(fiber);
    parts_->loop.Stop();
  });
  parts_->loop.Run();
}

}  // namespace lockstep::server
