#include "framework/node/threads/port_dispatcher.h"

#include <string>
#include <utility>

#include "framework/node/timeouts.h"
#include "framework/runtime/movable_stream.h"

namespace lockstep::replica {

PortPlan PlanPort(const GroupOptions& options, const edge::GrpcRegistry& registry) {
  PortPlan plan{options.group, options.client_port, options.measures_calls};
  for (const auto& [name, method] : registry.methods()) {
    plan.methods.push_back(
        {name, method.unary != nullptr, method.takes_one_message, method.thread_service});
  }
  return plan;
}

PortDispatcher::PortDispatcher(runtime::Environment& environment, ClientThreads& threads,
                               PortPlan plan, edge::GrpcServer& server, edge::SharedPort& port)
    : mailbox_(environment.mailbox),
      threads_(threads),
      server_(server),
      port_(port),
      id_(threads.NewPortId()),
      self_(std::make_shared<PortDispatcher*>(this)),
      forwarded_calls_(threads.count()) {
  plan.budget.Bind(server.budget(), threads.count() + 1);
  port.SetDispatcher(*this);
  const auto shared = std::make_shared<const PortPlan>(std::move(plan));
  for (uint32_t thread = 0; thread < threads.count(); ++thread) {
    const auto here = std::make_shared<Relay*>();
    const auto there = std::make_shared<Relay*>();
    relays_.push_back(
        std::make_unique<Relay>(environment, server, here, threads.IdOf(thread), there));
    threads.Post(mailbox_, thread,
                 [&threads, id = id_, shared, here, there](ClientThreads::Local& local) {
                   const ThreadContext context{local.environment, threads.directory(),
                                               shared->group, threads.count()};
                   local.ports[id] =
                       std::make_unique<ThreadPort>(context, *shared, local.monitor, there, here);
                 });
  }
}

PortDispatcher::~PortDispatcher() {
  *self_ = nullptr;
  for (uint32_t thread = 0; thread < threads_.count(); ++thread) {
    threads_.Post(mailbox_, thread,
                  [id = id_](ClientThreads::Local& local) { local.ports.erase(id); });
  }
}

bool PortDispatcher::Take(std::unique_ptr<runtime::Stream>& stream) {
  if (!runtime::DetachStream(*stream)) return false;
  ++connections_;
  threads_.HandOver(mailbox_, id_, std::move(stream), [self = self_](Handover handover) {
    if (*self != nullptr) (*self)->OnLeft(std::move(handover));
  });
  return true;
}

void PortDispatcher::OnLeft(Handover handover) {
  --connections_;
  if (handover.greeting.empty() || !runtime::AttachStream(*handover.stream, nullptr).ok()) return;
  port_.Adopt(std::move(handover.stream), std::move(handover.greeting));
}

void PortDispatcher::AwaitThreads(Fiber& fiber, fiber::Semaphore& answers,
                                  MonoTime deadline) const {
  for (uint32_t thread = 0; thread < threads_.count(); ++thread) answers.Acquire(fiber, deadline);
}

void PortDispatcher::Shutdown(Fiber& fiber, MonoTime until) {
  const auto answers = std::make_shared<fiber::Semaphore>(0);
  const auto drain = [id = id_, until, answers](ClientThreads::Local& local) {
    local.ports.at(id)->Drain(until, [&back = local.environment.mailbox, answers] {
      back.Post(ShardId(0), [answers] { answers->Release(); });
    });
  };
  for (uint32_t thread = 0; thread < threads_.count(); ++thread)
    threads_.Post(mailbox_, thread, drain);
  port_.Shutdown(fiber, until);
  AwaitThreads(fiber, *answers, until);
}

void PortDispatcher::CollectMetrics(Fiber& fiber, edge::MetricText& text) {
  const auto answers = std::make_shared<fiber::Semaphore>(0);
  for (uint32_t thread = 0; thread < threads_.count(); ++thread) {
    threads_.Post(
        mailbox_, thread, [id = id_, self = self_, thread, answers](ClientThreads::Local& local) {
          auto deliver = [self, thread, answers, report = local.ports.at(id)->TakeReport()] {
            if (*self != nullptr) (*self)->OnReport(thread, report);
            answers->Release();
          };
          local.environment.mailbox.Post(ShardId(0), std::move(deliver));
        });
  }
  AwaitThreads(fiber, *answers, fiber.now() + kLocalTimeout);
  for (uint32_t thread = 0; thread < threads_.count(); ++thread) {
    const edge::MetricLabels labels = {{"thread", std::to_string(thread)}};
    text.Gauge("lockstep_client_thread_connections", "Open connections of a client thread",
               threads_.connections(thread), labels);
    text.Counter("lockstep_client_thread_forwarded_calls_total",
                 "Calls that a client thread passed to shard 0", forwarded_calls_[thread], labels);
  }
}

void PortDispatcher::OnReport(uint32_t thread, const ThreadPort::Report& report) {
  size_t next = 0;
  for (const auto& [name, method] : server_.registry().methods())
    method.counts->Add(report.calls.at(next++));
  for (const auto& apply : report.services) apply();
  forwarded_calls_[thread] = report.forwarded_calls;
  threads_.SetTotals(thread, report.requests);
}

}  // namespace lockstep::replica
