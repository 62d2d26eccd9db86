#include "docs-memory/vector/vector_platform.h"

#include <condition_variable>
#include <csignal>
#include <random>
#include <thread>
#include <utility>

#include "disk/whole_files.h"
#include "framework/base/check.h"
#include "framework/base/computed_once.h"

namespace lockstep::docs {
namespace {

void RunOnOwnScheduler(const std::function<void(Fiber&)>& work) {
  // Signals belong to the threads of the program that embeds the store.
  sigset_t signals;
  sigfillset(&signals);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) sigdelset(&signals, fault);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  fiber::Scheduler scheduler({}, nullptr);
  fiber::Scope scope(scheduler);
  scope.Spawn("docs.vectors", work);
  scheduler.RunReady();
  CHECK_EQ(scope.size(), 0U) << "a read suspended";
}

class SystemKeeperThread final : public KeeperThread {
 public:
  void Start(std::function<void(Fiber&)> work) override {
    thread_ = std::thread(RunOnOwnScheduler, std::move(work));
  }
  void Join() override {
    if (thread_.joinable()) thread_.join();
  }
  void Wait(Lock& lock, std::optional<std::chrono::milliseconds> timeout,
            const std::function<bool()>& is_ready) override {
    if (!timeout) return changed_.wait(lock, is_ready);
    changed_.wait_for(lock, *timeout, is_ready);
  }
  void Wake() override { changed_.notify_all(); }

 private:
  std::condition_variable changed_;
  std::thread thread_;
};

class SystemPlatform final : public VectorPlatform {
 public:
  std::unique_ptr<KeeperThread> NewThread() override {
    return std::make_unique<SystemKeeperThread>();
  }
  uint64_t DrawEntropy() override {
    std::random_device entropy;
    return std::uniform_int_distribution<uint64_t>()(entropy);
  }
  runtime::WholeFiles& files() override { return disk::SystemWholeFiles(); }
};

}  // namespace

VectorPlatform& SystemVectorPlatform() {
  return *base::ComputedOnce([] { return std::make_unique<SystemPlatform>(); });
}

}  // namespace lockstep::docs
