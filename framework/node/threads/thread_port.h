// ThreadPort: the part of a client port that runs on one client thread.
#ifndef LOCKSTEP_FRAMEWORK_NODE_THREADS_THREAD_PORT_H_
#define LOCKSTEP_FRAMEWORK_NODE_THREADS_THREAD_PORT_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "framework/node/port_budget.h"
#include "framework/node/threads/forwarded_http.h"
#include "framework/node/threads/relay.h"
#include "framework/node/threads/thread_service.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::replica {

// What shard 0 tells all threads about a port. Immutable.
struct PortPlan final {
  struct Method final {
    std::string name;
    bool is_unary;
    bool takes_one_message;
    std::shared_ptr<const ThreadServiceFactory> service;  // null: its calls are forwarded
  };

  GroupId group;
  edge::GrpcServerOptions options;
  bool measures_calls = false;
  std::vector<Method> methods{};
  PortBudget budget{};
};

// A detached connection on its way to a client thread. It comes back with a greeting if it speaks
// HTTP/1.1.
struct Handover final {
  std::unique_ptr<runtime::Stream> stream;
  std::string greeting{};
};

class ThreadPort final {
 public:
  struct Report final {
    std::vector<edge::GrpcCounts>
        calls;  // since the last report, in the order of the methods' names
    std::vector<std::function<void()>> services;
    uint64_t forwarded_calls = 0;
    telemetry::RequestTotals requests;  // of all ports of the thread
  };

  // `monitor` is borrowed, and may be null.
  ThreadPort(const ThreadContext& context, const PortPlan& plan, telemetry::RequestMonitor* monitor,
             Relay::Handle own_end, Relay::Handle shard_end);

  // Holds `handover` for as long as the connection is on this thread. Does not suspend.
  void Serve(std::shared_ptr<Handover> handover);
  // Begins GrpcServer::Shutdown, and calls `done` after it. Does not suspend.
  void Drain(MonoTime until, std::function<void()> done);
  Report TakeReport();

 private:
  void MakeServices(const ThreadContext& context, const PortPlan& plan);
  void AddMethod(const PortPlan::Method& method);
  void ServeConnection(Fiber& fiber, Handover& handover);

  runtime::Environment& environment_;
  telemetry::RequestMonitor* const monitor_;
  std::vector<std::unique_ptr<ThreadService>> services_;
  edge::GrpcRegistry local_;  // the services' handlers
  edge::GrpcRegistry all_;
  edge::GrpcServer server_;
  Relay relay_;
  ForwardedHttp http_{relay_};
  fiber::Scope connections_;
  fiber::Scope draining_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_THREADS_THREAD_PORT_H_
