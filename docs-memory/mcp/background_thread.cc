#include "docs-memory/mcp/background_thread.h"

#include <condition_variable>
#include <thread>
#include <utility>

namespace lockstep::docs::mcp {
namespace {

class SystemThread final : public BackgroundThread {
 public:
  void Start(Work work) override { thread_ = std::jthread(std::move(work)); }
  void Stop() override { thread_ = std::jthread(); }
  Time Now() const override { return std::chrono::steady_clock::now(); }
  void WaitUntil(Lock& lock, const std::stop_token& stop, Time until,
                 const std::function<bool()>& is_ready) override {
    wake_.wait_until(lock, stop, until, is_ready);
  }
  void Wake() override { wake_.notify_all(); }

 private:
  std::condition_variable_any wake_;
  std::jthread thread_;
};

}  // namespace

std::unique_ptr<BackgroundThread> NewSystemThread() { return std::make_unique<SystemThread>(); }

}  // namespace lockstep::docs::mcp
