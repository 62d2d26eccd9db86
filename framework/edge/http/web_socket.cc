#include "framework/edge/http/web_socket.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::edge {
namespace {

// [RFC 6455 1.3]
constexpr char kAcceptSalt[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
constexpr uint8_t kLast = 0x80;
constexpr uint8_t kReserved = 0x70;
constexpr uint8_t kMasked = 0x80;
constexpr uint8_t kContinuation = 0;
constexpr size_t kControlBytesMax = 125;
constexpr size_t kMaskBytes = 4;

bool Names(const HttpRequest& request, std::string_view header, absl::string_view word) {
  const std::string value(request.headers.Find(header).value_or(""));
  return absl::StrContains(absl::AsciiStrToLower(value), word);
}

}  // namespace

struct WebSocketReader::Frame final {
  bool is_last = false;
  uint8_t opcode = 0;
  std::string payload;
};

std::optional<WebSocketMessage> WebSocketReader::Fail(WebSocketEnd fault) {
  fault_ = fault;
  unread_.clear();
  return std::nullopt;
}

std::optional<WebSocketReader::Frame> WebSocketReader::TakeFrame() {
  const auto byte = [this](size_t at) { return static_cast<uint8_t>(unread_[at]); };
  if (fault_ || unread_.size() < 2) return std::nullopt;
  Frame frame{(byte(0) & kLast) != 0, static_cast<uint8_t>(byte(0) & 0x0F), {}};
  uint64_t size = byte(1) & ~kMasked;
  // 126 and 127: the length follows, in 2 or 8 bytes.
  const size_t length_bytes = size == 126 ? 2 : size == 127 ? 8 : 0;
  const size_t head_bytes = 2 + length_bytes + kMaskBytes;
  // [RFC 6455 5.1] Clients mask, and nobody has agreed on extensions.
  const bool is_control = frame.opcode >= static_cast<uint8_t>(WebSocketKind::kClose);
  if ((byte(0) & kReserved) != 0 || (byte(1) & kMasked) == 0 ||
      (is_control && (!frame.is_last || size > kControlBytesMax))) {
    Fail(WebSocketEnd::kMalformed);
    return std::nullopt;
  }
  if (unread_.size() < head_bytes) return std::nullopt;
  if (length_bytes > 0)
    size = base::ReadBigEndian(std::string_view(unread_).substr(2, length_bytes));
  if (size > message_bytes_max_) {
    Fail(WebSocketEnd::kTooBig);
    return std::nullopt;
  }
  if (unread_.size() < head_bytes + size) return std::nullopt;
  const std::string mask = unread_.substr(head_bytes - kMaskBytes, kMaskBytes);
  frame.payload = unread_.substr(head_bytes, size);
  unread_.erase(0, head_bytes + size);
  if (size > unread_.size()) unread_.shrink_to_fit();
  for (size_t i = 0; i < frame.payload.size(); ++i)
    frame.payload[i] = static_cast<char>(frame.payload[i] ^ mask[i % kMaskBytes]);
  return frame;
}

std::optional<WebSocketMessage> WebSocketReader::Next() {
  while (std::optional<Frame> frame = TakeFrame()) {
    const auto kind = static_cast<WebSocketKind>(frame->opcode);
    switch (frame->opcode) {
      case static_cast<uint8_t>(WebSocketKind::kClose):
      case static_cast<uint8_t>(WebSocketKind::kPing):
      case static_cast<uint8_t>(WebSocketKind::kPong):
        return WebSocketMessage{kind, std::move(frame->payload)};
      case static_cast<uint8_t>(WebSocketKind::kText):
      case static_cast<uint8_t>(WebSocketKind::kBinary):
        if (begun_) return Fail(WebSocketEnd::kMalformed);
        begun_ = WebSocketMessage{kind, {}};
        break;
      case kContinuation:
        if (!begun_) return Fail(WebSocketEnd::kMalformed);
        break;
      default:
        return Fail(WebSocketEnd::kMalformed);
    }
    if (begun_->payload.size() + frame->payload.size() > message_bytes_max_)
      return Fail(WebSocketEnd::kTooBig);
    begun_->payload += frame->payload;
    if (frame->is_last) return std::exchange(begun_, std::nullopt);
  }
  return std::nullopt;
}

std::string EncodeWebSocketMessage(WebSocketKind kind, std::string_view payload) {
  std::string frame(1, static_cast<char>(kLast | static_cast<uint8_t>(kind)));
  const auto append = [&](int bytes) {
    for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8)
      frame.push_back(static_cast<char>(payload.size() >> shift));
  };
  if (payload.size() <= kControlBytesMax) {
    append(1);
  } else if (payload.size() <= 0xFFFF) {
    frame.push_back(126);
    append(2);
  } else {
    frame.push_back(127);
    append(8);
  }
  return frame.append(payload);
}

std::string EncodeWebSocketEnd(WebSocketEnd end) {
  const auto code = static_cast<uint16_t>(end);
  return EncodeWebSocketMessage(WebSocketKind::kClose, std::string{static_cast<char>(code >> 8),
                                                                   static_cast<char>(code & 0xFF)});
}

bool WantsWebSocket(const HttpRequest& request) {
  return request.method == "GET" && Names(request, "Connection", "upgrade") &&
         Names(request, "Upgrade", "websocket") && request.headers.Find("Sec-WebSocket-Key");
}

HttpResponse AcceptWebSocket(const HttpRequest& request) {
  HttpResponse response;
  response.status = 101;
  response.headers.Add("Connection", "Upgrade");
  response.headers.Add("Upgrade", "websocket");
  const std::string key(request.headers.Find("Sec-WebSocket-Key").value_or(""));
  response.headers.Add("Sec-WebSocket-Accept", absl::Base64Escape(Sha1(key + kAcceptSalt)));
  return response;
}

}  // namespace lockstep::edge
