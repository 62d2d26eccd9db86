// VectorPlatform: the threads, files and entropy of vector indexes, which a simulation replaces.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_PLATFORM_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_PLATFORM_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "framework/fiber/scheduler.h"
#include "framework/runtime/whole_files.h"

namespace lockstep::docs {

// The thread of an IndexKeeper, and the condition variable that it shares with its callers.
class KeeperThread {
 public:
  using Lock = std::unique_lock<std::mutex>;

  virtual ~KeeperThread() = default;
  virtual void Start(std::function<void(Fiber&)> work) = 0;
  // Blocks until the work has returned. It may be called again.
  virtual void Join() = 0;
  // Releases the lock until the timeout, or a Wake after which `is_ready` holds.
  virtual void Wait(Lock& lock, std::optional<std::chrono::milliseconds> timeout,
                    const std::function<bool()>& is_ready) = 0;
  virtual void Wake() = 0;
};

// Any thread may use it.
class VectorPlatform {
 public:
  virtual ~VectorPlatform() = default;
  virtual std::unique_ptr<KeeperThread> NewThread() = 0;
  virtual uint64_t DrawEntropy() = 0;
  virtual runtime::WholeFiles& files() = 0;
};

// Lives until the process ends.
VectorPlatform& SystemVectorPlatform();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_PLATFORM_H_
