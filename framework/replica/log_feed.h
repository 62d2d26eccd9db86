// Bringing a follower up from the files of the leader's log.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LOG_FEED_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LOG_FEED_H_

#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "framework/log/log.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Positions in the queue to the follower, as PeerTransport::QueueEnd and QueueFront.
struct FeedQueue final {
  std::function<uint64_t()> end;
  std::function<uint64_t()> front;
};

// The memory of a leader no longer has what the follower lacks; its files may (Log::KeepFor). Sends
// that as ordinary appends, a few at a time, until the core goes on from memory. A snapshot is the
// better way if the state is far less. Suspends.
//
// OK: the follower is brought up so far. ABORTED: `is_wanted` says that nobody waits for it.
// Others: it needs a snapshot.
absl::Status FeedFromLog(Fiber& fiber, Replica& replica, const Log& log, NodeId to,
                         const std::function<bool()>& is_wanted, const FeedQueue& queue);
// The same if messages leave at once.
absl::Status FeedFromLog(Fiber& fiber, Replica& replica, const Log& log, NodeId to,
                         const std::function<bool()>& is_wanted);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LOG_FEED_H_
