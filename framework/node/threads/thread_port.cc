#include "framework/node/threads/thread_port.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/edge/shared_port.h"
#include "framework/node/threads/forwarded_call.h"
#include "framework/node/threads/forwarded_stream.h"
#include "framework/runtime/movable_stream.h"

namespace lockstep::replica {
namespace {

edge::UnaryHandler LocalOrForwarded(const edge::GrpcMethod* local, Relay& relay) {
  return [local, &relay](Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
    if (local != nullptr) {
      edge::GrpcStatus status = local->unary(fiber, request, response);
      if (status.code != edge::kForwardToShard) return status;
    }
    return ForwardUnary(fiber, relay, request, response);
  };
}

}  // namespace

ThreadPort::ThreadPort(const ThreadContext& context, const PortPlan& plan,
                       telemetry::RequestMonitor* monitor, Relay::Handle own_end,
                       Relay::Handle shard_end)
    : environment_(context.environment),
      monitor_(monitor),
      server_(environment_.scheduler, environment_.trace, all_, plan.options),
      relay_(environment_, server_, std::move(own_end), ShardId(0), std::move(shard_end)),
      connections_(environment_.scheduler),
      draining_(environment_.scheduler) {
  plan.budget.Bind(server_.budget(), context.thread_count + 1);
  MakeServices(context, plan);
  if (monitor_ != nullptr) monitor_->Observe(plan.group, local_);
  for (const PortPlan::Method& method : plan.methods) AddMethod(method);
  if (plan.measures_calls) all_.MeasureTimes();
  all_.SetHttp(http_);
}

void ThreadPort::MakeServices(const ThreadContext& context, const PortPlan& plan) {
  std::vector<const ThreadServiceFactory*> made;
  for (const PortPlan::Method& method : plan.methods) {
    if (method.service == nullptr || std::ranges::count(made, method.service.get()) > 0) continue;
    made.push_back(method.service.get());
    services_.emplace_back(method.service->Make(context))->Register(local_);
  }
}

void ThreadPort::AddMethod(const PortPlan::Method& method) {
  const edge::GrpcMethod* local = nullptr;
  if (method.service != nullptr) {
    local = local_.Find(method.name);
    CHECK(local != nullptr && (local->unary != nullptr) == method.is_unary)
        << "ThreadService::Register adds no matching handler for " << method.name;
  }
  if (method.is_unary) return all_.AddUnary(method.name, LocalOrForwarded(local, relay_));
  const edge::StreamHandler forward = [this](Fiber&, const edge::GrpcRequest& request,
                                             edge::GrpcServerStream& stream) {
    stream.KeepOpen(ForwardStream(relay_, request));
    return edge::GrpcStatus();
  };
  all_.AddStreaming(method.name, local != nullptr ? local->streaming : forward,
                    method.takes_one_message);
}

void ThreadPort::Serve(std::shared_ptr<Handover> handover) {
  if (connections_.cancelled()) return;
  connections_.Spawn("port.read", [this, handover = std::move(handover)](Fiber& fiber) {
    ServeConnection(fiber, *handover);
  });
}

void ThreadPort::ServeConnection(Fiber& fiber, Handover& handover) {
  std::unique_ptr<runtime::Stream> stream = std::move(handover.stream);
  if (const absl::Status attached = runtime::AttachStream(*stream, &environment_); !attached.ok()) {
    return environment_.trace.Emit(runtime::TraceLevel::kWarning, "grpc.accept",
                                   {{"error", attached.message()}});
  }
  std::string greeting = edge::ReadGreeting(fiber, *stream, server_.options().preface_timeout);
  if (greeting.empty()) return;
  if (edge::SpokenBy(greeting) == edge::Spoken::kHttp2)
    return server_.ServeConnection(fiber, std::move(stream), greeting);
  if (runtime::DetachStream(*stream)) handover = {std::move(stream), std::move(greeting)};
}

void ThreadPort::Drain(MonoTime until, std::function<void()> done) {
  draining_.Spawn("port.drain", [this, until, done = std::move(done)](Fiber& fiber) {
    server_.Shutdown(fiber, until);
    connections_.Cancel();
    if (monitor_ != nullptr) monitor_->Flush(fiber, until);
    done();
  });
}

ThreadPort::Report ThreadPort::TakeReport() {
  Report report;
  for (const auto& [name, method] : all_.methods()) {
    const edge::GrpcCounts& taken = report.calls.emplace_back(std::exchange(*method.counts, {}));
    if (taken.times) method.counts->times.emplace(taken.times->scale());
  }
  for (const auto& service : services_) {
    if (auto apply = service->Report()) report.services.push_back(std::move(apply));
  }
  report.forwarded_calls = relay_.started();
  if (monitor_ != nullptr) report.requests = monitor_->totals();
  return report;
}

}  // namespace lockstep::replica
