// Channel: numbered frames over a stream.
#ifndef LOCKSTEP_DOCS_MEMORY_SHARE_CHANNEL_H_
#define LOCKSTEP_DOCS_MEMORY_SHARE_CHANNEL_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"

namespace lockstep::docs::share {

// More than the largest batch that a store takes.
inline constexpr size_t kPayloadBytesMax = size_t{512} << 20;

struct Frame final {
  uint64_t number = 0;  // a reply has that of its request
  std::string payload;
};

// REQUIRES: at most kPayloadBytesMax.
void AppendFrame(uint64_t number, std::string_view payload, std::string& out);
// Takes a frame off the front; nothing if it is incomplete. INVALID_ARGUMENT: its header announces
// more than `payload_bytes_max`.
absl::StatusOr<std::optional<Frame>> TakeFrame(std::string_view& bytes, size_t payload_bytes_max);

// Any fiber may send, and one receives. Destroying it drops what has not been sent.
class Channel final {
 public:
  Channel(fiber::Scheduler& scheduler, std::unique_ptr<runtime::Stream> stream);
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel();

  // Queues a frame, without suspending. If it cannot be sent, Receive fails.
  void Send(uint64_t number, std::string_view payload);
  // Suspends while much is queued: back-pressure on a peer that asks and does not read.
  void AwaitRoom(Fiber& fiber);
  // Suspends. After a failure the channel is useless.
  absl::StatusOr<Frame> Receive(Fiber& fiber, size_t payload_bytes_max = kPayloadBytesMax,
                                MonoTime deadline = kNoDeadline);
  uint64_t bytes_received() const { return bytes_received_; }

 private:
  void RunSender(Fiber& fiber);

  const std::unique_ptr<runtime::Stream> stream_;
  std::string chunk_;  // buffer for one read
  std::string inbox_;
  size_t taken_ = 0;  // bytes at the front of inbox_ that were returned as frames
  uint64_t bytes_received_ = 0;
  std::string outbox_;
  fiber::WaitQueue outbox_changed_;
  fiber::Scope sender_;
};

}  // namespace lockstep::docs::share

#endif  // LOCKSTEP_DOCS_MEMORY_SHARE_CHANNEL_H_
