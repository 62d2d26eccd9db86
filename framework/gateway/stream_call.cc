#include "framework/gateway/stream_call.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/gateway/answers.h"

namespace lockstep::gateway {
namespace {

using edge::GrpcCode;
using edge::GrpcStatus;

// Beyond so much that nobody has taken the handler waits.
constexpr limits::Tunable<size_t> kQueuedBytesMax{"gateway.stream_queue_bytes", size_t{1024} * 1024,
                                                  1, 1024};
// What leaves together, unless a single message is larger.
constexpr limits::Tunable<size_t> kTakenBytesMax{"gateway.stream_write_bytes", size_t{64} * 1024, 1,
                                                 1024};

}  // namespace

// The call in the hands of its keeper.
class StreamCall::Open final : public edge::GrpcOpenStream {
 public:
  explicit Open(StreamCall& call) : call_(call) {}

  Taken Read(std::string* message) override {
    if (call_.requests_.empty()) {
      return call_.requests_ended_ ? Taken::kEnd : Taken::kNothingYet;
    }
    call_.TakeRequest(message);
    return Taken::kMessage;
  }
  bool HasRoom(size_t bytes) override {
    wants_room_ = call_.IsFull();
    if (wants_room_) return false;
    if (bytes <= kTakenBytesMax() || !call_.room_.server_is_full()) return true;
    call_.TellOfRoomLater();
    return false;
  }
  void Write(absl::Span<const absl::string_view> pieces) override {
    if (call_.status_) return;
    std::string message;
    for (const absl::string_view piece : pieces) message.append(piece.data(), piece.size());
    call_.Append(std::move(message));
  }
  void Finish(GrpcStatus status) override { call_.End(std::move(status)); }
  // Whether the keeper waits to be told of room.
  bool TakeWish() { return std::exchange(wants_room_, false); }

 private:
  StreamCall& call_;
  bool wants_room_ = false;
};

StreamCall::StreamCall(fiber::Scheduler& scheduler, edge::GrpcServer& server,
                       const MessageJson& json, std::string response_type, CallFacts facts)
    : json_(json),
      response_type_(std::move(response_type)),
      facts_(std::move(facts)),
      room_(server, written_),
      charge_(server.budget()),
      scope_(scheduler) {}

StreamCall::~StreamCall() {
  scope_.Cancel();
  keeper_.reset();
}

void StreamCall::Push(std::string request) {
  if (requests_ended_ || status_) return;
  if (heartbeat_rule_ && heartbeat_request_.empty()) heartbeat_request_ = heartbeat_rule_(request);
  Deliver(std::move(request));
}

void StreamCall::AskForHeartbeat() {
  if (!heartbeat_request_.empty() && requests_.empty()) Deliver(heartbeat_request_);
}

void StreamCall::Deliver(std::string request) {
  requests_.push_back(std::move(request));
  pushed_.WakeAll();
  if (open_ != nullptr) keeper_->OnReadable(*open_);
}

bool StreamCall::AwaitRead(Fiber& fiber) {
  // (Until the loop has looked at its sockets and timers, which it does not for a Yield.)
  fiber.SleepFor(Duration(1));
  while (!requests_.empty() && !status_) read_.Wait(fiber);
  return !status_;
}

// As over gRPC, a stream with nothing queued may write, so that others cannot starve it.
bool StreamCall::IsFull() const {
  return queued_bytes_ > kQueuedBytesMax() || (queued_bytes_ > 0 && room_.server_is_full());
}

void StreamCall::TellOfRoomLater() {
  if (scope_.cancelled() || std::exchange(awaits_room_, true)) return;
  scope_.Spawn("gateway.room", [this](Fiber& fiber) {
    room_.AwaitRoom(fiber);
    awaits_room_ = false;
    keeper_->OnRoom();
  });
}

void StreamCall::Refuse(GrpcStatus status) {
  End(std::move(status));
  scope_.Cancel();
}

void StreamCall::Feed(std::function<bool()> push) {
  Feed([push = std::move(push)](Fiber&) { return push(); });
}

void StreamCall::Feed(std::function<bool(Fiber&)> push) {
  scope_.Spawn("gateway.feed", [this, push = std::move(push)](Fiber& fiber) {
    while (AwaitRead(fiber) && push(fiber)) {
    }
    EndRequests();
    if (AwaitRead(fiber)) static_cast<void>(charge_.Resize(0));
  });
}

void StreamCall::TakeRequest(std::string* message) {
  *message = std::move(requests_.front());
  requests_.pop_front();
  record_->Received(message->size());
  if (requests_.empty()) read_.WakeAll();
}

void StreamCall::EndRequests() {
  if (requests_ended_) return;
  requests_ended_ = true;
  pushed_.WakeAll();
  if (open_ != nullptr) keeper_->OnReadable(*open_);
}

void StreamCall::KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) {
  keeper_ = std::move(keeper);
}

