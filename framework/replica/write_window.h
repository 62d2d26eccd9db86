// WriteWindow: how much each client may have on its way through a group's log.
//
// The log is first come, first served, so a flood in it delays everybody. The window holds a
// client's excess back before it is proposed. Like delay-based congestion control, it grows while
// writes take little longer than on an idle log, and shrinks otherwise.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_WRITE_WINDOW_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_WRITE_WINDOW_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/fiber/client_limit.h"
#include "framework/replica/proposals.h"
#include "framework/replica/window_observer.h"

namespace lockstep::replica {

// A Replica has one, and so has NodeCalls for each group that it writes to.
class WriteWindow final {
 public:
  // `observer` outlives it, or is null.
  explicit WriteWindow(const ProposalLimits& limits, WindowObserver* observer = nullptr);

  // Suspends until the fiber's client has room for a command of `bytes`, and then calls `propose`.
  // RESOURCE_EXHAUSTED without that call: the client's own queue is too long.
  absl::StatusOr<std::string> Run(Fiber& fiber, size_t bytes, MonoTime deadline,
                                  absl::FunctionRef<absl::StatusOr<std::string>()> propose);
  // The new leader may be farther away.
  void OnLeaderChanged() { idle_latency_ = round_trip_ = std::nullopt; }
  size_t waiting_count() const { return waiting_count_; }
  bool is_unused() const { return clients_.used() == 0; }

 private:
  bool AwaitRoom(Fiber& fiber, fiber::ClientLimit::Claim& claim, MonoTime deadline);
  bool IsQueueFull(const fiber::ClientLimit::Claim& claim) const;
  void Adapt(size_t cost, Duration latency, bool was_idle, bool has_backlog);

  const ProposalLimits limits_;
  WindowObserver* const observer_;
  const size_t window_max_;
  fiber::ClientLimit clients_;
  std::optional<Duration> idle_latency_;
  std::optional<Duration> round_trip_;   // the shortest latency, which no load raises
  std::optional<MonoTime> answered_at_;  // of the last write that succeeded
  size_t waiting_count_ = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_WRITE_WINDOW_H_
