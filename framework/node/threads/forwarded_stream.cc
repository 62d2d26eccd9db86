#include "framework/node/threads/forwarded_stream.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/base/tunable.h"
#include "framework/node/threads/forwarded_call.h"

namespace lockstep::replica {
namespace {

// Requests cross in batches of about this size. Only the last one of a batch can be large, and the
// connection's budget counts that one until the next pull.
constexpr limits::Tunable<size_t> kPullBytes{"relay.pull_bytes", 8192, 1, 256};
// The handler may write so much before the client thread confirms that it has room.
constexpr limits::Tunable<size_t> kRelayWindowBytes{"relay.window_bytes", 16'384, 1, 512};
// A keeper needs a permit for a larger message, or thousands of streams could each send one at
// once.
constexpr limits::Tunable<size_t> kPermitFreeBytes{"relay.permit_free_bytes", 65'536, 0, 256};
constexpr Duration kUnusedPermitTimeout = Seconds(1);

size_t RelayedBytes(const std::string& message) { return sizeof(std::string) + message.size(); }

class StreamOrigin final : public CallOrigin, public edge::GrpcStreamKeeper {
 public:
  StreamOrigin(Relay& relay, const edge::GrpcRequest& request);

  void OnReadable(edge::GrpcOpenStream& stream) override;
  void OnRoom() override;
  void OnDrain() override;

  void OnReserve(size_t bytes) override;
  void OnPermitWanted(size_t bytes);
  void OnHandlerReturned() { handler_returned_.Set(); }
  void OnPull() {
    is_pulled_ = true;
    OnReadable(*stream_);
  }
  void OnWrite(const std::string& message, bool uses_permit) {
    stream_->Write({absl::string_view(message)});
    if (uses_permit) {
      ++permits_used_;
      permit_used_.WakeAll();
    }
    unconfirmed_bytes_ += RelayedBytes(message);
    OnRoom();
  }
  void OnFinish(edge::GrpcStatus status) {
    NoteOtherRetired();
    reservations_.Cancel();
    stream_->Finish(std::move(status));
  }

 private:
  edge::GrpcOpenStream* stream_ = nullptr;
  bool is_pulled_ = true;
  size_t unconfirmed_bytes_ = 0;
  fiber::Event handler_returned_;
  size_t permit_bytes_ = 0;  // of a permit that waits for room
  uint64_t permits_used_ = 0;
  fiber::WaitQueue permit_used_;
  fiber::Scope reservations_;
};

// Sends nothing after OnFinish.
class StreamTarget final : public CallTarget,
                           public edge::GrpcServerStream,
                           public edge::GrpcOpenStream,
                           public edge::StreamPlaces::Call {
 public:
  StreamTarget(Relay& relay, uint64_t id, CopiedRequest copy)
      : CallTarget(relay, id, std::move(copy)), handler_(scheduler()) {
    server().budget().streams.EnterForwarded(*this, scheduler().now());
  }
  ~StreamTarget() override {
    is_finished_ = true;
    handler_.Cancel();
    server().budget().streams.Leave(*this);
    keeper_.reset();
  }

  void OnMessages(std::vector<std::string> messages, bool is_end) {
    inbox_ = std::move(messages);
    next_ = 0;
    has_end_ = is_end;
    is_pulling_ = false;
    changed_.WakeAll();
    if (is_kept_) keeper_->OnReadable(*this);
  }
  void OnConfirmed(size_t bytes) {
    unconfirmed_bytes_ -= bytes;
    changed_.WakeAll();
    if (is_kept_ && std::exchange(wants_room_, false)) keeper_->OnRoom();
  }
  void OnPermit() {
    permit_ = Permit::kGranted;
    if (is_kept_) keeper_->OnRoom();
  }
  void OnDrain() {
    is_draining_ = true;
    if (is_kept_) keeper_->OnDrain();
  }

  bool Read(Fiber& fiber, std::string* message) override {
    for (;; changed_.Wait(fiber)) {
      const Taken taken = Read(message);
      if (taken != Taken::kNothingYet) return taken == Taken::kMessage;
    }
  }
  void Write(Fiber& fiber, absl::string_view message) override {
    while (IsFull()) changed_.Wait(fiber);
    Write(absl::MakeConstSpan(&message, 1));
  }
  size_t queued_bytes() const override { return unconfirmed_bytes_; }
  void KeepOpen(std::unique_ptr<edge::GrpcStreamKeeper> keeper) override {
    keeper_ = std::move(keeper);
  }

  Taken Read(std::string* message) override {
    if (is_finished_) return Taken::kNothingYet;
    if (next_ < inbox_.size()) {
      *message = std::string(std::move(inbox_[next_++]));
      return Taken::kMessage;
    }
    if (has_end_) return Taken::kEnd;
    if (!std::exchange(is_pulling_, true)) Tell(&StreamOrigin::OnPull);
    return Taken::kNothingYet;
  }
  bool HasRoom(size_t bytes) override {
    if (is_finished_ || IsFull()) {
      wants_room_ = true;
      return false;
    }
    if (bytes <= kPermitFreeBytes() || permit_ == Permit::kGranted) return true;
    if (std::exchange(permit_, Permit::kWanted) == Permit::kNone)
      Tell(&StreamOrigin::OnPermitWanted, bytes);
    return false;
  }
  void Write(absl::Span<const absl::string_view> pieces) override {
    if (is_finished_) return;
    std::string message = absl::StrJoin(pieces, "");
    const bool uses_permit = permit_ == Permit::kGranted && message.size() > kPermitFreeBytes();
    if (uses_permit) permit_ = Permit::kNone;
    unconfirmed_bytes_ += RelayedBytes(message);
    Tell(&StreamOrigin::OnWrite, std::move(message), uses_permit);
  }
  void Finish(edge::GrpcStatus status) override {
    if (std::exchange(is_finished_, true)) return;
    is_kept_ = false;
    Tell(&StreamOrigin::OnFinish, std::move(status));
    Retire();
  }

 private:
  enum class Permit { kNone, kWanted, kGranted };

  bool IsFull() const { return unconfirmed_bytes_ > kRelayWindowBytes(); }
  void OnTurn() override {
    handler_.Spawn("grpc.call", [this](Fiber& fiber) { Run(fiber); });
  }
  void OnTooLate() override { Finish(Busy()); }

  void Run(Fiber& fiber) {
    edge::GrpcStatus status = method().streaming(fiber, request(), *this);
    if (!status.ok() || keeper_ == nullptr) return Finish(std::move(status));
    Tell(&StreamOrigin::OnHandlerReturned);
    server().budget().streams.ReturnFiber(*this);
    is_kept_ = true;
    keeper_->OnReadable(*this);
    if (is_draining_) OnDrain();
  }

  std::vector<std::string> inbox_;
  size_t next_ = 0;
  bool has_end_ = false;
  bool is_pulling_ = true;
  size_t unconfirmed_bytes_ = 0;
  bool wants_room_ = false;
  Permit permit_ = Permit::kNone;
  bool is_kept_ = false;
  bool is_draining_ = false;
  bool is_finished_ = false;
  std::unique_ptr<edge::GrpcStreamKeeper> keeper_;
  fiber::WaitQueue changed_;
  fiber::Scope handler_;
};

StreamOrigin::StreamOrigin(Relay& relay, const edge::GrpcRequest& request)
    : CallOrigin(relay), reservations_(scheduler()) {
  Start<StreamTarget>(CopiedRequest(request));
}

void StreamOrigin::OnReadable(edge::GrpcOpenStream& stream) {
  using Taken = edge::GrpcOpenStream::Taken;
  stream_ = &stream;
  if (!is_pulled_) return;
  std::vector<std::string> messages;
  Taken taken = Taken::kNothingYet;
  for (size_t bytes = 0; bytes < kPullBytes(); bytes += RelayedBytes(messages.back())) {
    std::string message;
    taken = stream.Read(&message);
    if (taken != Taken::kMessage) break;
    messages.push_back(std::move(message));
  }
  if (messages.empty() && taken != Taken::kEnd) return;
  is_pulled_ = false;
  Tell(&StreamTarget::OnMessages, std::move(messages), taken == Taken::kEnd);
}

void StreamOrigin::OnRoom() {
  if (permit_bytes_ > 0) OnPermitWanted(permit_bytes_);
  if (unconfirmed_bytes_ > kRelayWindowBytes() / 2 && stream_->HasRoom(0))
    Tell(&StreamTarget::OnConfirmed, std::exchange(unconfirmed_bytes_, 0));
}

void StreamOrigin::OnDrain() { Tell(&StreamTarget::OnDrain); }

void StreamOrigin::OnReserve(size_t bytes) {
  reservations_.Spawn("relay.room", [this, bytes](Fiber& fiber) {
    const auto room = stream_->NewRoom();
    Tell(&CallTarget::OnReserved, room->Reserve(fiber, bytes));
    handler_returned_.Wait(fiber);
    // The room of a large response also pays for its last messages, until the call is closed.
    if (bytes > limits::kResponseRoomBytes) fiber::WaitQueue().Wait(fiber);
  });
}

// Only a granted permit takes a fiber, so the budget bounds their number.
void StreamOrigin::OnPermitWanted(size_t bytes) {
  permit_bytes_ = bytes;
  if (reservations_.cancelled() || !stream_->HasRoom(bytes)) return;
  permit_bytes_ = 0;
  const uint64_t permit = permits_used_;
  Tell(&StreamTarget::OnPermit);
  reservations_.Spawn("relay.permit",
                      [this, permit, held = stream_->HoldRoom(bytes)](Fiber& fiber) {
                        if (permits_used_ == permit)
                          permit_used_.Wait(fiber, fiber.now() + kUnusedPermitTimeout);
                      });
}

}  // namespace

std::unique_ptr<edge::GrpcStreamKeeper> ForwardStream(Relay& relay,
                                                      const edge::GrpcRequest& request) {
  return std::make_unique<StreamOrigin>(relay, request);
}

}  // namespace lockstep::replica
