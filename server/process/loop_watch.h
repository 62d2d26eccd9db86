// LoopWatch: notices a state machine that does not return. Its thread then serves no timer, so a
// signal interrupts the thread after each second of its CPU time (replica::NoteBusySecond).
#ifndef LOCKSTEP_SERVER_PROCESS_LOOP_WATCH_H_
#define LOCKSTEP_SERVER_PROCESS_LOOP_WATCH_H_

#include <ctime>
#include <optional>

namespace lockstep::server {

// Watches the thread that creates it, while it lives. It does nothing without TakeSignal, or if the
// system has no timer left.
class LoopWatch final {
 public:
  // Handles SIGVTALRM from now on, unless the program does. Only for a process that is a node.
  static void TakeSignal();

  LoopWatch();
  LoopWatch(const LoopWatch&) = delete;
  LoopWatch& operator=(const LoopWatch&) = delete;
  ~LoopWatch();

 private:
  std::optional<timer_t> timer_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_LOOP_WATCH_H_
