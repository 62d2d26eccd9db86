#include "framework/edge/http/http_server.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/tunable.h"
#include "framework/edge/accept_loop.h"

namespace lockstep::edge {
namespace {

constexpr limits::Tunable<size_t> kRequestReadBytes{"http.read_bytes", size_t{16} * 1024, 1, 512};
// What the write timeout is for; a larger answer may take longer.
constexpr limits::Tunable<size_t> kAnswerWriteBytesMax{"http.write_bytes", size_t{1024} * 1024, 64,
                                                       1024};
// A body up to that size is copied behind its header, to be sent with it.
constexpr limits::Tunable<size_t> kCopiedBytesMax{"http.copied_body_bytes", size_t{64} * 1024, 0,
                                                  256};
// A handler that takes longer ends when its client does.
constexpr Duration kPatience = Seconds(1);
// A client that was refused still sends for a moment; a reset would swallow the answer.
constexpr Duration kRefusalLinger = Seconds(1);

// Some of etcd's clients parse each chunk of a stream as one JSON value.
std::string EncodeChunkPerLine(std::string_view lines) {
  std::string chunks;
  while (!lines.empty()) {
    const size_t size = std::min(lines.find('\n'), lines.size() - 1) + 1;
    chunks += EncodeChunk(lines.substr(0, size));
    lines.remove_prefix(size);
  }
  return chunks;
}

}  // namespace

struct HttpServer::Connection final {
  Connection(std::unique_ptr<runtime::Stream> s, MemoryBudget& b, const HttpLimits& limits)
      : stream(std::move(s)), bodies(b), reader(HttpReader::Side::kServer, limits) {}
  ~Connection() { ReleaseBody(); }
  void ReleaseBody() { bodies.Release(std::exchange(held_bytes, 0)); }

  std::unique_ptr<runtime::Stream> stream;
  MemoryBudget& bodies;
  HttpReader reader;
  size_t held_bytes = 0;
};

// A request that is being answered.
struct HttpServer::Call final : fiber::ListLink {
  explicit Call(HttpServer& owner) : server(owner) { InsertBefore(server.calls_); }
  ~Call() { server.ended_.WakeAll(); }

