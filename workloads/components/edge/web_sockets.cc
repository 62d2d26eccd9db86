// Generated WebSocket frames, sent to a session that echoes its messages.
#include <array>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "framework/edge/http/web_socket_session.h"
#include "workloads/components/http_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class WebSocketTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = WebSocketTrial;
    port_.handler.answer = std::bind_front(&Self::Upgrade, this);
    Steps(50, {&Self::Talk, &Self::Talk, &Self::Talk, &Self::FallSilent, &Self::HoldMemory,
               &Self::AskWrongly});
  }

 private:
  enum FirstByte {
    kMore = 0,
    kText = 1,
    kBinary = 2,
    kLast = 0x80,
    kClose = 0x88,
    kPing = 0x89,
    kPong = 0x8A
  };
  // The key and its answer are the example of RFC 6455.
  static constexpr std::array kHandshake = {"Connection: keep-alive, Upgrade\r\n",
                                            "Upgrade: WebSocket\r\n",
                                            "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"};

  edge::HttpResponse Upgrade(Fiber&, const edge::HttpRequest& request) {
    if (!edge::WantsWebSocket(request)) return {404, {}, ""};
    edge::HttpResponse response = edge::AcceptWebSocket(request);
    response.take_over = [this](Fiber& fiber, runtime::Stream& stream) {
      auto session = is_budgeted_ ? edge::WebSocketSession(stream, limit_, budget_)
                                  : edge::WebSocketSession(stream, limit_);
      while (const auto message = session.Read(fiber)) session.Write(fiber, *message);
      // Unread bytes would reset the connection.
      Receive(fiber, stream, Milliseconds(10));
    };
    return response;
  }

  static std::string Frame(int first, const std::string& payload, const std::string& mask = "") {
    const size_t size = payload.size();
    const int length_bytes = size < 126 ? 0 : size < 65'536 ? 2 : 8;
    const size_t length = length_bytes == 0 ? size : length_bytes == 2 ? 126 : 127;
    std::string frame = {static_cast<char>(first),
                         static_cast<char>(length + (mask.empty() ? 0 : 128))};
    for (int i = length_bytes; i-- > 0;) frame += static_cast<char>(size >> (8 * i));
    frame += mask;
    for (size_t i = 0; i < size; ++i)
      frame += mask.empty() ? payload[i] : static_cast<char>(payload[i] ^ mask[i % 4]);
    return frame;
  }
  std::string Masked(int first, const std::string& payload) {
    return Frame(first, payload, Bytes(4));
  }
  static std::string Closing(int code) {
    return Frame(kClose, {static_cast<char>(code / 256), static_cast<char>(code)});
  }

  std::unique_ptr<runtime::Stream> Connect(size_t limit, bool is_budgeted) {
    limit_ = limit;
    is_budgeted_ = is_budgeted;
    auto stream = Dial();
    Ok("a write",
       stream->Write(fiber_, Text("GET / HTTP/1.1\r\n", absl::StrJoin(kHandshake, ""), "\r\n")));
    Equal("the WebSocket handshake", Receive(fiber_, *stream, kMoment, "\r\n\r\n").bytes,
          "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "
          "websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n");
    return stream;
  }

  void ExpectEnd(runtime::Stream& stream, const std::string& sent, const std::string& wanted,
                 Duration time) {
    const MonoTime begun = now();
    Ok("a write", stream.Write(fiber_, sent));
    Equal("the WebSocket's frames", Receive(fiber_, stream, Seconds(200)).bytes, wanted);
    Lasted("the time until a WebSocket closes", begun, time);
    Equal("the memory of closed WebSockets", budget_.requests.used_bytes(), 0);
  }

  std::pair<std::string, int> DrawEnd() {
    const std::string begun = Masked(kText, "a");
    if (limit_ > 1000) return {Masked(kClose, ""), 1000};
    return Pick<std::pair<std::string, int>>(
        {{Masked(kClose, ""), 1000},
         {Frame(kLast + kText, "a"), 1002},
         {Masked(kLast + kText + (16 << Below(3)), ""), 1002},
         {Masked(Pick({8, 9, 0x83, 0x8B, 0x80}), ""), 1002},
         {Masked(kPing, Bytes(126)), 1002},
         {begun + begun, 1002},
         {Masked(kText, Bytes(limit_ + 1)).substr(0, 20), 1009},
         {begun + Masked(kLast, Bytes(limit_)), 1009}});
  }

  void Talk() {
    const size_t limit = OneIn(20) ? 65'535 + Below(2) : Pick<size_t>({125, 126, 127, 400});
    const auto stream = Connect(limit, limit < 1000 && OneIn(2));
    std::string sent;
    std::string wanted;
    for (uint64_t left = limit > 1000 ? 1 : Below(4); left > 0; --left) {
      const std::string message = Bytes(limit > 1000 ? limit : UpTo(limit));
      std::string rest = message;
      int opcode = Pick({kText, kBinary});
      for (; OneIn(2); opcode = kMore) {
        const size_t size = UpTo(rest.size());
        sent += Masked(opcode, rest.substr(0, size));
        rest.erase(0, size);
        const int control = Pick({kPing, kPong});
        const std::string payload = Bytes(UpTo(125));
        sent += Masked(control, payload);
        if (control == kPing) wanted += Frame(kPong, payload);
      }
      sent += Masked(kLast + opcode, rest);
      wanted += Frame(kLast + kText, message);
    }
    const auto [end, code] = DrawEnd();
    ExpectEnd(*stream, sent + end, wanted + Closing(code), Duration(0));
  }

  void FallSilent() {
    const auto stream = Connect(200, OneIn(2));
    const MonoTime begun = now();
    Receive(fiber_, *stream, Seconds(100), Frame(kPing, ""));
    Lasted("the silence before a WebSocket ping", begun, Seconds(30));
    ExpectEnd(*stream, Masked(kPong, ""), ThreePings(), Seconds(120));
  }
  std::string ThreePings() { return Frame(kPing, "") + Frame(kPing, "") + Frame(kPing, ""); }

  // Unfinished messages get 3/4 of the budget, and above a half the server is short.
  void HoldMemory() {
    const auto stream = Connect(20'000, true);
    const auto size = Pick<size_t>({10'000, 10'001, 15'000, 15'001});
    const std::string sent = Masked(kText, Bytes(size));
    const std::string unfinished = sent.substr(0, size);
    if (size == 10'000) return ExpectEnd(*stream, unfinished, ThreePings(), Seconds(120));
    ExpectEnd(*stream, unfinished, Closing(1013), Seconds(size > 15'000 ? 0 : 2));
  }

  void AskWrongly() {
    const size_t omitted = Below(kHandshake.size() + 1);
    std::string request =
        omitted == kHandshake.size() ? "PUT / HTTP/1.1\r\n" : "GET / HTTP/1.1\r\n";
    for (size_t i = 0; i < kHandshake.size(); ++i) request += i == omitted ? "" : kHandshake[i];
    const auto stream = Dial();
    Ok("a write", stream->Write(fiber_, request + "\r\n"));
    Contains("the answer to an incomplete handshake", Receive(fiber_, *stream, kMoment).bytes,
             " 404 ");
  }

  size_t limit_ = 0;
  bool is_budgeted_ = false;
  edge::GrpcBudget budget_{{.request_bytes_max = 20'000, .streams = {}}};
  HttpPort port_{environment_, server_network_};
};

}  // namespace

void TryWebSockets(const Setup& setup) { WebSocketTrial(setup).Run(); }

}  // namespace lockstep::components
