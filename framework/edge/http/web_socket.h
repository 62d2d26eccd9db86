// WebSockets [RFC 6455] as a server sees them: bytes in, messages out. Pure.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/edge/http/http_types.h"

namespace lockstep::edge {

// The numbers are the protocol's.
enum class WebSocketKind : uint8_t { kText = 1, kBinary = 2, kClose = 8, kPing = 9, kPong = 10 };

struct WebSocketMessage final {
  WebSocketKind kind = WebSocketKind::kText;
  std::string payload;
};

// Why a connection ends. [RFC 6455 7.4.1]
enum class WebSocketEnd : uint16_t {
  kNormal = 1000,
  kGoingAway = 1001,
  kMalformed = 1002,
  kTooBig = 1009,
  kTryAgainLater = 1013
};

// Puts frames together to messages. Control frames, which may come within one, are messages of
// their own.
//
// Invariant: holds no more than one frame and what of its message came before, each within the
// limit.
class WebSocketReader final {
 public:
  explicit WebSocketReader(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  void Feed(std::string_view bytes) { unread_.append(bytes); }
  // Nothing: not yet, or never again, if there is a fault.
  std::optional<WebSocketMessage> Next();
  // What the client is told before it is left: it does not keep to the protocol, or to the limit.
  const std::optional<WebSocketEnd>& fault() const { return fault_; }
  // Of messages that are not complete.
  size_t held_bytes() const { return unread_.size() + (begun_ ? begun_->payload.size() : 0); }

 private:
  struct Frame;
  std::optional<Frame> TakeFrame();
  std::optional<WebSocketMessage> Fail(WebSocketEnd fault);

  const size_t message_bytes_max_;
  std::string unread_;
  std::optional<WebSocketMessage> begun_;
  std::optional<WebSocketEnd> fault_;
};

std::string EncodeWebSocketMessage(WebSocketKind kind, std::string_view payload);
std::string EncodeWebSocketEnd(WebSocketEnd end);

// Whether a request wants to go on as a WebSocket, and the answer that agrees to it.
bool WantsWebSocket(const HttpRequest& request);
HttpResponse AcceptWebSocket(const HttpRequest& request);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_H_
