// HTTP/1 requests as bytes, with the exact bytes that must come back, and when.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "workloads/components/http_port.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

constexpr std::pair<int, const char*> kHttpStatuses[] = {{200, "OK"},
                                                         {204, "No Content"},
                                                         {304, "Not Modified"},
                                                         {400, "Bad Request"},
                                                         {401, "Unauthorized"},
                                                         {403, "Forbidden"},
                                                         {404, "Not Found"},
                                                         {405, "Method Not Allowed"},
                                                         {408, "Request Timeout"},
                                                         {409, "Conflict"},
                                                         {410, "Gone"},
                                                         {412, "Precondition Failed"},
                                                         {413, "Content Too Large"},
                                                         {415, "Unsupported Media Type"},
                                                         {421, "Misdirected Request"},
                                                         {422, "Unprocessable Content"},
                                                         {429, "Too Many Requests"},
                                                         {431, "Request Header Fields Too Large"},
                                                         {500, "Internal Server Error"},
                                                         {501, "Not Implemented"},
                                                         {503, "Service Unavailable"},
                                                         {504, "Gateway Timeout"},
                                                         {507, "Insufficient Storage"},
                                                         {299, "Status"}};
constexpr char kPlainGet[] = "GET / HTTP/1.1\r\n\r\n";
constexpr char kPlainAnswer[] = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

std::string StatusLine(int status) {
  return Text("HTTP/1.1 ", status, " ",
              std::ranges::find(kHttpStatuses, status, &std::pair<int, const char*>::first)->second,
              "\r\n");
}

std::string HttpRefusalBytes(int status) {
  return StatusLine(status) + "Connection: close\r\nContent-Length: 2\r\n\r\nno";
}

class HttpServerTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = HttpServerTrial;
    Steps(60, {&Self::Pipeline});
    Steps(30, {&Self::Stall, &Self::WaitForRoom, &Self::Leave, &Self::ShutDown, &Self::ReadNothing,
               &Self::Crowd});
  }

 private:
  struct Exchange final {
    edge::HttpRequest request;
    std::string tag;
    bool closes = false;
    edge::HttpResponse response;
    Duration delay{0};
  };

  void Open() {
    options_ = {.limits = {400, 10 + Below(300)},
                .connections_max = 2 + Below(3),
                .room_timeout = Seconds(2),
                .idle_timeout = Seconds(Between(20, 25)),
                .header_timeout = Seconds(Between(3, 5)),
                .body_timeout = Seconds(Between(6, 9)),
                .write_timeout = Seconds(Between(10, 15))};
    options_.request_bytes_max = options_.limits.body_bytes_max;
    port_.emplace(environment_, server_network_, options_);
    port_->handler.answer = [](Fiber&, const edge::HttpRequest&) {
      return edge::HttpResponse{200, {}, "ok"};
    };
  }

  std::unique_ptr<runtime::Stream> Send(const std::string& bytes) {
    Given(bytes);
    auto stream = Dial();
    stream->Write(fiber_, bytes).IgnoreError();
    return stream;
  }

  std::string DrawRequest(Exchange& one) {
    edge::HttpRequest& request = one.request;
    request = {PickText({"GET", "HEAD", "POST", "PUT"}),
               PickText({"/", "/a/b", "/?q=1", "/a?u=x://y/z"}),
               {},
               Bytes(UpTo(options_.limits.body_bytes_max)),
               OneIn(4) ? 0 : 1};
    one.tag = Word();
    one.closes = OneIn(5);
    std::string target = request.target;
    if (OneIn(3)) target = "http://server" + target.substr(target.starts_with("/a") ? 0 : Below(2));
    std::string bytes = Text(OneIn(5) ? "\r\n" : "", request.method, " ", target, " HTTP/1.",
                             request.minor_version, "\r\nx-TAG: ", one.tag, "\r\n");
    if (OneIn(2)) bytes += "Host: server\r\n";
    if (request.minor_version == 0) bytes += "Expect: 100-continue\r\n";
    if (one.closes == (request.minor_version == 1))
      bytes += one.closes ? "Connection: close\r\n" : "Connection: keep-alive\r\n";
    if (request.minor_version == 0 || OneIn(2))
      return Text(bytes, "Content-Length: ", request.body.size(), "\r\n\r\n", request.body);
    bytes += "Transfer-Encoding: Chunked\r\n\r\n";
    const size_t size = 1 + Below(100);
    for (size_t at = 0; at < request.body.size(); at += size)
      bytes += Chunk(request.body.substr(at, size));
    return bytes + PickText({"0\r\n\r\n", "0\r\nLate: 1\r\n\r\n"});
  }

  // Returns what the client must receive.
  std::string DrawResponse(Exchange& one) {
    const int status = PickFrom(kHttpStatuses).first;
    const bool has_body = status != 204 && status != 304;
    const bool is_head = one.request.method == "HEAD";
    const bool is_old = one.request.minor_version == 0;
    const bool streams = has_body && !is_head && OneIn(3);
    one.response = {status, {}, Bytes(OneIn(4) ? 0 : Below(600))};
    one.response.headers.Add("Tag", one.tag);
    one.delay = Milliseconds(OneIn(4) ? 1500 : 0);
    one.closes |= streams && is_old;
    std::string bytes =
        Text(StatusLine(status), one.closes ? "Connection: close\r\n" : "",
             streams && !is_old ? "Transfer-Encoding: chunked\r\n" : "", "Tag: ", one.tag, "\r\n",
             is_old && !one.closes ? "Connection: keep-alive\r\n" : "");
    if (!has_body) return bytes + "\r\n";
    if (!streams)
      return Text(bytes, "Content-Length: ", one.response.body.size(), "\r\n\r\n",
                  is_head ? "" : one.response.body);
    std::deque<std::string> pieces(Below(4));
    for (std::string& piece : pieces) piece = Bytes(Below(3) * 40);
    one.response.more = OneByOne(pieces);
    pieces.push_front(one.response.body);
    const bool breaks = OneIn(5);
    if (breaks || OneIn(2)) one.response.is_complete = [breaks] { return !breaks; };
    bytes += one.response.is_complete ? "\r\n" : "X-Accel-Buffering: no\r\n\r\n";
    for (const std::string& piece : pieces) bytes += is_old || piece.empty() ? piece : Chunk(piece);
    one.closes |= breaks;
    return is_old || breaks ? bytes : bytes + Chunk("");
  }

  std::pair<std::string, int> DrawMalformed() {
    const std::string post = "POST / HTTP/1.1\r\n";
    const std::string chunked = "Transfer-Encoding: chunked\r\n\r\n";
    const std::string too_long(options_.limits.body_bytes_max + 1, 'x');
    return Pick<std::pair<std::string, int>>(
        {{"GET /\x01 HTTP/1.1\r\n\r\n", 400},
         {post + "Host: a\r\nHost: b\r\n\r\n", 400},
         {post + "Content-Length: x\r\n\r\n", 400},
         {"POST / HTTP/1.0\r\n" + chunked, 400},
         {post + chunked + "zz\r\n\r\n", 400},
         {post + "Transfer-Encoding: gzip\r\n\r\n", 501},
         {post + "Transfer-Encoding: gzip\r\n" + chunked, 501},
         {post + "A: " + std::string(900, 'a') + "\r\n\r\n", 431},
         {post + chunked + "1;" + std::string(900, 'a'), 431},
         {Text(post, "Content-Length: ", too_long.size(), "\r\n\r\n", too_long), 413},
         {post + chunked + Chunk(too_long) + Chunk(""), 413}});
  }

  edge::HttpResponse Answer(Fiber& fiber, const edge::HttpRequest& request) {
    Expect("the handler gets only valid requests, once", !exchanges_.empty());
    const Exchange one = exchanges_.front();
    exchanges_.pop_front();
    Equal("the method", request.method, one.request.method == "HEAD" ? "GET" : one.request.method);
    Equal("the target", request.target, one.request.target);
    Equal("the request's body", request.body, one.request.body);
    Equal("a header", request.headers.Find("X-Tag").value_or(""), one.tag);
    Expect("a trailer is not a header", !request.headers.Find("Late"));
    Expect("the handler knows the peer",
           request.peer.starts_with("client:") && !request.is_encrypted);
    fiber.SleepFor(one.delay);
    return one.response;
  }

  void Pipeline() {
    Open();
    port_->handler.answer = std::bind_front(&HttpServerTrial::Answer, this);
    std::string sent;
    std::string wanted;
    Duration time{0};
    bool closes = false;
    while (!closes && exchanges_.size() < 4 && !OneIn(4)) {
      Exchange& one = exchanges_.emplace_back();
      sent += DrawRequest(one);
      wanted += DrawResponse(one);
      time += one.delay;
      closes = one.closes;
    }
    if (!closes && !OneIn(4)) {
      const auto [bytes, status] = DrawMalformed();
      sent += bytes;
      wanted += HttpRefusalBytes(status);
      closes = true;
    }
    ExpectEnd(*Send(sent), wanted, closes ? time : time + options_.idle_timeout);
    Sleep();
    Equal("open HTTP connections", port_->server.connections(), 0);
  }

  void ExpectEnd(runtime::Stream& stream, const std::string& bytes, Duration time) {
    const MonoTime begun = now();
    Equal("the HTTP server's bytes", Receive(fiber_, stream, Seconds(100)).bytes, bytes);
    Lasted("the time until the HTTP server closes", begun, time);
  }

  void Stall() {
    Open();
    const std::string head = "PUT / HTTP/1.1\r\nContent-Length: 5\r\n\r\n";
    const size_t size = OneIn(2) ? 1 + Below(head.size()) : head.size() + Below(5);
    const auto stream = Send((head + "hello").substr(0, size));
    if (OneIn(3)) {
      stream->CloseWrite();
      return ExpectEnd(*stream, "", Duration(0));
    }
    ExpectEnd(*stream, HttpRefusalBytes(408),
              size < head.size() ? options_.header_timeout : options_.body_timeout);
    Sleep(Seconds(1) + kMoment);
    Equal("connections of refused clients", port_->server.connections(), 0);
  }

  void WaitForRoom() {
    Open();
    const size_t held = options_.request_bytes_max - 5;
    const auto first =
        Send(Text("PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: ", held, "\r\n\r\n"));
    Equal("the answer to Expect", Receive(fiber_, *first, kMoment).bytes,
          "HTTP/1.1 100 Continue\r\n\r\n");
    const auto second =
        Send("PUT / HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello" +
             PickText({"PUT / HTTP/1.1\r\nContent-Length: 6\r\n\r\nhello!",
                       "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"}));
    if (OneIn(2))
      return ExpectEnd(*second, kPlainAnswer + HttpRefusalBytes(503), options_.room_timeout);
    Equal("the answer to a body that fits", Receive(fiber_, *second, Seconds(1)).bytes,
          kPlainAnswer);
    Ok("a write", first->Write(fiber_, Bytes(held)));
    for (runtime::Stream* stream : {first.get(), second.get()})
      Equal("the answer once there is room", Receive(fiber_, *stream, kMoment).bytes, kPlainAnswer);
  }

  void Leave() {
    Open();
    fiber::Event unwound;
    port_->handler.answer = [&](Fiber& fiber, const edge::HttpRequest&) {
      const absl::Cleanup end = [&] { unwound.Set(); };
      fiber.SleepFor(Seconds(100));
      return edge::HttpResponse();
    };
    const MonoTime begun = now();
    const auto stream = Send(kPlainGet);
    const Duration stay = Milliseconds(Pick({300, 3000, 40'000}));
    Sleep(stay);
    OneIn(2) ? stream->Abort() : stream->CloseWrite();
    unwound.Wait(fiber_);
    Lasted("a handler whose client has left", begun, std::max(stay, Seconds(1)));
  }

  void ShutDown() {
    Open();
    const Duration work = Seconds(Pick({2, 9}));
    const bool streams = OneIn(2);
    const bool is_endless = streams && OneIn(2);
    port_->handler.answer = [=](Fiber& fiber, const edge::HttpRequest&) {
      edge::HttpResponse response{200, {}, "ok"};
      const auto finish = [work](Fiber& own) {
        own.SleepFor(work);
        return std::optional<std::string>();
      };
      if (streams) response.more = finish;
      if (!streams) finish(fiber);
      if (!is_endless) response.is_complete = [] { return true; };
      return response;
    };
    const auto stream = Send(kPlainGet);
    Sleep(Seconds(1));
    const MonoTime begun = now();
    port_->server.Shutdown(fiber_, begun + Seconds(4));
    Lasted("an HTTP shutdown", begun,
           is_endless ? Duration(0) : std::min(work - Seconds(1), Seconds(4)));
    std::string wanted =
        streams ? Text(StatusLine(200), "Transfer-Encoding: chunked\r\n",
                       is_endless ? "X-Accel-Buffering: no\r\n" : "", "\r\n", Chunk("ok"))
                : "";
    if (!is_endless && work < Seconds(5))
      wanted += streams ? Chunk("")
                        : StatusLine(200) + "Connection: close\r\nContent-Length: 2\r\n\r\nok";
    ExpectEnd(*stream, wanted, Duration(0));
    ExpectEnd(*Send(kPlainGet), "", Duration(0));
  }

  void ReadNothing() {
    Open();
    port_->handler.answer = [this](Fiber&, const edge::HttpRequest&) {
      edge::HttpResponse response{200, {}, Bytes(OneIn(2) ? 300'000 : 0)};
      if (response.body.empty() || OneIn(2)) response.more = OneByOne({Bytes(300'000)});
      return response;
    };
    const auto stream = Send(kPlainGet);
    Sleep(options_.write_timeout - kMoment);
    Equal("connections before the write timeout", port_->server.connections(), 1);
    Sleep(2 * kMoment);
    Equal("connections after the write timeout", port_->server.connections(), 0);
  }

  void Crowd() {
    Open();
    std::vector<std::unique_ptr<runtime::Stream>> streams(options_.connections_max);
    for (auto& stream : streams) {
      stream = Send(kPlainGet);
      Equal("the answer within the connection limit", Receive(fiber_, *stream, kMoment).bytes,
            kPlainAnswer);
    }
    ExpectEnd(*Send(kPlainGet), "", Duration(0));
    streams.pop_back();
    Sleep();
    ExpectEnd(*Send(kPlainGet), kPlainAnswer, options_.idle_timeout);
  }

  edge::HttpServerOptions options_;
  std::deque<Exchange> exchanges_;
  std::optional<HttpPort> port_;
};

}  // namespace

void TryHttpServer(const Setup& setup) { HttpServerTrial(setup).Run(); }

}  // namespace lockstep::components
