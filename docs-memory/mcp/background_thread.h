// BackgroundThread: the thread, the clock and the waits of an Embedder, which a simulation
// replaces.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_BACKGROUND_THREAD_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_BACKGROUND_THREAD_H_

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>

namespace lockstep::docs::mcp {

class BackgroundThread {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Lock = std::unique_lock<std::mutex>;
  using Work = std::function<void(const std::stop_token& stop)>;

  virtual ~BackgroundThread() = default;
  virtual void Start(Work work) = 0;
  // Asks the work to stop, and waits for that.
  virtual void Stop() = 0;

  // Any thread may call these.
  virtual Time Now() const = 0;
  // Releases the lock until the time, a stop, or a Wake after which `is_ready` holds.
  virtual void WaitUntil(Lock& lock, const std::stop_token& stop, Time until,
                         const std::function<bool()>& is_ready) = 0;
  virtual void Wake() = 0;
};

std::unique_ptr<BackgroundThread> NewSystemThread();

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_BACKGROUND_THREAD_H_
