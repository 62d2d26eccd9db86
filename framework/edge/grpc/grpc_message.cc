#include "framework/edge/grpc/grpc_message.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/edge/grpc/gzip.h"

namespace lockstep::edge {
namespace {

constexpr limits::Tunable<size_t> kKeptMessageBytes{"grpc.message_buffer_bytes",
                                                    kRecycledBufferBytesMax, 0, 256};

// Gives up a buffer that one large message has blown up.
void ClearBuffer(std::string& buffer) {
  if (buffer.capacity() > kKeptMessageBytes()) {
    std::string().swap(buffer);
  } else {
    buffer.clear();
  }
}

}  // namespace

void MessageReader::Append(absl::string_view bytes) {
  // What is before head_ was read; drop it once it outweighs the rest, so that moving is rare.
  if (head_ == buffer_.size()) {
    buffer_.clear();
    head_ = 0;
  } else if (head_ > buffer_.size() / 2) {
    buffer_.erase(0, head_);
    head_ = 0;
  }
  if (const size_t needed = buffer_.size() + bytes.size(); needed > buffer_.capacity()) {
    // Doubling would copy a large message once more. A length prefix alone reserves little.
    buffer_.reserve(std::clamp(buffer_.size() + missing_bytes(), needed, 8 * needed));
  }
  buffer_.append(bytes.data(), bytes.size());
}

GrpcStatus MessageReader::Check() const {
  if (!HasPrefix()) return GrpcStatus();
  const char flag = buffer_[head_];
  if (flag == 1 && !accepts_gzip_) {
    return GrpcStatus(
        GrpcCode::kUnimplemented,
        "grpc: compressed messages are not supported with this grpc-encoding: use gzip");
  }
  if (flag != 0 && flag != 1) {
    return GrpcStatus(GrpcCode::kInternal,
                      absl::StrCat("grpc: received unexpected payload format ",
                                   static_cast<int>(static_cast<unsigned char>(flag))));
  }
  if (MessageBytes() > message_bytes_max_) {
    return GrpcStatus(GrpcCode::kResourceExhausted,
                      absl::StrCat("grpc: received message larger than max (", MessageBytes(),
                                   " vs. ", message_bytes_max_, ")"));
  }
  return GrpcStatus();
}

size_t MessageReader::MessageBytes() const {
  CHECK(HasPrefix());
  return base::ReadBigEndian({buffer_.data() + head_ + 1, kGrpcPrefixBytes - 1});
}

bool MessageReader::HasMessage() const {
  return HasPrefix() && buffered_bytes() - kGrpcPrefixBytes >= MessageBytes();
}

size_t MessageReader::missing_bytes() const {
  if (!HasPrefix() || HasMessage()) return 0;
  return kGrpcPrefixBytes + MessageBytes() - buffered_bytes();
}

absl::string_view MessageReader::Front() const {
  CHECK(HasMessage());
  return absl::string_view(buffer_).substr(head_ + kGrpcPrefixBytes, MessageBytes());
}

void MessageReader::Pop() {
  CHECK(HasMessage());
  head_ += kGrpcPrefixBytes + MessageBytes();
  // No budget counts spare capacity, and a stream may stay open for days.
  if (buffer_.capacity() > kKeptMessageBytes() && buffered_bytes() < buffer_.capacity() / 4) {
    buffer_.substr(head_).swap(buffer_);
    head_ = 0;
  }
}

GrpcStatus MessageReader::Inflate(std::string* message) const {
  const absl::Status inflated = Gunzip(Front(), message_bytes_max_, message);
  if (inflated.ok()) return {};
  if (absl::IsResourceExhausted(inflated)) {
    return {GrpcCode::kResourceExhausted,
            absl::StrCat("grpc: received message after decompression larger than max ",
                         message_bytes_max_)};
  }
  return {GrpcCode::kInternal,
          absl::StrCat("grpc: failed to decompress the received message: ", inflated.message())};
}

void MessageReader::Clear() {
  accepts_gzip_ = false;
  ClearBuffer(buffer_);
  head_ = 0;
}

MessageQueue::Prefix MessageQueue::PrefixOf(size_t message_bytes) {
  CHECK_LE(message_bytes, 0xFFFFFFFFu);
  const auto byte = [&](int shift) { return static_cast<char>(message_bytes >> shift & 0xFF); };
  return {0, byte(24), byte(16), byte(8), byte(0)};
}

void MessageQueue::PushOwned(std::string message) {
  CHECK(empty());
  prefix_ = PrefixOf(message.size());
  prefix_left_ = prefix_.size();
  buffer_ = std::move(message);
  head_ = 0;
}

void MessageQueue::Push(absl::Span<const absl::string_view> pieces) {
  size_t size = 0;
  for (const absl::string_view piece : pieces) size += piece.size();
  PushPrefix(size);
  for (const absl::string_view piece : pieces) buffer_.append(piece.data(), piece.size());
}

void MessageQueue::PushPrefix(size_t message_bytes) {
  const Prefix prefix = PrefixOf(message_bytes);
  PushRaw({prefix.data(), prefix.size()});
}

void MessageQueue::PushRaw(absl::string_view bytes) {
  // A stream that always has something queued must not keep what it has sent.
  if (head_ > buffer_.size() / 2) {
    buffer_.erase(0, head_);
    head_ = 0;
  }
  buffer_.append(bytes.data(), bytes.size());
}

size_t MessageQueue::Take(uint8_t* out, size_t bytes_max) {
  const size_t of_prefix = std::min(bytes_max, prefix_left_);
  std::memcpy(out, prefix_.data() + prefix_.size() - prefix_left_, of_prefix);
  prefix_left_ -= of_prefix;
  const size_t taken = std::min(bytes_max - of_prefix, buffer_.size() - head_);
  if (taken > 0) std::memcpy(out + of_prefix, buffer_.data() + head_, taken);
  head_ += taken;
  if (empty()) Clear();
  return of_prefix + taken;
}

void MessageQueue::Clear() {
  prefix_left_ = 0;
  ClearBuffer(buffer_);
  head_ = 0;
}

}  // namespace lockstep::edge
