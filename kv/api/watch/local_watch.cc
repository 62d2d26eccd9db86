#include "kv/api/watch/local_watch.h"

#include <deque>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// That wait for whoever watches; more stay in the store.
constexpr limits::Tunable<size_t> kQueuedBytesMax{"watch.local_queue_bytes", size_t{1024} * 1024, 1,
                                                  256};

}  // namespace

// What a client's call is to other watches.
class LocalWatch::Stream final : public edge::GrpcOpenStream {
 public:
  explicit Stream(std::string request) : request_(std::move(request)) {}

  Taken Read(std::string* message) override {
    if (!request_.has_value()) return Taken::kNothingYet;
    *message = *std::exchange(request_, std::nullopt);
    return Taken::kMessage;
  }
  bool HasRoom(size_t) override {
    wants_room_ = queued_bytes_ > kQueuedBytesMax();
    return !wants_room_;
  }
  void Write(absl::Span<const absl::string_view> pieces) override {
    std::string message;
    for (const absl::string_view piece : pieces) message.append(piece.data(), piece.size());
    queued_bytes_ += message.size();
    responses_.push_back(std::move(message));
    written_.WakeAll();
  }
  // (Only calls of clients are ended by the hub.)
  void Finish(edge::GrpcStatus) override {}

  std::optional<std::string> Take(Fiber& fiber, MonoTime deadline) {
    while (responses_.empty()) {
      if (!written_.Wait(fiber, deadline)) return std::nullopt;
    }
    std::string response = std::move(responses_.front());
    responses_.pop_front();
    queued_bytes_ -= response.size();
    return response;
  }
  // Whether the hub waits to be told of room, and there is some.
  bool TakeRoom() { return queued_bytes_ == 0 && std::exchange(wants_room_, false); }

 private:
  std::optional<std::string> request_;
  std::deque<std::string> responses_;
  size_t queued_bytes_ = 0;
  bool wants_room_ = false;
  fiber::WaitQueue written_;
};

LocalWatch::LocalWatch(WatchHub& hub, const etcdserverpb::WatchCreateRequest& create,
                       WatchAdmission admission) {
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = create;
  stream_ = std::make_unique<Stream>(request.SerializeAsString());
  WatchStreamOptions options;
  options.admission = std::move(admission);
  keeper_ = hub.Open(std::move(options));
  keeper_->OnReadable(*stream_);
}

LocalWatch::~LocalWatch() = default;

std::optional<etcdserverpb::WatchResponse> LocalWatch::Next(Fiber& fiber, MonoTime deadline) {
  const std::optional<std::string> bytes = stream_->Take(fiber, deadline);
  if (!bytes.has_value()) return std::nullopt;
  if (stream_->TakeRoom()) keeper_->OnRoom();
  etcdserverpb::WatchResponse response;
  CHECK(response.ParseFromString(*bytes));
  return response;
}

}  // namespace lockstep::kv
