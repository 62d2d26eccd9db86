// The gRPC server with little memory, large messages, and clients that stall.
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "framework/edge/grpc/grpc_client.h"
#include "framework/fiber/parallel.h"
#include "workloads/components/edge/grpc_port.h"
#include "workloads/components/edge/http2_peer.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// Writes its message as soon as there is room, and counts it.
class OneMessage final : public edge::GrpcStreamKeeper {
 public:
  OneMessage(absl::string_view message, int& written) : message_(message), written_(written) {}

  void OnReadable(edge::GrpcOpenStream& stream) override {
    stream_ = &stream;
    OnRoom();
  }
  void OnRoom() override {
    if (message_.empty() || !stream_->HasRoom(message_.size())) return;
    stream_->Write({std::exchange(message_, {})});
    ++written_;
  }
  void OnDrain() override { stream_->Finish({}); }

 private:
  absl::string_view message_;
  int& written_;
  edge::GrpcOpenStream* stream_ = nullptr;
};

class GrpcOverloadTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = GrpcOverloadTrial;
    UseProductionLimits();
    Steps(4, [this] {
      Open();
      (this->*Pick({&Self::AskForMuch, &Self::AskForMuch, &Self::SendMuch, &Self::ReadNothing,
                    &Self::StreamMuch, &Self::FillStreamLane, &Self::FloodCalls}))();
      stalled_.clear();
      Sleep(Seconds(2));
      Equal("what the server holds after an overload", port_->InUse(), "");
    });
  }

 private:
  static constexpr size_t kMiB = size_t{1} << 20;
  static constexpr char kMake[] = "/t.Echo/Make";
  static constexpr char kPush[] = "/t.Echo/Push";
  enum Reservation {
    kNone,
    kSized,
    kAvailable,
    kLookup,
    kWrite,
    kUnsizedWrite,
    kParts,
    kReservations
  };

  void Open() {
    options_.queued_bytes_max = 2 * kMiB;
    options_.limits.message_bytes_max = 100'000;
    options_.limits.stream_window_bytes = Pick({4096, 16'384, 65'535});
    options_.budget = {400'000, (2 + Below(3)) * kMiB, kMiB, 100'000, {}};
    options_.limits.request_bytes_max = options_.budget.request_bytes_max;
    options_.stall_timeout = Seconds(12);
    port_.emplace(environment_, server_network_, options_, false);
    port_->registry.AddUnary(kMake, std::bind_front(&GrpcOverloadTrial::Make, this));
    channels_.clear();
    for (uint64_t left = 1 + Below(3); left > 0; --left)
      channels_.emplace_back(environment_.scheduler, environment_.network, kAddress);
  }

  static bool Reserve(Fiber& fiber, edge::ResponseRoom& room, int how, size_t size) {
    if (how == kNone) return true;
    if (how == kAvailable && room.ReserveAvailable(fiber) >= size) return true;
    if (how == kLookup && room.ReserveForLookup(fiber) >= size) return true;
    if (how == kUnsizedWrite && room.ReserveForWrite(fiber, 0) >= size) return true;
    if (how == kWrite || how == kUnsizedWrite) return room.ReserveForWrite(fiber, size) >= size;
    return room.Reserve(fiber, how == kParts ? kMiB + 1 : size);
  }

  // The request is a Reservation and a size, in digits.
  edge::GrpcStatus Make(Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
    const int how = request.message[0] - '0';
    const size_t size = std::stoul(std::string(request.message.substr(1)));
    if (OneIn(3)) fiber.set_client(7 + Below(2));
    if (!Reserve(fiber, request.room, how, size)) return request.room.Busy();
    ++made_;
    fiber.SleepFor(Milliseconds(Between(0, 20)));
    const absl::string_view bytes = absl::string_view(content_).substr(0, size);
    if (how != kParts) response->assign(bytes.data(), size);
    for (size_t at = 0; how == kParts && at < size; at += 200'000) {
      const absl::string_view part = bytes.substr(at, 200'000);
      if (!request.room.SendPart(fiber, part, size - at - part.size())) return request.room.Busy();
    }
    return {};
  }

  // Its flow-control window is one byte.
  Http2Peer& AddStalled() {
    Http2Peer& peer = stalled_.emplace_back(Dial());
    peer.Send(fiber_, frames::Hello(1));
    return peer;
  }

  void CallTogether(size_t count, const std::function<void(Fiber&, edge::GrpcChannel&)>& call) {
    fiber::RunInParallel(fiber_, "trial.call", count,
                         [&](Fiber& own, size_t i) { call(own, channels_[i % channels_.size()]); });
  }

  // The server cuts off stalled clients before a call of another has waited too long.
  void AskForMuch() {
    for (uint64_t left = Below(3); left > 0; --left) {
      Http2Peer& peer = AddStalled();
      const uint64_t how = Below(kReservations);
      const size_t size = Pick({kMiB, kMiB + 1});
      for (const uint32_t id : {1, 3, 5})
        peer.Send(fiber_, frames::Request(id, kMake, Text(how, size)));
    }
    Sleep();
    CallTogether(8, [this](Fiber& own, edge::GrpcChannel& channel) {
      const auto size = Pick<size_t>({10, 10, 5000, 65'536, 100'000, 300'000, kMiB + 1});
      const std::string request = Text(Below(kReservations), size);
      const edge::GrpcResult result = channel.Call(own, kMake, request);
      Expect("a client that reads gets its response",
             result.response.size() == size && content_.starts_with(result.response),
             request + " " + result.message);
    });
  }

  // Requests that do not fit wait with one window each.
  void SendMuch() {
    for (uint64_t left = Below(4); left > 0; --left)
      AddStalled().Send(
          fiber_, frames::Headers(1, frames::RequestHeaders(kUnaryEcho)) +
                      frames::Frame(frames::kData, 0, 1,
                                    frames::Message(content_.substr(0, 95'000)).substr(0, 100)));
    Sleep();
    const size_t count = 4 + Below(10);
    const bool can_all_wait =
        (count + stalled_.size()) * (options_.limits.stream_window_bytes + 2000) <=
        options_.budget.request_bytes_max;
    CallTogether(count, [&](Fiber& own, edge::GrpcChannel& channel) {
      const std::string request = "50 " + content_.substr(0, 70'000 + Below(29'000));
      const edge::GrpcResult result = channel.Call(own, kSleepMethod, request);
      const size_t held = port_->server.budget().requests.used_bytes();
      Expect("requests stay within their budget", held <= options_.budget.request_bytes_max,
             Text(held));
      if (!can_all_wait && result.message == options_.limits.busy_text)
        return marks::Reach({"exemption.no_room_to_defer_request"});
      Expect("a large request waits for memory", result.ok(), result.message);
    });
  }

  void ReadNothing() {
    Http2Peer& peer = AddStalled();
    const int how = Pick({kNone, kSized, kAvailable, kWrite});
    Given(Text(how));
    made_ = 0;
    MonoTime begun = now();
    for (uint32_t id = 1; id < 12; id += 2) {
      peer.Send(fiber_, frames::Request(id, kMake, Text(how, 900'000)));
      Sleep();
    }
    Equal("responses made for a client that reads none", made_, how == kNone ? 3 : 2);
    // Taking data starts the timeout anew.
    for (uint64_t left = Below(3); left > 0; --left) {
      Sleep(Seconds(5));
      peer.Send(fiber_, frames::Frame(frames::kWindowUpdate, 0, 1, frames::Be32(1000)));
      begun = now();
    }
    peer.Collect(fiber_, Seconds(30));
    Expect("a stalled client is cut off at the timeout",
           std::chrono::abs(now() - begun - options_.stall_timeout) < Seconds(2),
           Text((now() - begun).count()));
  }

  // A stream that is not read holds up its writer, and loses nothing.
  void StreamMuch() {
    const auto stream =
        Ok("a stream", channels_[0].OpenStream(fiber_, PickText({kStreamEcho, kKeptEcho})));
    constexpr size_t kMessages = 50;
    size_t written = 0;
    fiber::Scope writer(environment_.scheduler);
    writer.Spawn("trial.write", [&](Fiber& own) {
      while (written < kMessages && stream->Write(own, content_.substr(written, 90'000))) ++written;
    });
    Sleep(Seconds(1));
    Expect("a stream has back-pressure", written < kMessages);
    Equal("a call beside a full stream", channels_[0].Call(fiber_, kUnaryEcho, "x").response, "x");
    std::string message;
    for (size_t i = 0; i < kMessages; ++i)
      Expect("a full stream resumes", stream->Read(fiber_, &message, now() + Seconds(1)) &&
                                          message == content_.substr(i, 90'000));
  }

  // Unread streams fill their connection's share. The others wait, and go on when those end.
  void FillStreamLane() {
    Http2Peer& peer = AddStalled();
    const size_t count = 40;
    port_->registry.AddStreaming(
        kPush, [this](Fiber&, const auto&, edge::GrpcServerStream& stream) {
          stream.KeepOpen(
              std::make_unique<OneMessage>(absl::string_view(content_).substr(0, 100'000), made_));
          return edge::GrpcStatus();
        });
    made_ = 0;
    for (uint32_t id = 1; id < 2 * count; id += 2) {
      peer.Send(fiber_, frames::Request(id, kPush, ""));
      Sleep(Milliseconds(20));
    }
    Sleep();
    Expect("unread streams take about the connection's share", made_ >= 10 && made_ <= 26,
           Text(made_));
    for (uint32_t id = 1; id < 2 * count; id += 2) {
      peer.Send(fiber_, frames::Frame(frames::kReset, 0, id, frames::Be32(8)));
      Sleep(Milliseconds(20));
    }
    Equal("streams that got room in turn", made_, count);
  }

  // Each running call counts as 8 KiB, and one client leaves a part of the budget to the others.
  void FloodCalls() {
    Http2Peer& peer = stalled_.emplace_back(Dial());
    peer.Send(fiber_, frames::Hello());
    const int ms = Pick({500, 5000});
    for (uint32_t id = 1; id < 160; id += 2)
      peer.Send(fiber_, frames::Request(id, kSleepMethod, Text(ms)));
    Sleep();
    Expect("one client's calls are limited", port_->running >= 20 && port_->running <= 41,
           Text(port_->running));
    Equal("a call beside a flood", channels_[0].Call(fiber_, kUnaryEcho, "x").response, "x");
    peer.Collect(fiber_, Seconds(20));
    for (uint32_t id = 1; id < 160; id += 2) {
      const std::string& code = peer.streams[id].headers["grpc-status"];
      Expect("each call of a flood is served or refused", code == "0" || (code == "8" && id > 60),
             Text(id, ": ", code));
    }
  }

  const std::string content_ = Bytes(kMiB + 1);
  int made_ = 0;
  edge::GrpcServerOptions options_;
  std::optional<GrpcPort> port_;
  std::deque<edge::GrpcChannel> channels_;
  std::deque<Http2Peer> stalled_;
};

}  // namespace

void TryGrpcOverload(const Setup& setup) { GrpcOverloadTrial(setup).Run(); }

}  // namespace lockstep::components
