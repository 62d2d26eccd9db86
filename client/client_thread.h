// ClientThread: a FiberClient on real sockets and a thread of its own, for callers that block.
#ifndef LOCKSTEP_CLIENT_CLIENT_THREAD_H_
#define LOCKSTEP_CLIENT_CLIENT_THREAD_H_

#include <string>
#include <string_view>
#include <thread>

#include "client/fiber_client.h"

namespace lockstep::client {

class ClientThread final {
 public:
  explicit ClientThread(Settings settings);
  ClientThread(const ClientThread&) = delete;
  ClientThread& operator=(const ClientThread&) = delete;
  // REQUIRES: no call is under way.
  ~ClientThread();

  // Thread-safe. Blocks.
  absl::StatusOr<std::string> Send(bool is_query, std::string_view bytes,
                                   const CallOptions& options);

 private:
  struct Parts;

  std::unique_ptr<Parts> parts_;
  std::thread thread_;
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_CLIENT_THREAD_H_
