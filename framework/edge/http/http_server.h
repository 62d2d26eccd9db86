// HttpServer: accepts connections and has a handler answer what they ask.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_SERVER_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_SERVER_H_

#include <cstddef>
#include <memory>

#include "absl/strings/string_view.h"
#include "framework/base/limits.h"
#include "framework/base/time.h"
#include "framework/edge/http/http_message.h"
#include "framework/edge/memory_budget.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"
#include "framework/runtime/trace.h"

namespace lockstep::edge {

struct HttpServerOptions final {
  HttpLimits limits;
  size_t connections_max = 1000;
  // Bodies that have begun to arrive and are not answered, of all connections.
  size_t request_bytes_max = limits::kRequestBytesHeldMax;
  Duration room_timeout = Seconds(5);     // for room for a body
  Duration idle_timeout = Seconds(120);   // between two requests
  Duration header_timeout = Seconds(10);  // from a header's first byte to its last
  Duration body_timeout = Seconds(60);
  Duration write_timeout = Seconds(30);  // for an answer, or a piece of a long one
};

// HTTP/1.1, one request after the other on a connection. Who stalls is cut off by the timeouts;
// what is malformed or too large is refused in the handler's words, and the connection is closed.
// One per shard.
//
// Destroying it unwinds every call at its suspension point, so declare it after everything that the
// handler uses.
class HttpServer final {
 public:
  // All but the options are borrowed.
  HttpServer(fiber::Scheduler& scheduler, runtime::Trace& trace, HttpHandler& handler,
             const HttpServerOptions& options = {});
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;
  ~HttpServer();

  // Accepts connections until the listener is closed or the server shut down. Several fibers may
  // serve, one listener each.
  void Serve(Fiber& fiber, runtime::Listener& listener);
  // Serves one connection to its end, in the calling fiber. For whoever accepted it, and has
  // perhaps read its first bytes to see what it speaks.
  void ServeConnection(Fiber& fiber, std::unique_ptr<runtime::Stream> stream,
                       absl::string_view already_read);

  // From now on nothing new is answered, and answers without end are cut off. Does not suspend.
  void Drain();
  // Drains, waits for open requests until `deadline`, then cuts off what is left. The caller is no
  // handler of this server.
  void Shutdown(Fiber& fiber, MonoTime deadline);

  size_t connections() const { return connections_.size(); }

 private:
  struct Connection;
  struct Call;

  // False: the connection is over.
  bool ReadRequest(Fiber& fiber, Connection& connection);
  bool ReadSome(Fiber& fiber, Connection& connection, MonoTime deadline);
  bool Answer(Fiber& fiber, Connection& connection);
  // What Answer does in a fiber of its own.
  void Handle(Fiber& fiber, Connection& connection, Call& call);
  bool Send(Fiber& fiber, Connection& connection, const HttpResponse& response,
            const HttpFraming& framing);
  bool Write(Fiber& fiber, Connection& connection, std::string_view bytes);
  void AwaitClientsEnd(Fiber& fiber, Connection& connection, Call& call);
  void Refuse(Fiber& fiber, Connection& connection, const HttpRefusal& refusal);

  fiber::Scheduler& scheduler_;
  runtime::Trace& trace_;
  HttpHandler& handler_;
  const HttpServerOptions options_;
  MemoryBudget bodies_;
  fiber::ListLink calls_;
  bool is_draining_ = false;
  fiber::WaitQueue ended_;
  fiber::Scope connections_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_SERVER_H_
