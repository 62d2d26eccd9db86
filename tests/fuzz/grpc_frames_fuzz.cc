// gRPC over HTTP/2 as a server reads it. An input is lines, so that it can be written by hand:
//   TYPE FLAGS STREAM PAYLOAD      a frame; the payload as in URLs (%00)
//   call STREAM PATH MESSAGE       a whole unary call
// and anything else goes to the server as it is. Whatever comes, what is held stays bounded, is
// given back in the end, and the answers are whole frames.
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/edge/grpc/grpc_server_session.h"
#include "framework/edge/http/http_types.h"
#include "workloads/components/edge/http2_frames.h"

namespace {

using namespace lockstep::edge;  // NOLINT(google-build-using-namespace)
using EventKind = GrpcServerSession::EventKind;

constexpr size_t kMessageBytesMax = 200;
constexpr size_t kRequestBytesMax = 1000;
constexpr size_t kCallsMax = 20;

std::string BytesOf(absl::string_view line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 3));
  uint32_t numbers[3] = {};
  if (words.size() < 4) return std::string(line) + "\n";
  if (words[0] == "call" && absl::SimpleAtoi(words[1], &numbers[0]) && words[2].size() < 1000)
    return wire::Request(numbers[0], words[2], words[3]);
  for (int i = 0; i < 3; ++i) {
    if (!absl::SimpleAtoi(words[static_cast<size_t>(i)], &numbers[i])) return std::string(line);
  }
  const auto payload = PercentDecoded(words[3]);
  return wire::Frame(static_cast<uint8_t>(numbers[0]), static_cast<uint8_t>(numbers[1]), numbers[2],
                     payload.ok() ? *payload : words[3]);
}

// Answers at once: unary calls and messages of streams with an echo.
void Handle(GrpcServerSession& session, const GrpcServerSession::Event& event) {
  ServerCall& call = *event.call;
  if (event.kind == EventKind::kClosed) return session.Recycle(call);
  if (event.kind == EventKind::kAborted || !call.open()) return;
  if (call.method().unary != nullptr) {
    const std::string message(call.message());
    CHECK_LE(message.size(), kMessageBytesMax);
    return session.Respond(call, message);
  }
  std::string message;
  for (;;) {
    const auto outcome = session.Read(call, &message);
    if (outcome == GrpcServerSession::ReadOutcome::kEnd) session.Finish(call, GrpcStatus());
    if (outcome != GrpcServerSession::ReadOutcome::kMessage) return;
    session.Write(call, message);
  }
}

bool Serve(GrpcServerSession& session, std::string& sent) {
  std::vector<GrpcServerSession::Event> events;
  for (size_t before = sent.size() + 1; before != sent.size();) {
    before = sent.size();
    for (session.TakeEvents(&events); !events.empty(); session.TakeEvents(&events)) {
      for (const GrpcServerSession::Event& event : events) Handle(session, event);
    }
    if (!session.Pull(&sent, sent.size() + 100'000).ok()) return false;
  }
  return true;
}

GrpcRegistry Echoes() {
  GrpcRegistry registry;
  registry.AddUnary(
      "/t.T/Echo", [](lockstep::Fiber&, const GrpcRequest&, std::string*) { return GrpcStatus(); });
  registry.AddStreaming("/t.T/Chat", [](lockstep::Fiber&, const GrpcRequest&, GrpcServerStream&) {
    return GrpcStatus();
  });
  return registry;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const GrpcRegistry registry = Echoes();
  GrpcServerLimits limits;
  limits.message_bytes_max = kMessageBytesMax;
  limits.request_bytes_max = kRequestBytesMax;
  limits.concurrent_calls_max = kCallsMax;
  GrpcServerSession session(registry, limits);
  std::string sent;
  bool is_alive = session.Feed({}, wire::Hello()).ok() && Serve(session, sent);
  CHECK(is_alive);
  const absl::string_view text(reinterpret_cast<const char*>(data), size);
  int64_t now = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    is_alive = session.Feed({++now}, BytesOf(line)).ok() && Serve(session, sent);
    CHECK_LE(session.request_bytes(), kRequestBytesMax + kMessageBytesMax + line.size());
    CHECK_LE(session.calls().size(), kCallsMax + 1);
    if (!is_alive) break;
  }
  size_t whole = 0;
  for (const wire::ParsedFrame& frame : wire::ParseFrames(sent)) whole += 9 + frame.payload.size();
  CHECK_EQ(whole, sent.size());
  return 0;
}
