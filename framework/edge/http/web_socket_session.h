// WebSocketSession: a connection on which two sides exchange messages [RFC 6455].
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_SESSION_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_SESSION_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/http/web_socket.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/network.h"

namespace lockstep::edge {

// The server's side. One fiber reads, and answers pings on the way; another may write.
class WebSocketSession final {
 public:
  // Borrows the stream, behind whose HTTP answer it begins.
  WebSocketSession(runtime::Stream& stream, size_t message_bytes_max)
      : stream_(stream), reader_(message_bytes_max) {}
  // Also counts messages in `budget`, each until the next Read. A client is told to try again later
  // if there is no room for its message, or if it stalls within one while room is short.
  WebSocketSession(runtime::Stream& stream, size_t message_bytes_max, GrpcBudget& budget)
      : stream_(stream), reader_(message_bytes_max), charge_(std::in_place, budget) {}
  WebSocketSession(const WebSocketSession&) = delete;
  WebSocketSession& operator=(const WebSocketSession&) = delete;

  // The client's next message, text or not. Nothing: it has gone, or does not keep to the rules,
  // which it is told. Suspends.
  std::optional<std::string> Read(Fiber& fiber);
  // False: the client has gone, or takes nothing any more. Both suspend.
  bool Write(Fiber& fiber, std::string_view text);
  void Close(Fiber& fiber, WebSocketEnd end);

 private:
  // Feeds the reader once. False: the connection is over.
  bool Receive(Fiber& fiber);
  bool Send(Fiber& fiber, const std::string& frame);

  runtime::Stream& stream_;
  WebSocketReader reader_;
  std::optional<RequestCharge> charge_;
  fiber::Semaphore writing_{1};
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_WEB_SOCKET_SESSION_H_
