// ReplayOptions: how a node keeps a changed program from rewriting what it has acknowledged.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_OPTIONS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_OPTIONS_H_

#include <cstdint>
#include <string>
#include <vector>

namespace lockstep::replica {

// See docs/operations/replay.md.
struct ReplayOptions final {
  // Records what entries did, checks replays against that, and flushes the state at a clean stop.
  bool is_guarded = true;
  // Differs between builds of the program; Serve and Node set it. 0: unknown.
  uint64_t build = 0;
  // Tokens from the messages of refused replays. Each lets that replay go ahead.
  std::vector<std::string> accepted{};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_REPLAY_OPTIONS_H_
