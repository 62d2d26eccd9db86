// HttpPort: an HTTP server whose handler is a function.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_HTTP_PORT_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_HTTP_PORT_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_format.h"
#include "framework/edge/http/http_server.h"
#include "framework/runtime/environment.h"

namespace lockstep::components {

struct HttpFunction final : edge::HttpHandler {
  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    return answer(fiber, request);
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return {refusal.status, {}, "no"};
  }

  std::function<edge::HttpResponse(Fiber&, const edge::HttpRequest&)> answer;
};

// Listens at server:80.
struct HttpPort final {
  HttpPort(runtime::Environment& environment, runtime::Network& network,
           const edge::HttpServerOptions& options = {})
      : listener(network.Listen("server:80").value()),
        server(environment.scheduler, environment.trace, handler, options),
        accepting(environment.scheduler) {
    accepting.Spawn("trial.accept", [this](Fiber& fiber) { server.Serve(fiber, *listener); });
  }

  HttpFunction handler;
  std::unique_ptr<runtime::Listener> listener;
  edge::HttpServer server;
  fiber::Scope accepting;
};

// For HttpResponse::more.
inline auto OneByOne(std::deque<std::string> pieces) {
  return [rest = std::move(pieces)](Fiber&) mutable -> std::optional<std::string> {
    if (rest.empty()) return std::nullopt;
    std::string piece = std::move(rest.front());
    rest.pop_front();
    return piece;
  };
}

inline std::string Chunk(const std::string& piece) {
  return absl::StrFormat("%x\r\n%s\r\n", piece.size(), piece);
}

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_HTTP_PORT_H_
