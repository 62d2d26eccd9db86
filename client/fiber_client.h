// FiberClient: the sessions behind lockstep::Client. They make every call safe to repeat, and a
// member reports a missing quorum within a time that the call names, so no probes are needed.
#ifndef LOCKSTEP_CLIENT_FIBER_CLIENT_H_
#define LOCKSTEP_CLIENT_FIBER_CLIENT_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/connection.h"
#include "client/discovery.h"
#include "framework/runtime/random.h"

namespace lockstep::client {

// For any number of fibers of one scheduler. The devices outlive it.
class FiberClient final {
 public:
  FiberClient(const edge::TlsDevices& devices, runtime::Random& random, Settings settings,
              Duration timeout)
      : devices_(devices), random_(random), timeout_(timeout), connection_(std::move(settings)) {}

  absl::StatusOr<std::string> Send(Fiber& fiber, bool is_query, std::string_view bytes,
                                   const CallOptions& options,
                                   const std::optional<std::string>& key);

 private:
  // Carries one command at a time, so the cluster stores one result for it.
  struct Session {
    std::string id;
    uint64_t sequence = 0;
  };
  struct Call {
    const char* method;
    std::string_view bytes;
    MonoTime deadline;
    edge::Metadata metadata{};
    bool has_effect = false;
    uint32_t slot = 0;
  };

  absl::StatusOr<std::string> SendInSession(Fiber& fiber, const Call& call);
  absl::StatusOr<std::string> SendNext(Fiber& fiber, Call call, Session& session);
  absl::StatusOr<std::string> SendWithRetries(Fiber& fiber, const Call& call);
  // One attempt. Sets `address` to where it went.
  edge::GrpcResult SendOnce(Fiber& fiber, const Call& call, size_t attempt, bool is_in_doubt,
                            std::string& address);

  const edge::TlsDevices devices_;
  runtime::Random& random_;
  const Duration timeout_;
  Connection connection_;
  std::optional<Discovery> discovery_;  // from the first call on, which runs on the right thread
  std::map<uint32_t, std::vector<Session>> idle_sessions_;  // by slot, which stores them
};

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_FIBER_CLIENT_H_
