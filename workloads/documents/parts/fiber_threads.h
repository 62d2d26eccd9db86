// Fibers in place of the product's threads. Only fibers may call what blocks.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_FIBER_THREADS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_FIBER_THREADS_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "docs-memory/mcp/background_thread.h"
#include "docs-memory/vector/vector_platform.h"
#include "framework/fiber/sync.h"
#include "framework/runtime/environment.h"
#include "workloads/documents/memory_files.h"

namespace lockstep::docs::queries {

// The scope owns the fiber. Cancelling it is a crash.
class FiberThread final : public KeeperThread, public mcp::BackgroundThread {
 public:
  using Lock = KeeperThread::Lock;

  explicit FiberThread(fiber::Scope& scope) : scope_(scope) {}

  void Start(std::function<void(Fiber&)> work) override {
    scope_.Spawn("thread", [this, work](Fiber& fiber) {
      work(fiber);
      ended_.Set();
    });
  }
  void Join() override {
    if (!scope_.cancelled()) ended_.Wait(caller());
  }
  void Wait(Lock& lock, std::optional<std::chrono::milliseconds> timeout,
            const std::function<bool()>& is_ready) override {
    const MonoTime deadline = timeout ? caller().now() + *timeout : kNoDeadline;
    while (!is_ready() && caller().now() < deadline) {
      lock.unlock();
      waiters_.Wait(caller(), deadline);
      lock.lock();
    }
  }
  void Wake() override { waiters_.WakeAll(); }

  void Start(Work work) override {
    Start([this, work](Fiber&) { work(stop_.get_token()); });
  }
  void Stop() override {
    stop_.request_stop();
    Join();
  }
  Time Now() const override { return Time(caller().now() - MonoTime()); }
  void WaitUntil(Lock& lock, const std::stop_token& stop, Time until,
                 const std::function<bool()>& is_ready) override {
    const std::stop_callback on_stop(stop, [this] { Wake(); });
    Wait(lock, std::chrono::ceil<std::chrono::milliseconds>(until - Now()),
         [&] { return stop.stop_requested() || is_ready(); });
  }

 private:
  Fiber& caller() const { return *scope_.scheduler().current(); }

  fiber::Scope& scope_;
  fiber::Event ended_;
  fiber::WaitQueue waiters_;
  std::stop_source stop_;
};

// Of one process.
class FiberPlatform final : public VectorPlatform {
 public:
  FiberPlatform(runtime::Environment& environment, MemoryFiles& files)
      : threads(environment.scheduler), random_(environment.random), files_(files) {}

  std::unique_ptr<KeeperThread> NewThread() override {
    return std::make_unique<FiberThread>(threads);
  }
  uint64_t DrawEntropy() override { return random_.Draw("docs.graph_seal"); }
  runtime::WholeFiles& files() override { return files_; }

  fiber::Scope threads;

 private:
  runtime::Random& random_;
  MemoryFiles& files_;
};

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_FIBER_THREADS_H_
