// A write to a network mount, a pipe or a socket can block for as long as the other side is away.
// LogRelay takes a log's lines through a pipe of its own, so that only its own thread waits.
#ifndef LOCKSTEP_NET_LOG_RELAY_H_
#define LOCKSTEP_NET_LOG_RELAY_H_

#include <pthread.h>

#include <memory>

#include "absl/status/statusor.h"
#include "net/unique_fd.h"

namespace lockstep::net {

class LogRelay final {
 public:
  // Whether it is a pipe, a socket, a terminal, or on a network or FUSE file system. A local file
  // needs no relay, and without one it keeps the last lines before a crash. Blocks.
  static bool IsNeededFor(int descriptor);

  // Fails if the process is out of descriptors or threads.
  static absl::StatusOr<std::unique_ptr<LogRelay>> Start(UniqueFd file);
  // The same for standard output or error, so that it follows if the program redirects them.
  static absl::StatusOr<std::unique_ptr<LogRelay>> StartForStandard(int descriptor);

  LogRelay(const LogRelay&) = delete;
  LogRelay& operator=(const LogRelay&) = delete;
  // Waits up to a second for the remaining lines, and then leaves them to the thread.
  ~LogRelay();

  // Never blocks: a write fails with EAGAIN while about 1 MiB waits.
  int descriptor() const { return input_.get(); }

 private:
  LogRelay(UniqueFd input, pthread_t thread);
  static absl::StatusOr<std::unique_ptr<LogRelay>> Start(int target, UniqueFd owned);

  UniqueFd input_;
  pthread_t thread_;
};

}  // namespace lockstep::net

#endif  // LOCKSTEP_NET_LOG_RELAY_H_
