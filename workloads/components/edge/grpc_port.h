// GrpcPort: a gRPC server at server:80, by itself or on a port that it shares with HTTP/1.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_GRPC_PORT_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_GRPC_PORT_H_

#include <memory>
#include <optional>
#include <string>

#include "framework/edge/shared_port.h"
#include "workloads/components/http_port.h"

namespace lockstep::components {

inline constexpr char kUnaryEcho[] = "/t.Echo/Unary";
inline constexpr char kStreamEcho[] = "/t.Echo/Stream";
// Like kStreamEcho, without a fiber.
inline constexpr char kKeptEcho[] = "/t.Echo/Kept";
// Takes a number of milliseconds.
inline constexpr char kSleepMethod[] = "/t.Echo/Sleep";

struct GrpcPort final {
  GrpcPort(runtime::Environment& environment, runtime::Network& network,
           const edge::GrpcServerOptions& options, bool is_shared);

  void Shutdown(Fiber& fiber, MonoTime deadline);
  // Names the calls, handlers and budgets that are in use. Empty for an idle server.
  std::string InUse() const;

  int running = 0;  // handlers and keepers of the methods above
  HttpFunction pages;
  edge::GrpcRegistry registry;
  std::unique_ptr<runtime::Listener> listener;
  edge::GrpcServer server;
  edge::HttpServer http;
  std::optional<edge::SharedPort> shared;
  fiber::Scope accepting;
};

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_GRPC_PORT_H_