void StreamCall::Start(const edge::StreamHandler& handler, std::unique_ptr<CallRecord> record) {
  record_ = std::move(record);
  scope_.Spawn("gateway.stream", [this, &handler](Fiber& fiber) {
    const edge::GrpcRequest request{facts_.method,   {},          facts_.metadata,
                                    facts_.deadline, facts_.peer, room_};
    GrpcStatus status = handler(fiber, request, *this);
    if (!status.ok() || keeper_ == nullptr) return End(std::move(status));
    open_ = std::make_unique<Open>(*this);
    keeper_->OnReadable(*open_);
  });
}

void StreamCall::End(GrpcStatus status) {
  // (It may have been ended before, and for another reason.)
  if (!status_) status_ = std::move(status);
  record_->End(status_->code);
  written_.WakeAll();
  read_.WakeAll();
}

void StreamCall::WaitOnce(Fiber& fiber, MonoTime until) {
  if (written_.Wait(fiber, std::min(until, facts_.deadline)) || until < facts_.deadline) return;
  End({GrpcCode::kDeadlineExceeded, "context deadline exceeded"});
  scope_.Cancel();
}

bool StreamCall::AwaitAcceptance(Fiber& fiber) {
  while (!HasNews() && !room_.was_quiet) WaitOnce(fiber, kNoDeadline);
  return HasNews();
}

bool StreamCall::AwaitNews(Fiber& fiber, MonoTime until) {
  if (std::exchange(leaving_bytes_, 0) > 0) room_.Hold(queued_bytes_);
  while (!HasNews() && fiber.now() < until) WaitOnce(fiber, until);
  return HasNews();
}

std::optional<std::string> StreamCall::Take(Fiber& fiber) {
  AwaitNews(fiber, kNoDeadline);
  std::string lines;
  while (!messages_.empty() && lines.size() < kTakenBytesMax()) lines += TakeLine(fiber);
  if (!lines.empty()) return lines;
  if (std::exchange(is_over_, true) || status_->ok()) return std::nullopt;
  return StreamError(*status_);
}

std::string StreamCall::TakeLine(Fiber& fiber) {
  const std::string message = std::move(messages_.front());
  messages_.pop_front();
  queued_bytes_ -= message.size();
  CHECK(!messages_.empty() || queued_bytes_ == 0) << "an empty queue holds memory";
  leaving_bytes_ += message.size();
  room_.Hold(queued_bytes_ + leaving_bytes_);
  taken_.WakeAll();
  if (open_ != nullptr && !IsFull() && open_->TakeWish()) keeper_->OnRoom();
  absl::StatusOr<std::string> json = json_.ToJson(fiber, response_type_, message);
  if (json.ok() && !format_) return absl::StrCat(R"({"result":)", *json, "}\n");
  if (json.ok()) json = format_(fiber, message, *json);
  if (json.ok()) return *std::move(json);
  // The call is of no use any more.
  scope_.Cancel();
  messages_.clear();
  queued_bytes_ = 0;
  status_ = GrpcStatus::Of(json.status());
  return {};
}

int StreamCall::http_status() const { return is_over_ ? HttpStatusOf(status_->code) : 200; }

bool StreamCall::Read(Fiber& fiber, std::string* message) {
  while (requests_.empty() && !requests_ended_) pushed_.Wait(fiber);
  if (requests_.empty()) return false;
  TakeRequest(message);
  return true;
}

void StreamCall::Write(Fiber& fiber, absl::string_view message) {
  while (IsFull()) taken_.Wait(fiber);
  Append(std::string(message));
}

void StreamCall::Append(std::string message) {
  record_->Sent(message.size());
  queued_bytes_ += message.size();
  messages_.push_back(std::move(message));
  room_.Hold(queued_bytes_ + leaving_bytes_);
  written_.WakeAll();
}

}  // namespace lockstep::gateway
