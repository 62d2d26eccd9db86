// CacheGovernor: gives the block cache the memory that the rest of the process leaves unused.
#ifndef LOCKSTEP_SERVER_MEMORY_CACHE_GOVERNOR_H_
#define LOCKSTEP_SERVER_MEMORY_CACHE_GOVERNOR_H_

#include <cstdint>
#include <functional>
#include <future>
#include <thread>

#include "framework/store/block_cache.h"
#include "server/memory/memory_plan.h"

namespace lockstep::server {

// Of this process. 0 without /proc.
uint64_t ReadResidentBytes();
// Whether that says what the node uses.
bool IsResidentSizeOurs(const MemoryPlan& plan);

// The capacity for a cache that holds `cached` bytes while the process has `resident` bytes.
uint64_t CacheCapacityFor(const MemoryPlan& plan, uint64_t resident, uint64_t cached);

// Has a thread of its own, because a shard that builds a large response runs no timers.
class CacheGovernor final {
 public:
  // Gets the resident size, on the governor's thread and at most once a minute.
  using OnExceeded = std::function<void(uint64_t)>;

  // `cache` outlives the governor.
  CacheGovernor(const MemoryPlan& plan, store::BlockCache& cache, OnExceeded on_exceeded);
  CacheGovernor(const CacheGovernor&) = delete;
  CacheGovernor& operator=(const CacheGovernor&) = delete;
  ~CacheGovernor();

 private:
  void Run(std::future<void> stopped);
  // Returns the resident size afterwards.
  uint64_t Resize();

  const MemoryPlan plan_;
  store::BlockCache& cache_;
  const OnExceeded on_exceeded_;
  std::promise<void> stop_;
  std::thread thread_;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_MEMORY_CACHE_GOVERNOR_H_
