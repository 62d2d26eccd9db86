#include "docs-memory/share/channel.h"

#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::share {
namespace {

constexpr size_t kLengthBytes = 4;
constexpr size_t kNumberBytes = 8;
constexpr size_t kFrameHeaderBytes = kLengthBytes + kNumberBytes;
constexpr limits::Tunable<size_t> kChunkBytes{"share.read_bytes", size_t{64} << 10, 1, 512};
constexpr limits::Tunable<size_t> kBufferedBytesMax{"share.buffered_bytes", size_t{4} << 20, 1,
                                                    1024};

}  // namespace

void AppendFrame(uint64_t number, std::string_view payload, std::string& out) {
  CHECK_LE(payload.size(), kPayloadBytesMax);
  base::AppendBigEndian(payload.size(), kLengthBytes, out);
  base::AppendBigEndian(number, kNumberBytes, out);
  out += payload;
}

absl::StatusOr<std::optional<Frame>> TakeFrame(std::string_view& bytes, size_t payload_bytes_max) {
  if (bytes.size() < kFrameHeaderBytes) return std::nullopt;
  const uint64_t length = base::ReadBigEndian(bytes.substr(0, kLengthBytes));
  if (length > payload_bytes_max)
    return absl::InvalidArgumentError("a frame on the store's socket is too large");
  if (bytes.size() - kFrameHeaderBytes < length) return std::nullopt;
  Frame frame{base::ReadBigEndian(bytes.substr(kLengthBytes, kNumberBytes)),
              std::string(bytes.substr(kFrameHeaderBytes, length))};
  bytes.remove_prefix(kFrameHeaderBytes + length);
  return frame;
}

Channel::Channel(fiber::Scheduler& scheduler, std::unique_ptr<runtime::Stream> stream)
    : stream_(std::move(stream)), chunk_(kChunkBytes(), '\0'), sender_(scheduler) {
  sender_.Spawn("share.send", [this](Fiber& fiber) { RunSender(fiber); });
}

Channel::~Channel() {
  sender_.Cancel();
  stream_->Abort();
}

void Channel::Send(uint64_t number, std::string_view payload) {
  AppendFrame(number, payload, outbox_);
  outbox_changed_.WakeAll();
}

void Channel::AwaitRoom(Fiber& fiber) {
  while (outbox_.size() > kBufferedBytesMax()) outbox_changed_.Wait(fiber);
}

void Channel::RunSender(Fiber& fiber) {
  for (;;) {
    while (outbox_.empty()) outbox_changed_.Wait(fiber);
    const std::string bytes = std::exchange(outbox_, {});
    outbox_changed_.WakeAll();
    if (!stream_->Write(fiber, bytes).ok()) stream_->Abort();
  }
}

absl::StatusOr<Frame> Channel::Receive(Fiber& fiber, size_t payload_bytes_max, MonoTime deadline) {
  stream_->SetReadDeadline(deadline);
  for (;;) {
    std::string_view rest = std::string_view(inbox_).substr(taken_);
    ASSIGN_OR_RETURN(std::optional<Frame> frame, TakeFrame(rest, payload_bytes_max));
    taken_ = inbox_.size() - rest.size();
    if (frame) return *std::move(frame);
    inbox_.erase(0, std::exchange(taken_, 0));
    if (inbox_.empty() && inbox_.capacity() > kBufferedBytesMax()) inbox_.shrink_to_fit();
    ASSIGN_OR_RETURN(const size_t count, stream_->Read(fiber, absl::MakeSpan(chunk_)));
    if (count == 0) return absl::UnavailableError("the store's socket was closed");
    inbox_.append(chunk_, 0, count);
    bytes_received_ += count;
  }
}

}  // namespace lockstep::docs::share
