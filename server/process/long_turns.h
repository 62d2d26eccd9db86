// LongTurns: tells `lockstep doctor` that an event loop of this node was blocked.
#ifndef LOCKSTEP_SERVER_PROCESS_LONG_TURNS_H_
#define LOCKSTEP_SERVER_PROCESS_LONG_TURNS_H_

#include <atomic>

#include "framework/base/time.h"

namespace lockstep::replica {
struct NodeOptions;
}

namespace lockstep::server {

// Outlives the node.
class LongTurns final {
 public:
  void AddHealthCheck(replica::NodeOptions& options);
  // A harmful turn (net/turn_meter.h) has just ended. Any thread may call this.
  void Note();

 private:
  class Check;

  std::atomic<MonoTime> reported_until_{MonoTime()};
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_LONG_TURNS_H_
