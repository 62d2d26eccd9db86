// HTTP/2 frames, valid and malformed, sent to the gRPC server.
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "workloads/components/edge/grpc_port.h"
#include "workloads/components/edge/http2_peer.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class Http2ServerTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = Http2ServerTrial;
    Steps(16, [this] {
      Open();
      // One connection has them all, so that each call may get the object of an earlier one.
      for (int i = 0; i < 10; ++i) {
        (this->*Pick({&Self::SendMessages, &Self::SendMessages, &Self::SendMessages,
                      &Self::SendOddHeader, &Self::SendHttp, &Self::EndEarly}))();
        Equal("what an idle gRPC server holds", port_->InUse(), "");
      }
      (this->*Pick({&Self::FallSilent, &Self::FloodResets, &Self::ShutDown, &Self::Crowd,
                    &Self::BreakProtocol}))();
      peer_.reset();
      Sleep(Seconds(2));
      Equal("what is left of closed connections", Text(port_->server.connections(), port_->InUse()),
            "0");
    });
  }

 private:
  void Open() {
    options_.limits.message_bytes_max = 50 + Below(3000);
    options_.limits.resets_burst = Between(20, 30);
    options_.limits.resets_per_second = 10;
    options_.connections_max = 2;
    options_.preface_timeout = Seconds(Between(2, 5));
    port_.emplace(environment_, server_network_, options_, !OneIn(4));
    peer_.emplace(Dial());
    peer_->Send(fiber_, frames::Hello() +
                            frames::Frame(frames::kWindowUpdate, 0, 0, frames::Be32(1 << 20)));
    id_ = 1;
  }

  Http2Peer::Seen& Send(const frames::HeaderList& headers, const std::string& body,
                        bool ends = true) {
    Given(absl::StrJoin(headers, " ", absl::PairFormatter("=")) + " " + body.substr(0, 20));
    id_ += 2;
    std::string bytes = frames::Headers(id_, headers);
    const size_t size = 1 + body.size() / (1 + Below(5));
    for (size_t at = 0; at < body.size(); at += size)
      bytes += frames::Frame(frames::kData, 0, id_, body.substr(at, size));
    if (ends)
      bytes += OneIn(4) ? frames::Headers(id_, {{"late", "1"}}, frames::kEndStream)
                        : frames::Frame(frames::kData, frames::kEndStream, id_, "");
    peer_->Send(fiber_, bytes);
    peer_->Collect(fiber_, kMoment);
    return peer_->streams[id_];
  }

  void ExpectCode(Http2Peer::Seen& seen, int code) {
    Equal("the gRPC status",
          Text(seen.headers[":status"], " ", seen.headers["content-type"], " ",
               seen.headers["grpc-status"]),
          Text("200 application/grpc ", code));
    Expect("a call ends, with a message only for an error",
           seen.has_ended && seen.headers.contains("grpc-message") == (code != 0));
  }

  std::pair<std::string, int> DrawBadMessage(bool has_gzip) {
    const std::string packed = AsGzip("hello");
    const std::string damaged =
        PickText({packed.substr(0, 1 + Below(packed.size() - 1)), packed + "xx", "x" + packed});
    return Pick<std::pair<std::string, int>>(
        {{frames::Message(Bytes(options_.limits.message_bytes_max + 1)), 8},
         {frames::Message("a", 2), 13},
         {frames::Message("abc").substr(0, 1 + Below(7)), 13},
         {frames::Message(damaged, 1), has_gzip ? 13 : 12}});
  }

  void SendMessages() {
    const std::string method = PickText({kUnaryEcho, kStreamEcho, kKeptEcho});
    const bool has_gzip = OneIn(2);
    const uint64_t count = OneIn(2) ? 1 : Below(4);
    std::string body;
    std::string echo;
    for (uint64_t i = 0; i < count; ++i) {
      const bool packs = has_gzip && OneIn(2);
      const std::string message =
          Bytes(UpTo(options_.limits.message_bytes_max - (packs ? AsGzip("").size() : 0)));
      body += packs ? frames::Message(AsGzip(message), 1) : frames::Message(message);
      echo += frames::Message(message);
    }
    int code = method == kUnaryEcho && count != 1 ? 13 : 0;
    if (OneIn(count == 0 ? 1 : 3) && !OneIn(8)) {
      const auto [bytes, refusal] = DrawBadMessage(has_gzip);
      body += bytes;
      code = method == kUnaryEcho && count > 0 ? 13 : refusal;
    }
    Http2Peer::Seen& seen = Send(
        frames::RequestHeaders(method, {{"grpc-encoding", has_gzip ? "gzip" : "identity"}}), body);
    ExpectCode(seen, code);
    // The refusal of a message may overtake the answers to earlier ones.
    Equal("the echoed messages", seen.data,
          code == 0 ? echo : echo.substr(0, method == kUnaryEcho ? 0 : seen.data.size()));
  }

  void SendOddHeader() {
    struct Case final {
      std::string name;
      std::string value;
      int code;  // -1: the stream is reset
      bool is_metadata = false;
    };
    const Case one =
        Pick<Case>({{"grpc-timeout", PickText({"", "S", "1", "1x", "-1S", "123456789S"}), 13},
                    {"grpc-timeout", PickText({"99999999H", "1M", "99999999u"}), 0},
                    {"a", "\xff", 3},
                    {"a-bin", "\xff", 0, true},
                    {"a", "\xc3\xa4" + Word(UpTo(3000)), 0, true},
                    {"grpc-metadata-a", "b", 0, true},
                    {PickText({"grpc-other", "user-agent"}), "b", 0},
                    {"content-type", PickText({"application/grpc+proto", "application/grpc;a"}), 0},
                    {PickText({"", "A", "a b"}), "b", -1},
                    {"a", "b\nc", -1},
                    {":path", PickText({"", "x/y", "/x"}), 12}});
    Http2Peer::Seen& seen =
        Send(frames::RequestHeaders(kUnaryEcho, {{one.name, one.value}}), frames::Message(""));
    if (one.code < 0)
      return Expect("a malformed header resets its stream", seen.reset > 0 && seen.headers.empty());
    ExpectCode(seen, one.code);
    if (one.code == 0)
      Equal("the metadata", seen.data,
            frames::Message(one.is_metadata ? Text(one.name, "=", one.value, ";") : ""));
  }

  void SendHttp() {
    const std::string method = PickText({"GET", "HEAD", "POST", "PUT"});
    const size_t limit = 2 * options_.limits.message_bytes_max;
    const std::string body = Bytes(OneIn(6) ? limit + 1 : UpTo(limit));
    const std::string type = PickText({"application/json", "application/grpcx"});
    edge::HttpResponse response{Pick({200, 204, 404}), {}, Word()};
    response.headers.Add("X-Tag", "Tag");
    const std::string piece = response.status != 204 && OneIn(2) ? Bytes(2000) : "";
    const bool breaks = !piece.empty() && OneIn(3);
    if (!piece.empty()) response.more = OneByOne({piece, piece});
    if (breaks || OneIn(2)) response.is_complete = [breaks] { return !breaks; };
    const std::string timeout = PickText({"5000000u", "soon"});
    port_->pages.answer = [&](Fiber&, const edge::HttpRequest& request) {
      Equal("an HTTP/2 request", Text(request.method, request.target, request.body),
            Text(method == "HEAD" ? "GET" : method, "/p?q", body));
      Equal("its headers",
            Text(request.headers.Find("host").value_or(""),
                 request.headers.Find("Content-Type").value_or("")),
            "server" + type);
      Expect("its timeout and peer are passed on",
             request.headers.Find("grpc-timeout") && request.peer.starts_with("client:"));
      return response;
    };
    Http2Peer::Seen& seen = Send({{":method", method},
                                  {":path", "/p?q"},
                                  {":authority", "server"},
                                  {"content-type", type},
                                  {"grpc-timeout", timeout}},
                                 body);
    if (!port_->shared)
      return Equal("the status without pages", seen.headers[":status"],
                   method == "POST" ? 415 : 405);
    if (body.size() > limit)
      return Equal("the status for a large body", seen.headers[":status"], 413);
    if (breaks && method != "HEAD")
      return Expect("an incomplete document is broken off", seen.reset == 2 && !seen.has_ended);
    Equal("an HTTP/2 response",
          Text(seen.headers[":status"], seen.headers["x-tag"], seen.has_ended),
          Text(response.status, "Tag1"));
    Equal("its length", seen.headers["content-length"],
          response.status == 204 || response.more ? "" : "5");
    Equal("its body", seen.data,
          method == "HEAD" || response.status == 204 ? "" : response.body + piece + piece);
  }

  // Each of several calls ends at its own deadline, or with its reset.
  void EndEarly() {
    std::map<MonoTime, std::pair<uint32_t, bool>> deadlines;
    for (uint64_t left = 1 + Below(3); left > 0; --left) {
      const std::string method = PickText({kSleepMethod, kStreamEcho, kKeptEcho});
      const int64_t seconds = Between(1, 4);
      const MonoTime deadline = now() + Seconds(seconds);
      const std::string timeout = Text(seconds, PickText({"S", "000m", "000000u"}));
      Send(frames::RequestHeaders(method, {{"grpc-timeout", timeout}}), frames::Message("9000"),
           method == kSleepMethod);
      deadlines[deadline] = {id_, method == kSleepMethod};
    }
    size_t running = deadlines.size();
    for (const auto& [deadline, call] : deadlines) {
      fiber_.SleepUntil(deadline - kMoment / 4);
      Equal("handlers before a deadline", port_->running, running--);
      const bool resets = OneIn(4);
      if (resets)
        peer_->Send(fiber_, frames::Frame(frames::kReset, 0, call.first, frames::Be32(8)));
      peer_->Collect(fiber_, kMoment / 2);
      if (resets) continue;
      ExpectCode(peer_->streams[call.first], 4);
      Equal("the reset of a call that is still sending", peer_->streams[call.first].reset,
            call.second ? -1 : 0);
    }
  }

  void FallSilent() {
    for (int round = 1; round <= 2; ++round) {
      peer_->Send(fiber_, frames::Frame(frames::kPing, frames::kAck, 0, std::string(8, '\0')));
      peer_->Collect(fiber_, options_.keepalive_interval - kMoment / 4);
      Equal("pings before the interval", peer_->pings, round - 1);
      peer_->Collect(fiber_, kMoment / 2);
      Equal("pings after the interval", peer_->pings, round);
    }
    const MonoTime begun = now();
    peer_->Collect(fiber_, Seconds(100));
    Lasted("the wait for a ping's answer", begun, options_.keepalive_timeout);
  }

  void FloodResets() {
    for (const int excess : {0, 0, 1}) {
      Sleep(Seconds(4));
      for (int64_t i = 0; i < options_.limits.resets_burst + excess; ++i) {
        id_ += 2;
        peer_->Send(fiber_, frames::Request(id_, kSleepMethod, "9000") +
                                frames::Frame(frames::kReset, 0, id_, frames::Be32(8)));
      }
      peer_->Collect(fiber_, kMoment);
      Equal("the GOAWAY after a burst of resets", peer_->go_away, excess > 0 ? 11 : -1);
    }
  }

  void ShutDown() {
    port_->pages.answer = [](Fiber&, const edge::HttpRequest&) {
      return edge::HttpResponse{200, {}, "", [](Fiber& fiber) {
                                  fiber.SleepFor(Seconds(1));
                                  return "event";
                                }};
    };
    const bool is_late = OneIn(2);
    const Http2Peer::Seen& endless = Send({{":method", "GET"}, {":path", "/"}}, "");
    Http2Peer::Seen& kept = Send(frames::RequestHeaders(kKeptEcho), "", false);
    const MonoTime begun = now();
    Http2Peer::Seen& slow =
        Send(frames::RequestHeaders(kSleepMethod), frames::Message(is_late ? "9000" : "2000"));
    fiber::Scope reader(environment_.scheduler);
    reader.Spawn("trial.read", [this](Fiber& own) { peer_->Collect(own, Seconds(20)); });
    port_->Shutdown(fiber_, begun + Seconds(5));
    // The server gives its client a second to read the rest.
    Lasted("a gRPC shutdown", begun, Seconds(is_late ? 5 : 3));
    Sleep();
    Expect("a shutdown sends GOAWAY and ends all streams",
           peer_->go_away == 0 && peer_->is_closed && endless.has_ended);
    ExpectCode(kept, 14);
    if (!is_late) ExpectCode(slow, 0);
    Expect("a stopped server takes no connection", Receive(fiber_, *Dial(), kMoment).has_ended);
  }

  void Crowd() {
    const MonoTime begun = now();
    Http2Peer silent(Dial());
    silent.Send(fiber_, frames::Hello().substr(0, Below(30)));
    Expect("a connection beyond the limit is closed", Receive(fiber_, *Dial(), kMoment).has_ended);
    silent.Collect(fiber_, Seconds(100));
    Lasted("the wait for a preface", begun, options_.preface_timeout);
  }

  void BreakProtocol() {
    Send(frames::RequestHeaders(kStreamEcho), "", false);
    peer_->Send(fiber_, frames::Frame(frames::kData, 0, 0, "x"));
    peer_->Collect(fiber_, kMoment);
    Expect("a protocol error ends the connection", peer_->go_away == 1 && peer_->is_closed);
    peer_.emplace(Dial());
    peer_->Send(fiber_, "PRI " + Word(30));
    peer_->Collect(fiber_, kMoment);
    Expect("a wrong preface ends the connection", peer_->is_closed);
  }

  edge::GrpcServerOptions options_;
  std::optional<GrpcPort> port_;
  std::optional<Http2Peer> peer_;
  uint32_t id_ = 1;
};

}  // namespace

void TryHttp2Server(const Setup& setup) { Http2ServerTrial(setup).Run(); }

}  // namespace lockstep::components
