// Where a command that talks to others runs: a loop with a network, for as long as the command
// takes.
#ifndef LOCKSTEP_SERVER_ADMIN_COMMAND_LOOP_H_
#define LOCKSTEP_SERVER_ADMIN_COMMAND_LOOP_H_

#include <functional>
#include <memory>
#include <string_view>

#include "framework/base/ids.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/offload.h"
#include "framework/runtime/trace.h"

namespace lockstep::server {

// What SIGINT and SIGTERM do.
enum class Interrupts {
  kEnd,   // they end the process
  kTell,  // the first one sets CommandLoop::interrupted(), the next one ends the process
};

// Composes the devices of one command. What uses them is declared after it, and so is gone before
// them.
class CommandLoop final {
 public:
  // Events of `level_min` and above are told on standard error, in the name of `node`.
  explicit CommandLoop(runtime::TraceLevel level_min = runtime::TraceLevel::kError,
                       NodeId node = NodeId(), Interrupts interrupts = Interrupts::kEnd);
  ~CommandLoop();

  CommandLoop(const CommandLoop&) = delete;
  CommandLoop& operator=(const CommandLoop&) = delete;

  // Borrowed by whoever it is given to.
  edge::TlsDevices devices();
  // For what blocks: children that are waited for, standard input. A few at a time.
  runtime::Offload& offload();
  // Never set with Interrupts::kEnd.
  fiber::Event& interrupted();

  // Runs `work` in a fiber of that name (a literal); returns when it has. Not to be called in a
  // fiber.
  void Run(std::string_view name, const std::function<void(Fiber&)>& work);

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_COMMAND_LOOP_H_
