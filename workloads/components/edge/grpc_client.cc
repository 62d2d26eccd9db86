// The gRPC client against a server that sends generated frames. Above all, a call that the server
// may have run must never count as unsent.
#include "framework/edge/grpc/grpc_client.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "workloads/components/edge/http2_peer.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class GrpcClientTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = GrpcClientTrial;
    Steps(40, [this] {
      channel_.emplace(
          environment_.scheduler, environment_.network, kAddress,
          edge::GrpcChannelOptions{.limits = {kMessageBytesMax}, .keepalive_timeout = Seconds(4)});
      peer_.reset();
      if (OneIn(3)) FailToGreet();
      for (int i = 0; i < 4; ++i)
        (this->*Pick({&Self::Answer, &Self::Answer, &Self::Answer, &Self::Abandon,
                      &Self::Stream}))();
    });
  }

 private:
  using enum edge::GrpcOutcome;
  static constexpr size_t kMessageBytesMax = 100;

  void Begin(Duration timeout) {
    done_.Reset();
    begun_ = now();
    calls_.Spawn("trial.call", [this, timeout](Fiber& own) {
      result_ = channel_->Call(own, "/t.S/M", "request", {own.now() + timeout});
      done_.Set();
    });
  }

  Http2Peer::Seen& AwaitRequest() {
    id_ += 2;
    if (!peer_) {
      peer_.emplace(listener_->Accept(fiber_).value());
      peer_->Collect(fiber_, Milliseconds(5));
      Expect("no call precedes the server's greeting", !peer_->streams.contains(1));
      id_ = 1;
    }
    peer_->Send(fiber_, frames::Frame(frames::kSettings, 0, 0, ""));
    peer_->Collect(fiber_, Milliseconds(10));
    Http2Peer::Seen& seen = peer_->streams[id_];
    Equal("the client's call",
          Text(seen.headers[":method"], seen.headers[":path"], seen.headers["te"], seen.data,
               seen.has_ended),
          Text("POST/t.S/Mtrailers", frames::Message("request"), true));
    return seen;
  }

  void ExpectResult(int code, edge::GrpcOutcome outcome, Duration time = {}) {
    done_.Wait(fiber_);
    Equal("the client's code", static_cast<int>(result_.code), code);
    Equal("the call's outcome", static_cast<int>(result_.outcome), static_cast<int>(outcome));
    Lasted("a gRPC call", begun_, time);
  }

  void FailToGreet() {
    const Duration timeout = Seconds(Pick({2, 9}));
    Begin(timeout);
    const auto stream = listener_->Accept(fiber_).value();
    const uint64_t how = Below(3);
    if (how == 0) stream->CloseWrite();
    if (how == 1) Ok("a write", stream->Write(fiber_, "HTTP/1.1 400 Bad Request\r\n\r\n"));
    const Duration time = how == 2 ? std::min(timeout, Seconds(5)) : Duration(0);
    ExpectResult(time == timeout ? 4 : 14, kNeverSent, time);
    if (how == 1) Contains("the error for an HTTP/1 server", result_.message, "HTTP/1.1");
    Sleep(Seconds(5));
  }

  std::string Head(const std::string& data) const {
    return frames::Headers(id_, {{":status", "200"}}) + frames::Frame(frames::kData, 0, id_, data);
  }
  std::string Trailers(const std::string& code) const {
    return frames::Headers(id_, {{"grpc-status", code}, {"grpc-message", "%41%zz%4z%0a%4"}},
                           frames::kEndStream);
  }

  void Answer() {
    Begin(Seconds(Pick({9, 900, 900'000})));
    AwaitRequest();
    const std::string message = Bytes(UpTo(kMessageBytesMax));
    const int code = static_cast<int>(1 + Below(16));
    const auto [http, of_http] = Pick<std::pair<int, int>>({{200, 2},
                                                            {400, 13},
                                                            {401, 16},
                                                            {403, 7},
                                                            {404, 12},
                                                            {429, 14},
                                                            {500, 2},
                                                            {502, 14},
                                                            {503, 14},
                                                            {504, 14}});
    const auto [reset, of_reset] =
        Pick<std::pair<uint32_t, int>>({{0, 13}, {2, 13}, {7, 14}, {8, 1}, {11, 8}, {12, 7}});
    const auto [bytes, wanted, outcome] = Pick<std::tuple<std::string, int, edge::GrpcOutcome>>(
        {{Head(frames::Message(message)) + Trailers("0"), 0, kAnswered},
         {Head("") + Trailers(Text(code)), code, kAnswered},
         {Head("") + Trailers("17"), 2, kAnswered},
         {Head(frames::Message("abc").substr(0, Below(8))) + Trailers("0"), 13, kUnknown},
         {Head(frames::Message(Bytes(kMessageBytesMax + 1))) + Trailers("0"), 8, kUnknown},
         {frames::Headers(id_, {{":status", Text(http)}}, frames::kEndStream), of_http, kUnknown},
         {frames::Frame(frames::kReset, 0, id_, frames::Be32(reset)), of_reset,
          reset == 7 ? kNeverSent : kUnknown}});
    Given(bytes);
    peer_->Send(fiber_, bytes);
    ExpectResult(wanted, outcome);
    Equal("the client's response", result_.response, wanted == 0 ? message : "");
    if (outcome == kAnswered) Equal("the status message", result_.message, "A%zz%4z\n%4");
  }

  void Abandon() {
    const uint64_t how = Below(5);
    Begin(Seconds(how == 0 ? 3 : 100));
    Http2Peer::Seen& seen = AwaitRequest();
    if (how == 0) {
      const Duration told =
          edge::ParseGrpcTimeout(seen.headers["grpc-timeout"]).value_or(Duration(0));
      Expect("the server learns the deadline", told <= Seconds(3) && told > Seconds(3) - kMoment);
      ExpectResult(4, kUnknown, Seconds(3));
      peer_->Collect(fiber_, kMoment);
      return Equal("the reset of an abandoned call", seen.reset, 8);
    }
    if (how == 1)
      peer_->Send(fiber_, frames::Frame(frames::kGoAway, 0, 0, frames::Be32(0) + frames::Be32(0)));
    if (how == 2) peer_->Send(fiber_, frames::Frame(frames::kData, 0, 0, "x"));
    if (how == 3) peer_.reset();
    if (how == 4) {
      peer_->Collect(fiber_, Seconds(11));
      Equal("the client's pings", peer_->pings, 1);
    }
    ExpectResult(14, how == 1 ? kNeverSent : kUnknown, Seconds(how == 4 ? 14 : 0));
    peer_.reset();
  }

  // A stream whose last message is cut off or too large must not end as a success.
  void Stream() {
    std::unique_ptr<edge::GrpcClientStream> stream;
    calls_.Spawn("trial.stream", [&](Fiber& own) {
      stream = Ok("a stream", channel_->OpenStream(own, "/t.S/M"));
      stream->Write(own, "request");
      stream->EndWrites();
    });
    AwaitRequest();
    std::vector<std::string> messages(Below(3));
    std::string data;
    for (std::string& message : messages)
      data += frames::Message(message = Bytes(UpTo(kMessageBytesMax)));
    const auto [last, code] =
        Pick<std::pair<std::string, int>>({{"", 0},
                                           {frames::Message(Bytes(kMessageBytesMax + 1)), 8},
                                           {frames::Message("a", 1), 12},
                                           {frames::Message("abc").substr(0, 1 + Below(7)), 13}});
    Given(Text(messages.size(), " messages and ", last.substr(0, 8)));
    peer_->Send(fiber_, Head(data + last) + Trailers("0"));
    if (OneIn(2)) Sleep();
    std::vector<std::string> read;
    for (std::string message; stream->Read(fiber_, &message);) read.push_back(message);
    Expect("a stream yields exactly its valid messages", read == messages, Text(read.size()));
    Equal("the stream's code", static_cast<int>(stream->status().code), code);
  }

  std::unique_ptr<runtime::Listener> listener_ = server_network_.Listen(kAddress).value();
  std::optional<edge::GrpcChannel> channel_;
  std::optional<Http2Peer> peer_;
  uint32_t id_ = 1;
  MonoTime begun_;
  edge::GrpcResult result_;
  fiber::Event done_;
  fiber::Scope calls_{environment_.scheduler};
};

}  // namespace

void TryGrpcClient(const Setup& setup) { GrpcClientTrial(setup).Run(); }

}  // namespace lockstep::components
