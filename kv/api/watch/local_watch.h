// LocalWatch: a watch for services of this node themselves, such as locks that wait for a key to
// go.
#ifndef LOCKSTEP_KV_API_WATCH_LOCAL_WATCH_H_
#define LOCKSTEP_KV_API_WATCH_LOCAL_WATCH_H_

#include <memory>
#include <optional>

#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/fiber/scheduler.h"
#include "kv/api/watch/watch_hub.h"

namespace etcdserverpb {
class WatchCreateRequest;
class WatchResponse;
}  // namespace etcdserverpb

namespace lockstep::kv {

// One watch, with all that a client's has, but for fragments. It begins with its construction, and
// ends with it. Borrows the hub.
class LocalWatch final {
 public:
  // `admission`: on whose behalf it is; null: on the node's own.
  LocalWatch(WatchHub& hub, const etcdserverpb::WatchCreateRequest& create,
             WatchAdmission admission = nullptr);
  LocalWatch(const LocalWatch&) = delete;
  LocalWatch& operator=(const LocalWatch&) = delete;
  ~LocalWatch();

  // Suspends until there is a response: that it was created, events, or that it was cancelled,
  // after which nothing comes. Nothing: the deadline has passed.
  std::optional<etcdserverpb::WatchResponse> Next(Fiber& fiber, MonoTime deadline);

 private:
  class Stream;

  std::unique_ptr<Stream> stream_;
  std::unique_ptr<edge::GrpcStreamKeeper> keeper_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_WATCH_LOCAL_WATCH_H_
