// WatchPair: the same watch at two servers, which have to tell the same.
#ifndef LOCKSTEP_TESTS_E2E_WATCH_PAIR_H_
#define LOCKSTEP_TESTS_E2E_WATCH_PAIR_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "framework/edge/grpc/grpc_client.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::e2e {

class WatchPair final {
 public:
  // Suspends until both have begun to watch. An error: a server cannot be reached.
  static absl::StatusOr<std::unique_ptr<WatchPair>> Open(
      Fiber& fiber, edge::GrpcChannel& etcd, edge::GrpcChannel& lockstep,
      const etcdserverpb::WatchCreateRequest& request);

  // Waits until both have told as much, for some seconds at most, and compares what is new. Returns
  // the first difference, or nothing. Suspends.
  std::string Compare(Fiber& fiber);
  size_t events() const { return events_; }  // which were equal

 private:
  // Something that a server has told: an event, or that the watch exists or has ended.
  struct Notice final {
    std::string text;
    std::string previous;  // the event's prev_kv
  };
  struct Side final {
    std::unique_ptr<edge::GrpcClientStream> stream;
    std::vector<Notice> notices;
  };

  explicit WatchPair(fiber::Scheduler& scheduler) : readers_(scheduler) {}
  static absl::Status Begin(Fiber& fiber, edge::GrpcChannel& server, const std::string& request,
                            Side& side);
  static void Note(const std::string& message, Side& side);

  Side etcd_;
  Side lockstep_;
  size_t events_ = 0;
  fiber::Scope readers_;  // ends before the streams
};

}  // namespace lockstep::e2e

#endif  // LOCKSTEP_TESTS_E2E_WATCH_PAIR_H_
