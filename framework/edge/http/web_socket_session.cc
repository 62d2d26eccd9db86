#include "framework/edge/http/web_socket_session.h"

#include "absl/cleanup/cleanup.h"
#include "framework/base/tunable.h"

namespace lockstep::edge {
namespace {

constexpr limits::Tunable<size_t> kReceiveBytes{"http.web_socket_read_bytes", size_t{4} * 1024, 1,
                                                256};
// A silent client is pinged so often that proxies keep the connection, and dropped after 120 s.
constexpr Duration kPingInterval = Seconds(30);
constexpr int kUnansweredPingsMax = 3;
// As GrpcServer.
constexpr Duration kStallMaxIfShort = Seconds(2);
// As HttpServer.
constexpr Duration kSendTimeout = Seconds(30);

}  // namespace

std::optional<std::string> WebSocketSession::Read(Fiber& fiber) {
  for (;;) {
    while (std::optional<WebSocketMessage> message = reader_.Next()) {
      if (message->kind == WebSocketKind::kPing) {
        if (!Send(fiber, EncodeWebSocketMessage(WebSocketKind::kPong, message->payload))) return {};
      } else if (message->kind == WebSocketKind::kClose) {
        Close(fiber, WebSocketEnd::kNormal);
        return {};
      } else if (message->kind != WebSocketKind::kPong) {
        return std::move(message->payload);
      }
    }
    if (reader_.fault()) {
      Close(fiber, *reader_.fault());
      return {};
    }
    if (!Receive(fiber)) return {};
  }
}

bool WebSocketSession::Receive(Fiber& fiber) {
  int pings = 0;
  MonoTime silent_until = fiber.now() + kPingInterval;
  for (bool has_room = !charge_ || charge_->Resize(reader_.held_bytes()); has_room;) {
    const bool is_charged = charge_ && charge_->bytes() > 0;
    char bytes[kReceiveBytes.usual()];
    stream_.SetReadDeadline(is_charged ? fiber.now() + kStallMaxIfShort : silent_until);
    const auto count = stream_.Read(fiber, absl::MakeSpan(bytes, kReceiveBytes()));
    if (count.ok() && *count > 0) {
      reader_.Feed({bytes, *count});
      return true;
    }
    if (!absl::IsDeadlineExceeded(count.status())) return false;
    has_room = !is_charged || !charge_->is_server_short();
    if (fiber.now() < silent_until) continue;
    if (pings++ == kUnansweredPingsMax) return false;
    if (!Send(fiber, EncodeWebSocketMessage(WebSocketKind::kPing, ""))) return false;
    silent_until = fiber.now() + kPingInterval;
  }
  Close(fiber, WebSocketEnd::kTryAgainLater);
  return false;
}

bool WebSocketSession::Write(Fiber& fiber, std::string_view text) {
  return Send(fiber, EncodeWebSocketMessage(WebSocketKind::kText, text));
}

void WebSocketSession::Close(Fiber& fiber, WebSocketEnd end) {
  Send(fiber, EncodeWebSocketEnd(end));
}

bool WebSocketSession::Send(Fiber& fiber, const std::string& frame) {
  writing_.Acquire(fiber);
  const absl::Cleanup done = [this] { writing_.Release(); };
  stream_.SetWriteDeadline(fiber.now() + kSendTimeout);
  return stream_.Write(fiber, frame).ok();
}

}  // namespace lockstep::edge