  HttpServer& server;
  fiber::Event over;
  bool is_endless = false;
  bool reads = false;       // the connection, by itself
  bool keep_alive = false;  // once it is over
};

HttpServer::HttpServer(fiber::Scheduler& scheduler, runtime::Trace& trace, HttpHandler& handler,
                       const HttpServerOptions& options)
    : scheduler_(scheduler),
      trace_(trace),
      handler_(handler),
      options_(options),
      bodies_(options.request_bytes_max),
      connections_(scheduler) {}

HttpServer::~HttpServer() { connections_.Cancel(); }

void HttpServer::Serve(Fiber& fiber, runtime::Listener& listener) {
  AcceptAll(fiber, listener, trace_, "http.accept",
            [this](std::unique_ptr<runtime::Stream> stream) {
              if (is_draining_) return false;
              if (connections_.size() >= options_.connections_max) {
                trace_.Emit(runtime::TraceLevel::kWarning, "http.connection.refused",
                            {{"peer", stream->peer()}, {"connections", connections_.size()}});
                return true;
              }
              SpawnWith(connections_, "http.connection", std::move(stream),
                        [this](Fiber& serving, std::unique_ptr<runtime::Stream> own) {
                          ServeConnection(serving, std::move(own), absl::string_view());
                        });
              return true;
            });
}

void HttpServer::ServeConnection(Fiber& fiber, std::unique_ptr<runtime::Stream> stream,
                                 absl::string_view already_read) {
  Connection connection(std::move(stream), bodies_, options_.limits);
  connection.reader.Feed({already_read.data(), already_read.size()});
  while (!is_draining_) {
    if (!ReadRequest(fiber, connection)) return;
    if (!Answer(fiber, connection)) return;
  }
}

bool HttpServer::ReadSome(Fiber& fiber, Connection& connection, MonoTime deadline) {
  char bytes[kRequestReadBytes.usual()];
  connection.stream->SetReadDeadline(deadline);
  const absl::StatusOr<size_t> count =
      connection.stream->Read(fiber, absl::MakeSpan(bytes, kRequestReadBytes()));
  if (count.ok() && *count > 0) {
    connection.reader.Feed({bytes, *count});
    return true;
  }
  // Who has sent half a request learns why it is not answered.
  if (absl::IsDeadlineExceeded(count.status()) && connection.reader.has_begun())
    Refuse(fiber, connection, {408, "the request did not arrive in time"});
  return false;
}

bool HttpServer::ReadRequest(Fiber& fiber, Connection& connection) {
  HttpReader& reader = connection.reader;
  MonoTime deadline = fiber.now() + options_.idle_timeout;
  while (!reader.has_begun()) {
    if (!ReadSome(fiber, connection, deadline)) return false;
  }
  deadline = fiber.now() + options_.header_timeout;
  while (!reader.has_header() && !reader.refusal()) {
    if (!ReadSome(fiber, connection, deadline)) return false;
  }
  if (!reader.refusal()) {
    const size_t bytes = std::min(reader.body_bytes_announced(), options_.limits.body_bytes_max);
    if (!bodies_.Acquire(fiber, bytes, fiber.now() + options_.room_timeout)) {
      Refuse(fiber, connection, {503, "too many requests are under way"});
      return false;
    }
    CHECK_EQ(connection.held_bytes, 0u) << "the previous body is still counted";
    connection.held_bytes = bytes;
  }
  deadline = fiber.now() + options_.body_timeout;
  bool asked = false;
  while (!reader.is_done() && !reader.refusal()) {
    if (reader.expects_continue() && !std::exchange(asked, true)) {
      connection.stream->SetWriteDeadline(deadline);
      const absl::string_view go_on(kHttpContinue.data(), kHttpContinue.size());
      if (!connection.stream->Write(fiber, go_on).ok()) return false;
    }
    if (!ReadSome(fiber, connection, deadline)) return false;
  }
  if (!reader.refusal()) return true;
  Refuse(fiber, connection, *reader.refusal());
  return false;
}

// Beside a handler that takes long the connection is read on, as nothing else tells that the client
// has gone, and that nobody waits for what it is doing.
bool HttpServer::Answer(Fiber& fiber, Connection& connection) {
  Call call(*this);
  fiber::Scope helpers(scheduler_);
  helpers.Spawn("http.call", [&](Fiber& answering) { Handle(answering, connection, call); });
  if (!call.over.Wait(fiber, fiber.now() + kPatience)) {
    if (!call.reads) {
      helpers.Spawn("http.watch",
                    [&](Fiber& watching) { AwaitClientsEnd(watching, connection, call); });
    }
    call.over.Wait(fiber);
  }
  return call.keep_alive;
}

void HttpServer::Handle(Fiber& fiber, Connection& connection, Call& call) {
  bool keep_alive = false;
  HttpRequest request = connection.reader.TakeRequest(&keep_alive);
  request.peer = connection.stream->peer();
  request.is_encrypted = connection.stream->is_encrypted();
  // [RFC 9110 9.3.2] The answer to GET, without its body.
  const bool is_head = request.method == "HEAD";
  if (is_head) request.method = "GET";
  HttpResponse response = handler_.Handle(fiber, request);
  // An answer may go on for days, and the budget no longer counts the body.
  std::string().swap(request.body);
  connection.ReleaseBody();
  if (is_head) response.more = nullptr;
  call.is_endless = (response.more && !response.is_complete) || response.take_over;
  if (response.take_over) {
    call.reads = true;
    if (Write(fiber, connection, EncodeHead(response, {}))) {
      response.take_over(fiber, *connection.stream);
      connection.stream->CloseWrite();
    }
    return call.over.Set();
  }
  // Otherwise nginx passes a response on only when its buffer is full.
  if (call.is_endless && !response.headers.Find("X-Accel-Buffering"))
    response.headers.Add("X-Accel-Buffering", "no");
  const bool is_old = request.minor_version == 0;
  HttpFraming framing{.keep_alive = keep_alive && !is_draining_,
                      .is_chunked = response.more && !is_old};
  if (response.more && is_old) framing.keep_alive = false;
  // [RFC 9112 9.3] It is for HTTP/1.0 that somebody has to say so.
  if (framing.keep_alive && is_old) response.headers.Add("Connection", "keep-alive");
  const bool is_sent = is_head ? Write(fiber, connection, EncodeHead(response, framing))
                               : Send(fiber, connection, response, framing);
  if (is_sent && !framing.keep_alive) connection.stream->CloseWrite();
  call.keep_alive = is_sent && framing.keep_alive;
  call.over.Set();
}

bool HttpServer::Send(Fiber& fiber, Connection& connection, const HttpResponse& response,
                      const HttpFraming& framing) {
  std::string head = EncodeHead(response, framing);
  if (!response.more) {
    const std::string_view body = HasBody(response) ? std::string_view(response.body) : "";
    if (body.size() > kCopiedBytesMax())
      return Write(fiber, connection, head) && Write(fiber, connection, body);
    return Write(fiber, connection, head.append(body));
  }
  const bool has_json_lines =
      !response.is_complete && response.headers.Find("Content-Type") == "application/json";
  const auto framed = [&](const std::string& piece) {
    if (framing.is_chunked && has_json_lines) return EncodeChunkPerLine(piece);
    return framing.is_chunked ? EncodeChunk(piece) : piece;
  };
  // (An empty chunk would be the last one.)
  if (!response.body.empty()) head += framed(response.body);
  if (!Write(fiber, connection, head)) return false;
  while (const std::optional<std::string> piece = response.more(fiber)) {
    if (!piece->empty() && !Write(fiber, connection, framed(*piece))) return false;
  }
  if (response.is_complete && !response.is_complete()) return false;
  return !framing.is_chunked || Write(fiber, connection, EncodeChunk(""));
}

bool HttpServer::Write(Fiber& fiber, Connection& connection, std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string_view some = bytes.substr(0, kAnswerWriteBytesMax());
    connection.stream->SetWriteDeadline(fiber.now() + options_.write_timeout);
    if (!connection.stream->Write(fiber, {some.data(), some.size()}).ok()) return false;
    bytes.remove_prefix(some.size());
  }
  return true;
}

void HttpServer::AwaitClientsEnd(Fiber& fiber, Connection& connection, Call& call) {
  char bytes[kRequestReadBytes.usual()];
  connection.stream->SetReadDeadline(kNoDeadline);
  const auto count = connection.stream->Read(fiber, absl::MakeSpan(bytes, kRequestReadBytes()));
  if (!count.ok() || *count == 0) return call.over.Set();
  // The next request, early. One piece of it is enough to hold: from now on only a write that fails
  // tells that the client has gone.
  connection.reader.Feed({bytes, *count});
}

void HttpServer::Refuse(Fiber& fiber, Connection& connection, const HttpRefusal& refusal) {
  if (!Send(fiber, connection, handler_.Refuse(refusal), {.keep_alive = false})) return;
  connection.stream->CloseWrite();
  connection.stream->SetReadDeadline(fiber.now() + kRefusalLinger);
  char ignored[kRequestReadBytes.usual()];
  for (;;) {
    const auto count = connection.stream->Read(fiber, absl::MakeSpan(ignored, sizeof(ignored)));
    if (!count.ok() || *count == 0) return;
  }
}

void HttpServer::Drain() {
  is_draining_ = true;
  for (fiber::ListLink* link = calls_.next; link != &calls_; link = link->next) {
    Call* const call = static_cast<Call*>(link);
    if (call->is_endless) call->over.Set();
  }
}

void HttpServer::Shutdown(Fiber& fiber, MonoTime deadline) {
  Drain();
  while (calls_.linked() && ended_.Wait(fiber, deadline)) {
  }
  connections_.Cancel();
}

}  // namespace lockstep::edge
